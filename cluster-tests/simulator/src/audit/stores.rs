//! Checks what is stored besides the messages in mailboxes: replicas (I2), objects and backups (I5), settings (I12) and
//! revocations (I13).

use std::fs;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::mailboxes::{Mail, difference, read_all};
use super::{calendars, damage};
use crate::installation::{Node, is_body};
use crate::load::{Company, FEATURES};
use crate::plan::{Kind, Topology};

const STEP_TIMEOUT: Duration = Duration::from_secs(300);
const KEY_TIMEOUT: Duration = Duration::from_secs(60);
const TRIAL_RESTORE: &str = "sterna backup restore --all --trial --cluster-key /etc/sterna/cluster.key";

/// Compares what each node shows. A voter is made the leader first, so that its own replica answers.
pub(super) async fn check_replicas(company: &Company, mail: &Mail) -> Result<()> {
    let it = &company.it;
    let has_voters = matches!(it.shape.topology, Topology::Cluster | Topology::Regions) && !it.shape.moves;
    for node in it.serving() {
        if has_voters && node.is_primary.get() && !node.is_frontend {
            let request = format!("POST /cluster/nodes/{}/lead", it.look(node, "/cluster").await?["node"]);
            it.retry(STEP_TIMEOUT, async || it.call(node, &request, Value::Null).await)
                .await
                .context("transfer")?;
        }
        if let Some(evidence) = difference(mail, &read_all(company, node, false).await?) {
            it.world.fail("I2: nodes show different mail", "", format!("{}: {evidence}", node.name));
        }
    }
    Ok(())
}

pub(super) async fn check_bodies(company: &Company, node: &Node) -> Result<()> {
    let it = &company.it;
    let result =
        it.call(node, "POST /bodies/verify?read=true", Value::Null).await.context("bodies verify")?;
    let history = it.history.borrow();
    for problem in result["problems"].as_array().into_iter().flatten().filter_map(Value::as_str) {
        let is_leak = damage::is_leak(problem);
        // The manual allows leaks after any loss, and missing bodies after the destruction of a region's bucket.
        let is_excused = if is_leak { !history.losses.is_empty() } else { it.has_lost_bucket() };
        if !is_excused {
            it.world.fail(
                if is_leak { "I5: an object leaks" } else { "I5: a needed object is missing" },
                "",
                problem,
            );
        }
    }
    // An object that was read is no abandoned upload, and was needed at least when it was written. A copy in the
    // standby's bucket is younger than its original.
    let has_true_clocks =
        !history.had(Duration::ZERO, Duration::MAX, |kind| matches!(kind, Kind::ClockJump | Kind::ClockRate));
    for deletion in it.buckets[0].deletions.borrow().iter().filter(|it| is_body(&it.key)) {
        it.world.count("phase: object deleted");
        let age = deletion.at - deletion.created;
        let is_early = age + Duration::from_secs(2) < Duration::from_secs(it.shape.grace_seconds);
        if is_early && !deletion.was_read {
            it.world.count("phase: abandoned upload deleted");
        } else if is_early && has_true_clocks && !it.shape.has_standby_bucket {
            let evidence =
                format!("{} is deleted at {:?}, {age:?} after it was written", deletion.key, deletion.at);
            it.world.fail("I5: an object is deleted within its grace period", &deletion.key, evidence);
        }
    }
    Ok(())
}

pub(super) async fn check_features(company: &Company, node: &Node) -> Result<()> {
    for (index, feature) in FEATURES.iter().enumerate() {
        if !company
            .ledger()
            .stored
            .iter()
            .any(|stored| stored.feature == index && stored.attempt.acknowledged.is_some())
        {
            continue;
        }
        let present = company.read_feature(node, feature).await.context(feature.title)?;
        let ledger = company.ledger();
        let history = company.it.history.borrow();
        for stored in
            ledger.stored.iter().filter(|stored| stored.feature == index && !present.contains(&stored.name))
        {
            let word = feature.report.replace("NAME", &stored.name);
            let is_reported = ledger.reported.iter().any(|line| line.contains(&word));
            let evidence = format!("the {} {} is gone", feature.title, stored.name);
            if history.is_firm(stored.attempt) {
                company.it.world.fail("I12: stored data is lost", &stored.name, evidence);
            } else if history.survives_merges(stored.attempt) && !is_reported {
                company.it.world.fail("I12: a merge drops data in silence", &stored.name, evidence);
            }
        }
    }
    Ok(())
}

/// Checks that all nodes have one cluster key, and that it is none of those which a rotation has replaced.
pub(super) async fn check_keys(company: &Company) -> Result<()> {
    let it = &company.it;
    let same = async || {
        let key = it.cluster_key(&it.nodes[0])?;
        for node in &it.nodes {
            ensure!(
                it.cluster_key(node)? == key,
                "{} and {} have different keys",
                it.nodes[0].name,
                node.name
            );
        }
        Ok(key)
    };
    let key = it.retry(KEY_TIMEOUT, same).await?;
    let history = it.history.borrow();
    let undone =
        history.replaced_keys.iter().find(|(old, attempt)| *old == key && history.survives_merges(*attempt));
    ensure!(
        undone.is_none(),
        "the key from before the rotation at {:?} is back",
        undone.map(|(_, it)| it.began)
    );
    Ok(())
}

pub(super) async fn check_revocations(company: &Company) {
    let it = &company.it;
    let mut leavers = company.ledger().leavers.clone();
    leavers.retain(|leaver| {
        leaver.revocation.as_ref().is_some_and(|(.., attempt)| it.history.borrow().survives_merges(*attempt))
    });
    let checks = leavers.iter().zip(it.serving().collect::<Vec<_>>().into_iter().cycle());
    futures::future::join_all(checks.map(|(leaver, node)| company.check_revoked(node, leaver))).await;
}

/// Makes a last backup, which builds on the earlier ones, verifies all, and compares a trial copy with the original.
pub(super) async fn check_backups(company: &Company, node: &Node, mail: &Mail) -> Result<()> {
    let it = &company.it;
    it.retry(STEP_TIMEOUT, async || it.call(node, "POST /backups", Value::Null).await)
        .await
        .context("backup")?;
    let verified = it.call(node, "POST /backups/verify", Value::Null).await.context("verification")?;
    let has_lost_bodies = it.has_lost_bucket();
    ensure!(verified["problem_count"] == 0 || has_lost_bodies, "{verified}");
    fs::write(it.path(&it.spare, "etc/sterna/cluster.key"), it.cluster_key(node)?)?;
    let (status, line) = it.world.wait_for(it.start(&it.spare, TRIAL_RESTORE)).await;
    ensure!(status == 0 || has_lost_bodies, "{TRIAL_RESTORE}: {line}");
    if status == 0 {
        it.release(&it.spare);
        it.retry(STEP_TIMEOUT, async || it.look(&it.spare, "/domains").await).await.context("trial copy")?;
        let copy = read_all(company, &it.spare, !has_lost_bodies).await?;
        difference(mail, &copy).map_or(Ok(()), |evidence| Err(anyhow::Error::msg(evidence)))?;
        calendars::check_objects(company, &it.spare).await?;
        it.world.count("phase: backup restored and compared");
    }
    Ok(())
}
