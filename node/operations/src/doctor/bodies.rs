//! Checks the body storage by reading a few bodies, and whether deleted mail is erased in time.

use std::time::Duration;

use sterna_node_api::finding::{Finding, SERVER, State};
use sterna_node_api::{Text, text};
use sterna_storage_auxiliary::doctor::DoctorStore;
use sterna_storage_bodies::{BodyStore, Orphans, PURGE_DEADLINE, Problem};
use sterna_storage_directory::Directory;
use sterna_storage_kv::Database;
use sterna_storage_kv::late_rewrite::late_node;
use sterna_storage_kv::lsm::rewrite::DELETED_VALUE_LIFETIME;
use sterna_storage_types::{Result, boxed};

const SAMPLE_TIMEOUT: Duration = Duration::from_secs(20);
const DAY_SECONDS: u64 = 24 * 60 * 60;
/// A sweep that is this late has three days left to keep the deadline.
const TOLERATED_LAG: Duration = Duration::from_secs(2 * DAY_SECONDS);
/// For this time before their erasure, orphans are a problem.
const ORPHAN_WARNING: Duration = Duration::from_secs(30 * DAY_SECONDS);

/// Reports what endangers the deadlines of erasure, and the orphans that will be erased.
#[boxed]
pub async fn check_erasure(bodies: &BodyStore, database: &Database, trace_age: Duration) -> Vec<Finding> {
    let of_bodies = [check_sweep(bodies).await, check_orphans(bodies).await];
    let of_metadata = [check_rewrite(database).await, check_trace(trace_age)];
    of_bodies.into_iter().chain(of_metadata).flatten().collect()
}

fn erasure(state: State, text: Text) -> Finding {
    Finding::new(SERVER, &text!("erasure"), state, text)
}

async fn check_rewrite(database: &Database) -> Option<Finding> {
    let text = match late_node(database).await.ok()?? {
        0 => text!("the rewriting of the metadata is late: deleted mail may outlast its deadline"),
        node => text!(
            "the rewriting of the metadata is late on node {node}: deleted mail may outlast its deadline",
            node
        ),
    };
    let cure = text!("free as much disk space as the metadata takes, and see `sterna damage list`");
    Some(erasure(State::Problem, text).with_values(["metadata"]).with_cure(cure))
}

fn check_trace(age: Duration) -> Option<Finding> {
    let time = age + DELETED_VALUE_LIFETIME;
    let days = time.as_secs().div_ceil(DAY_SECONDS);
    (time > PURGE_DEADLINE).then(|| {
        let text = text!("the trace of purged mail can be recovered for {days} days instead of 60", days);
        erasure(State::Optional, text).with_values(["trace"]).with_cure(text!("lower trace.days to 45"))
    })
}

/// Returns whether the coming erasure of orphans is accepted, was sent, or has no administrator to be sent to.
#[boxed]
pub async fn are_orphans_announced(store: &DoctorStore, directory: &Directory) -> Result<bool> {
    let check = orphans_check().english;
    if store.acceptances().await?.iter().any(|one| one.check == check) {
        return Ok(true);
    }
    if store.findings(SERVER).await?.iter().any(|one| one.check == check && one.is_reported) {
        return Ok(true);
    }
    let mut roles = directory.all_admin_roles();
    while let Some((_, role)) = roles.next_role().await? {
        if role.administers(None) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Orphans have a check of their own, because a problem that follows another one of its check is not sent.
fn orphans_check() -> Text {
    text!("orphans")
}

async fn check_orphans(bodies: &BodyStore) -> Option<Finding> {
    let cure =
        text!("save the lost mail that you need with `sterna bodies recover`: see docs/operate/bucket.md");
    let finding = match bodies.orphans().await.ok()? {
        Orphans::Absent | Orphans::Unknown => return None,
        Orphans::ErasedIn(time) => {
            let days = time.as_secs().div_ceil(DAY_SECONDS);
            let text = text!(
                "a restore or recovery has left orphans, which can have lost mail. Days until they are erased: {days}",
                days
            );
            let (state, value) =
                if time <= ORPHAN_WARNING { (State::Problem, "due") } else { (State::Optional, "orphans") };
            Finding::new(SERVER, &orphans_check(), state, text).with_values([value])
        }
        Orphans::Kept => {
            let text = text!(
                "orphans are kept for a legal hold or because of damage: erased mail can be recovered from them"
            );
            erasure(State::Problem, text).with_values(["kept"])
        }
    };
    Some(finding.with_cure(cure))
}

async fn check_sweep(bodies: &BodyStore) -> Option<Finding> {
    let lag = match bodies.sweep_lag().await {
        Ok(lag) => lag,
        Err(error) => return Some(erasure(State::Unknown, Text::verbatim(error)).with_values(["unread"])),
    };
    if lag >= TOLERATED_LAG {
        let days = lag.as_secs() / DAY_SECONDS;
        let text = text!(
            "the rewriting of segments is {days} days late: deleted mail may outlast its deadline",
            days
        );
        let cure = text!("raise repack.octets_per_second, or see the other causes in docs/operate/bucket.md");
        return Some(erasure(State::Problem, text).with_values(["late"]).with_cure(cure));
    }
    let days = bodies.erasure_time().as_secs().div_ceil(DAY_SECONDS);
    (bodies.erasure_time() > PURGE_DEADLINE).then(|| {
        erasure(State::Optional, text!("purged mail can be recovered for {days} days instead of 60", days))
            .with_values(["grace"])
            .with_cure(text!("lower bodies.grace_seconds to 30 days"))
    })
}

/// Reports whether stored bodies can be read.
#[boxed]
pub async fn check_bodies(bodies: &BodyStore) -> Finding {
    let store = bodies.bucket().name();
    let finding = |state, text: Text| Finding::new(SERVER, &text!("bodies"), state, text);
    // While the store does not answer, reads fail at once, except for a probe.
    let sample = tokio::time::timeout(SAMPLE_TIMEOUT, bodies.verify_sample()).await.ok();
    if bodies.is_denied() {
        return finding(
            State::Problem,
            text!("{store} refuses the credentials: old messages cannot be read", store),
        )
        .with_values(["denied"])
        .with_cure(text!("renew the credentials of [bodies], or their permissions"));
    }
    if bodies.is_unavailable() {
        let text =
            text!("{store} is unavailable: messages wait on the nodes, and old ones cannot be read", store);
        return finding(State::Problem, text).with_cure(text!("see docs/operate/bucket.md"));
    }
    let report = match sample {
        Some(Ok(report)) => report,
        Some(Err(error)) => {
            return finding(State::Unknown, Text::verbatim(format!("{store}: {error}")))
                .with_values(["unread"]);
        }
        None => {
            return finding(State::Unknown, text!("{store} did not answer in time", store))
                .with_values(["unread"]);
        }
    };
    let damaged = report.problems.iter().filter(|problem| matches!(problem, Problem::Damaged { .. })).count();
    match (damaged, report.read) {
        (0, 0) if report.bodies == 0 => finding(State::Ok, text!("{store}: no body is stored yet", store)),
        (0, 0) => finding(
            State::Unknown,
            text!("{store}: the sample has only deleted mail, so no body was read", store),
        )
        .with_values(["unread"]),
        (0, read) => finding(State::Ok, text!("{store}: a sample of {read} was read", store, read)),
        _ => {
            let chosen = report.bodies;
            finding(
                State::Problem,
                text!("{store}: {damaged} of a sample of {chosen} cannot be read", store, damaged, chosen),
            )
            .with_values(["damaged"])
            .with_cure(text!("`sterna bodies verify --read` lists all damaged bodies"))
        }
    }
}
