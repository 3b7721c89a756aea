//! Checks that backups are set up, that the last one is recent and exact, and that none is known to be damaged.

use std::time::Duration;

use sterna_node_api::finding::{Finding, SERVER, State};
use sterna_node_api::{Text, text};
use sterna_node_config::BackupStore;
use sterna_storage_kv::damage_record::{FINDINGS_PER_PLACE, Place};
use sterna_storage_transfer::backup::BackupState;
use sterna_storage_types::{Result, boxed};

use crate::backups::BackupService;

/// A backup is reported if the next one is late by more than this time.
const BACKUP_LATE: Duration = Duration::from_secs(24 * 60 * 60);
/// The interval that is assumed if backups are made only by command.
const ASSUMED_BACKUP_INTERVAL: Duration = Duration::from_secs(7 * 24 * 60 * 60);

fn finding(state: State, text: Text) -> Finding {
    Finding::new(SERVER, &text!("backup"), state, text)
}

/// Checks the state of backups that all nodes share.
#[boxed]
pub async fn check_backups(backups: &BackupService) -> Finding {
    match judge_restore(backups).await {
        Ok(None) => {}
        Ok(Some(finding)) => return finding,
        Err(error) => return finding(State::Unknown, Text::verbatim(error)),
    }
    if !backups.is_configured() {
        return finding(State::Optional, text!("no backup is set up"))
            .with_cure(text!("set [backup]: see docs/operate/backup.md"));
    }
    let state = match backups.state().await {
        Ok(state) => state,
        Err(error) => return finding(State::Unknown, Text::verbatim(error)),
    };
    if state.failure.is_none() {
        match judge_damage(backups, &state).await {
            Ok(None) => {}
            Ok(Some(finding)) => return finding,
            Err(error) => return finding(State::Unknown, Text::verbatim(error)),
        }
    }
    match state.failure {
        Some(failure) => {
            finding(State::Problem, text!("the last backup failed: {reason}", reason = failure.reason))
                .with_values(["failed"])
                .with_cure(text!("remove the cause, then run `sterna backup run`"))
        }
        None => match backups.age(&state).await {
            Ok(None) if state.last.is_some() => {
                finding(State::Problem, text!("the last backup has a date in the future"))
                    .with_values(["future"])
                    .with_cure(text!("run `sterna backup run`"))
            }
            Ok(age) => judge_last(age, backups.interval(), state.last.is_none_or(|last| last.is_exact)),
            Err(error) => finding(State::Unknown, Text::verbatim(error)),
        },
    }
}

/// Checks that the backups, and the key that opens them, would survive the loss of this installation.
pub fn check_safekeeping(backups: &BackupService) -> Vec<Finding> {
    let config = backups.settings();
    let mut findings = Vec::new();
    if !config.is_enabled() || config.is_read_only {
        return findings;
    }
    if config.store == BackupStore::Bodies {
        let state = if config.second_place { State::Problem } else { State::Optional };
        let text = text!("the backups are beside the bodies, and would be lost with them");
        let cure = text!(
            "set [backup], or refuse with `sterna config set backup.second_place no`: see docs/operate/backup.md"
        );
        findings.push(Finding::new(SERVER, &text!("second place"), state, text).with_cure(cure));
    }
    if !backups.is_key_saved() {
        let text = text!("no copy is confirmed, and no backup can be read without one");
        let cure = text!("run `sterna cluster key`, store the code elsewhere, and confirm that as it says");
        findings.push(Finding::new(SERVER, &text!("recovery code"), State::Problem, text).with_cure(cure));
    }
    findings
}

/// Returns a finding while a restore copies the bodies.
async fn judge_restore(backups: &BackupService) -> Result<Option<Finding>> {
    let Some((state, count)) = backups.uncopied().running().await? else { return Ok(None) };
    Ok(Some(match backups.check_restored_backup(state).await {
        Ok(()) => {
            let text = text!("backups wait for a restore; objects that it has still to copy: {count}", count);
            finding(State::Unknown, text)
        }
        Err(error) => {
            let reason = error.to_string();
            finding(
                State::Problem,
                text!("this node cannot read the backup that is being restored: {reason}", reason),
            )
            .with_values(["restoring"])
            .with_cure(text!(
                "give it access to the backup: see docs/operate/backup.md#serve-during-a-restore"
            ))
        }
    }))
}

/// Returns a problem if the backups have damage that no administrator has accepted.
async fn judge_damage(backups: &BackupService, state: &BackupState) -> Result<Option<Finding>> {
    let cure = text!("run `sterna backup run`; if that does not help, see docs/operate/backup.md#check");
    let count = backups.open_findings().await?;
    if count > 0 {
        let text = text!("damaged or missing objects in the backups: {count}", count);
        return Ok(Some(finding(State::Problem, text).with_values(["damaged"]).with_cure(cure)));
    }
    let count = state.last.map_or(0, |last| last.missing_objects);
    if count == 0 {
        return Ok(None);
    }
    let originals = backups.damage_record().list(Some(Place::Bodies), None, FINDINGS_PER_PLACE).await?;
    let is_accepted = !originals.is_empty() && originals.iter().all(|original| original.is_accepted);
    let text = text!("objects that were damaged or missing on the server at the last backup: {count}", count);
    Ok((!is_accepted).then(|| finding(State::Problem, text).with_values(["incomplete"]).with_cure(cure)))
}

/// Judges the last backup. A late one is the greater problem.
fn judge_last(age: Option<Duration>, interval: Option<Duration>, is_exact: bool) -> Finding {
    let by_age = judge_age(age, interval);
    if is_exact || by_age.state != State::Ok {
        return by_age;
    }
    finding(
        State::Problem,
        text!("the last backup is inexact: it can lack mail that was moved or delivered while it ran"),
    )
    .with_values(["inexact"])
    .with_cure(text!("see docs/operate/backup.md"))
}

fn judge_age(age: Option<Duration>, interval: Option<Duration>) -> Finding {
    let cure = text!("run `sterna backup run`");
    let Some(age) = age else {
        // With a schedule, the first backup may be running.
        let state = if interval.is_some() { State::Unknown } else { State::Problem };
        return finding(state, text!("no backup is complete yet")).with_cure(cure);
    };
    let hours = format!("{:.1}", age.as_secs_f64() / 3600.0);
    let text = text!("the last backup is {hours} hours old", hours);
    match age.saturating_sub(interval.unwrap_or(ASSUMED_BACKUP_INTERVAL)) > BACKUP_LATE {
        true => finding(State::Problem, text).with_values(["old"]).with_cure(cure),
        false => finding(State::Ok, text).with_values(["recent"]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backup_a_day_late_is_problem() {
        let hours = |count: Option<u64>| count.map(|count| Duration::from_secs(count * 3600));
        for (age, interval, expected) in [
            (Some(25), Some(1), State::Ok),
            (Some(26), Some(1), State::Problem),
            (Some(192), None, State::Ok),
            (Some(193), None, State::Problem),
            (None, Some(1), State::Unknown),
            (None, None, State::Problem),
        ] {
            assert_eq!(judge_age(hours(age), hours(interval)).state, expected, "{age:?} {interval:?}");
        }
    }

    #[test]
    fn inexact_backup_is_problem() {
        let hour = Duration::from_secs(3600);
        let judge = |age: Duration, is_exact: bool| judge_last(Some(age), Some(hour), is_exact);
        assert_eq!([judge(hour, true).state, judge(hour, false).state], [State::Ok, State::Problem]);
        assert_eq!(judge(26 * hour, false), judge(26 * hour, true));
    }
}
