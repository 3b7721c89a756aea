//! Compares the findings about a subject, such as a domain, with the findings of the previous run. The
//! comparison shows which findings have lasted long enough for an alert, and which accepted findings no
//! longer apply.

use sterna_node_api::finding::{ADDRESS, Finding, RECORDS, State};
use sterna_storage_auxiliary::doctor::{Acceptance, StoredFinding};

/// Number of consecutive doctor runs that must have the same finding before an alert is raised.
const DOCTOR_EQUAL_RESULTS: u32 = 3;

/// Number of runs by other nodes after which the problem of a node is forgotten, since the node may be removed.
const DOCTOR_MISSED_RUNS: u32 = 7;

/// Counts of the stored findings, by category.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Tally {
    /// Problems that the operator has not accepted.
    pub problems: u64,
    /// Checks that gave no result, unless the operator has accepted that.
    pub unknown: u64,
    /// Accepted findings.
    pub accepted: u64,
    /// How many of the findings in `problems` and `unknown` have lasted long enough for an alert.
    pub alerts: u64,
}

impl Tally {
    pub(super) fn add(&mut self, finding: &StoredFinding, is_accepted: bool) {
        match State::named(&finding.state) {
            State::Ok | State::Optional => return,
            _ if is_accepted => self.accepted += 1,
            State::Problem => self.problems += 1,
            State::Unknown => self.unknown += 1,
        }
        self.alerts += u64::from(finding.is_confirmed && !is_accepted);
    }
}

/// Returns the findings to store, problems first. If a check has no result, an earlier problem of that check
/// is kept, because the problem may still exist.
pub(super) fn merge(earlier: &[StoredFinding], found: &[Finding]) -> Vec<StoredFinding> {
    let is_problem = |stored: &&StoredFinding| State::named(&stored.state) == State::Problem;
    let follow = |finding: &Finding| {
        let runs =
            earlier.iter().find(|one| one.id == finding.id).map_or(1, |one| one.runs.saturating_add(1));
        // An alert stays active if the check still finds a problem, even a different one.
        let continues = finding.state == State::Problem
            && earlier.iter().filter(is_problem).any(|one| one.check == finding.check && one.is_confirmed);
        // A problem that takes the place of another one of its check is not reported again.
        let is_succeeded =
            |one: &StoredFinding| one.check == finding.check && found.iter().all(|new| new.id != one.id);
        let is_reported = finding.state == State::Problem
            && earlier.iter().any(|one| one.is_reported && (one.id == finding.id || is_succeeded(one)));
        StoredFinding {
            id: finding.id.clone(),
            check: finding.check.clone(),
            state: finding.state.name().to_owned(),
            text: finding.text.clone(),
            cure: finding.cure.clone(),
            runs,
            is_confirmed: finding.state.needs_attention() && (runs >= DOCTOR_EQUAL_RESULTS || continues),
            phrases: serde_json::to_string(&finding.phrases).unwrap_or_default(),
            is_reported,
            of_node: None,
        }
    };
    let is_undecided = |check: &str| {
        let mut unknown = found.iter().filter(|one| one.state == State::Unknown);
        !has_result(found, check)
            && unknown.any(|one| [check, ADDRESS, RECORDS].contains(&one.check.as_str()))
    };
    let kept = earlier.iter().filter(is_problem).filter(|one| is_undecided(&one.check));
    let mut merged: Vec<StoredFinding> = kept.cloned().chain(found.iter().map(follow)).collect();
    merged.sort_by_key(|one| (!is_problem(&one), !State::named(&one.state).needs_attention()));
    merged
}

/// Removes the findings from `earlier` that only another node than `node` can check, and returns the problems among
/// them that stay.
pub(super) fn take_foreign(
    earlier: &mut Vec<StoredFinding>,
    found: &[Finding],
    node: Option<u64>,
) -> Vec<StoredFinding> {
    let is_foreign = |one: &mut StoredFinding| {
        one.of_node.is_some_and(|of| Some(of.node) != node) && found.iter().all(|new| new.id != one.id)
    };
    let mut foreign: Vec<StoredFinding> = earlier.extract_if(.., is_foreign).collect();
    foreign.retain_mut(|one| {
        let Some(of_node) = &mut one.of_node else { return false };
        of_node.missed_runs += 1;
        of_node.missed_runs < DOCTOR_MISSED_RUNS && State::named(&one.state) == State::Problem
    });
    foreign
}

/// Returns the reported problems among `earlier` whose check no longer finds a problem.
pub(super) fn ended(earlier: Vec<StoredFinding>, merged: &[StoredFinding]) -> Vec<StoredFinding> {
    let lasts = |old: &StoredFinding| merged.iter().any(|one| one.is_reported && one.check == old.check);
    earlier.into_iter().filter(|one| one.is_reported && !lasts(one)).collect()
}

/// Returns whether an acceptance is outdated: its check has a result, and that result no longer includes the
/// accepted finding.
pub(super) fn is_outdated(acceptance: &Acceptance, found: &[Finding]) -> bool {
    has_result(found, &acceptance.check) && found.iter().all(|one| one.id != acceptance.id)
}

fn has_result(found: &[Finding], check: &str) -> bool {
    found.iter().any(|one| one.check == check && one.state != State::Unknown)
}
