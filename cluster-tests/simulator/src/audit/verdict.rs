//! The order of the checks after the last fault.

use std::time::Duration;

use anyhow::Result;

use super::{calendars, copies, damage, mailboxes, operator, stores, takeover};
use crate::load::Company;

/// Longer than the longest backoff of TCP.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(200);
/// A merge that has failed is repeated within ten minutes.
const MERGE_TIMEOUT: Duration = Duration::from_secs(600);
const CHECK_TIMEOUT: Duration = Duration::from_secs(1_000);

/// Waits until the installation has healed, without restarting a node, and checks it. A finding ends the run.
pub(crate) async fn audit(company: &Company, times_takeover: bool) {
    let it = &company.it;
    let settle = async || {
        let check = async || operator::check_settled(company).await;
        let settled = async {
            match it.retry(SETTLE_TIMEOUT, check).await {
                Err(error) if format!("{error:#}").contains("a merge is unfinished") => {
                    it.retry(MERGE_TIMEOUT, check).await
                }
                result => result,
            }
        };
        step(company, "I4: the installation does not heal", settled).await;
    };
    it.tell("auditor", "all faults have ended");
    settle().await;
    if it.shape.periods.scrub_seconds.is_some() {
        let node = it.region(it.primary_region.get())[0];
        step(company, "I14: damage is not repaired", damage::check_repaired(it, node)).await;
    }
    if times_takeover {
        step(company, "I4: work is not taken over", takeover::check(company)).await;
        settle().await;
    }
    let node = it.region(it.primary_region.get())[0];
    // This waits for the outboxes, which also send mail.
    step(company, "I1: calendars cannot be read", calendars::check_objects(company, node)).await;
    step(company, "I3: quarantined mail cannot be released", operator::empty_quarantine(company, node)).await;
    settle().await;
    it.tell("auditor", format!("reads all mail at {}", node.name));
    let mail = step(company, "I1: mail cannot be read", mailboxes::read_all(company, node, true)).await;
    copies::check(company, &mail);
    step(company, "I12: stored data cannot be read", stores::check_features(company, node)).await;
    step(company, "I2: a client that follows sync tokens differs", calendars::check_device(company, node))
        .await;
    stores::check_revocations(company).await;
    step(company, "I12: a rotation of the key is undone", stores::check_keys(company)).await;
    step(company, "I5: bodies cannot be verified", stores::check_bodies(company, node)).await;
    step(company, "I4: a node does not serve", stores::check_replicas(company, &mail)).await;
    if it.shape.has_backups {
        step(company, "I5: a backup does not restore", stores::check_backups(company, node, &mail)).await;
    }
    step(company, "I12: deleted mail cannot be restored", copies::check_deleted(company, node)).await;
    step(company, "I2: derived data disagrees with its tables", super::consistency::check(&company.it, node))
        .await;
}

/// Runs a check, and reports its error as a breach of `rule`.
pub(super) async fn step<T>(company: &Company, rule: &str, check: impl Future<Output = Result<T>>) -> T {
    match company.it.within(CHECK_TIMEOUT, check).await {
        Ok(result) => result,
        Err(error) => {
            company.it.world.fail(rule, "", format!("{error:#}"));
            std::future::pending().await
        }
    }
}
