//! Removes faults from a failing run while it still breaks the same rule.

use std::time::{Duration, Instant};

use anyhow::Result;

use super::arguments::Replay;
use super::child;

const TIME_LIMIT: Duration = Duration::from_secs(180);

/// Returns whether the seed has no finding.
pub(super) fn run(replay: &Replay) -> Result<bool> {
    let Some(finding) = child::outcome(replay)?.finding else {
        println!("seed {} has no finding", replay.seed);
        return Ok(true);
    };
    println!("shrinking seed {} for up to {} seconds", replay.seed, TIME_LIMIT.as_secs());
    let began = Instant::now();
    let with = |only: &[usize]| Replay { only: Some(only.to_vec()), ..replay.clone() };
    let all = replay.plan().faults.iter().map(|fault| fault.number).collect::<Vec<_>>();
    let kept = fewest(all.clone(), |only| {
        let breaks =
            |outcome: crate::scenario::Outcome| outcome.finding.is_some_and(|it| it.rule == finding.rule);
        began.elapsed() < TIME_LIMIT && child::outcome(&with(only)).is_ok_and(breaks)
    });
    println!("{} of {} faults are left:", kept.len(), all.len());
    for fault in with(&kept).plan().faults {
        println!("  {:3}  {}", fault.number, fault.kind.name());
    }
    child::print_timeline(&with(&kept))?;
    Ok(false)
}

/// Tries without each half, then without each quarter, and so on, from the end of the list.
fn fewest(mut kept: Vec<usize>, mut still_fails: impl FnMut(&[usize]) -> bool) -> Vec<usize> {
    let mut size = kept.len();
    while size > 0 {
        let mut end = kept.len();
        while end > 0 {
            let start = end.saturating_sub(size);
            let fewer = [&kept[..start], &kept[end..]].concat();
            if still_fails(&fewer) {
                kept = fewer;
            }
            end = start;
        }
        size = if size == 1 { 0 } else { size.min(kept.len()).div_ceil(2) };
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_needed_faults_are_kept() {
        for needed in [vec![], vec![1], vec![7, 8, 30], (1..=30).collect()] {
            assert_eq!(fewest((1..=30).collect(), |kept| needed.iter().all(|it| kept.contains(it))), needed);
        }
    }
}
