//! Runs a random test with many seeds.

use std::fmt::Debug;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;

use sterna_cluster_tests::test_env::{brief_or_thorough, print_uncaptured, setting};

pub(super) struct Seeds {
    /// With `X`, `XS` sets the number of runs, `X_SEED` the seed of the first one, and `XS_PARALLEL` how many
    /// run at once.
    pub(super) variable: &'static str,
    /// The default for the first seed.
    pub(super) first: u64,
    /// The beginning of the test's name.
    pub(super) test: &'static str,
}

impl Seeds {
    /// Draws a plan from each seed and carries it out. `carry_out` returns the number of acknowledged messages
    /// that it has checked. Panics at the end if a run has failed.
    pub(super) fn run<P: Debug + Sync>(&self, draw: fn(u64) -> P, carry_out: fn(&P) -> usize) {
        let Self { variable, first, test } = *self;
        let count = setting(&format!("{variable}S")).unwrap_or_else(|| brief_or_thorough(1, 2));
        let first = setting(&format!("{variable}_SEED")).unwrap_or(first);
        let next = AtomicU64::new(0);
        let acknowledged = Mutex::new(Vec::new());
        let failed = Mutex::new(Vec::new());
        let take = || Some(next.fetch_add(1, Ordering::Relaxed)).filter(|number| *number < count);
        let work = || {
            while let Some(seed) = take().map(|number| first.wrapping_add(number)) {
                let plan = draw(seed);
                match thread::scope(|scope| scope.spawn(|| carry_out(&plan)).join()) {
                    Ok(messages) => {
                        print_uncaptured(&format!(
                            "seed {seed}: all {messages} messages arrived once; {plan:?}"
                        ));
                        acknowledged.lock().expect("no panic").push(messages);
                    }
                    Err(panic) => {
                        let reason = panic.downcast_ref::<String>().map_or("a panic", String::as_str);
                        print_uncaptured(&format!("seed {seed}: FAILED: {reason}; {plan:?}"));
                        failed.lock().expect("no panic").push(seed);
                    }
                }
            }
        };
        thread::scope(|scope| {
            for _ in 0..setting(&format!("{variable}S_PARALLEL")).unwrap_or(2).max(1) {
                scope.spawn(work);
            }
        });
        let acknowledged = acknowledged.into_inner().expect("no panic");
        let failed = failed.into_inner().expect("no panic");
        let passed = acknowledged.len();
        let messages = acknowledged.iter().sum::<usize>();
        print_uncaptured(&format!(
            "{passed} runs lost and doubled none of {messages} acknowledged messages, {} failed",
            failed.len()
        ));
        if let Some(seed) = failed.first() {
            panic!(
                "seeds {failed:?} failed. Replay: {variable}_SEED={seed} {variable}S=1 cargo test --workspace {test}"
            );
        }
    }
}
