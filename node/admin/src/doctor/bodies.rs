//! Checks the body storage by reading a few bodies.

use std::time::Duration;

use sterna_node_api::finding::{Finding, SERVER, State};
use sterna_storage_stores::bodies::{BodyStore, Problem};

const SAMPLE_TIMEOUT: Duration = Duration::from_secs(20);

/// Reports whether stored bodies can be read.
pub async fn check_bodies(bodies: &BodyStore) -> Finding {
    let store = bodies.bucket().name();
    let finding = |state, text: String| Finding::new(SERVER, "bodies", state, text);
    let sample = match bodies.is_unavailable() {
        true => None,
        false => tokio::time::timeout(SAMPLE_TIMEOUT, bodies.verify_sample()).await.ok(),
    };
    if bodies.is_unavailable() {
        let text = format!("{store} is unavailable: messages wait on the nodes, and old ones cannot be read");
        return finding(State::Problem, text).with_cure("see docs/operate/bucket.md");
    }
    let report = match sample {
        Some(Ok(report)) => report,
        Some(Err(error)) => {
            return finding(State::Unknown, format!("{store}: {error}")).with_values(["unread"]);
        }
        None => {
            return finding(State::Unknown, format!("{store} did not answer in time"))
                .with_values(["unread"]);
        }
    };
    let damaged = report.problems.iter().filter(|problem| matches!(problem, Problem::Damaged { .. })).count();
    match (damaged, report.read) {
        (0, 0) if report.bodies == 0 => finding(State::Ok, format!("{store}: no body is stored yet")),
        (0, 0) => {
            finding(State::Unknown, format!("{store}: the sample has only deleted mail, so no body was read"))
                .with_values(["unread"])
        }
        (0, read) => finding(State::Ok, format!("{store}: a sample of {read} was read")),
        _ => {
            let chosen = report.bodies;
            finding(State::Problem, format!("{store}: {damaged} of a sample of {chosen} cannot be read"))
                .with_values(["damaged"])
                .with_cure("`sterna bodies verify --read` lists all damaged bodies")
        }
    }
}
