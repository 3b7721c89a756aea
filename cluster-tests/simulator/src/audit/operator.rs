//! What the manual asks of an operator after a failover, and the wait until all mail has arrived.

use std::rc::Rc;
use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use crate::installation::Node;
use crate::load::{ACCOUNTS, Company, Edit, number_in};

const MERGE_INTERVAL: Duration = Duration::from_secs(5);

fn text<'a>(value: &'a Value, field: &str) -> &'a str {
    value[field].as_str().unwrap_or_default()
}

/// Creates the accounts for which merges wait, and confirms the reports that name no mail.
pub(crate) async fn attend_to_merges(company: Rc<Company>) {
    let it = &company.it;
    let mut random = it.world.random();
    loop {
        it.world.sleep(MERGE_INTERVAL).await;
        if it.history.borrow().losses.iter().any(|loss| !loss.is_final) {
            // The next round repeats what has failed.
            let _ = confirm_merges(&company, it.any_primary(&mut random)).await;
        }
    }
}

async fn confirm_merges(company: &Company, node: &Node) -> Result<()> {
    let it = &company.it;
    let merges = it.look(node, "/region/merges").await?;
    for merge in
        merges["items"].as_array().into_iter().flatten().filter(|merge| merge["is_confirmed"] != true)
    {
        let named = merge.to_string();
        let missing: Vec<_> =
            company.ledger().newcomers.keys().filter(|it| named.contains(*it)).cloned().collect();
        for address in &missing {
            if company.create_again(node, address).await.is_ok() {
                it.tell("operator", format!("creates {address} again"));
            }
        }
        if let Some(report) = merge["report"].as_str().filter(|_| merge["loses_mail"] == false) {
            let lines = merge["unmerged"].as_array().into_iter().flatten();
            let lines: Vec<_> =
                lines.map(|line| format!("{}: {}", text(line, "object"), text(line, "change"))).collect();
            it.tell(
                "operator",
                format!("confirms the report of node {}: {}", merge["node"], lines.join("; ")),
            );
            company.ledger().reported.extend(lines);
            it.call(node, &format!("POST /region/merges/{report}/confirm"), Value::Null).await?;
        }
    }
    Ok(())
}

/// Succeeds once the installation is healthy, and no mail waits in the queue or on a backup node.
pub(super) async fn check_settled(company: &Company) -> Result<()> {
    let it = &company.it;
    let node = it.region(it.primary_region.get())[0];
    if let Err(error) = it.check_health().await {
        let merges = it.look(node, "/region/merges").await.unwrap_or_default();
        return Err(if merges["items"][0].is_null() { error } else { error.context(merges.to_string()) });
    }
    let queue = it.list(node, "/queue").await?;
    for entry in queue.iter().filter(|entry| entry["state"] == "held") {
        resolve_hold(company, node, entry).await?;
    }
    // The audit of the copies decides whether the body of such a message was allowed to be lost.
    for entry in queue.iter().filter(|entry| it.has_lost_bucket() && entry.to_string().contains("is missing"))
    {
        it.tell("operator", format!("cancels {}, which has lost its body", text(entry, "id")));
        it.call(node, &format!("DELETE /queue/{}", text(entry, "id")), Value::Null).await?;
    }
    ensure!(queue.is_empty(), "the queue has {} entries, the first {}", queue.len(), queue[0]);
    for backup in it.nodes.iter().filter(|node| !node.is_primary.get()) {
        let held = &it.look(backup, "/region").await?["backup"];
        ensure!(held["messages"]["entries"] == 0, "{} holds mail: {held}", backup.name);
        // Otherwise they wait until their bodies are packed, which takes up to a minute.
        let is_released = it.shape.has_standby_bucket && it.shape.segment_age_seconds > 5
            || held["copies"] == 0 && held["kept_messages"] == 0;
        ensure!(is_released, "{} keeps mail: {held}", backup.name);
    }
    Ok(())
}

/// Releases mail that crashes or a promotion have put on hold, and cancels held mail that cannot be delivered.
async fn resolve_hold(company: &Company, node: &Node, entry: &Value) -> Result<()> {
    let it = &company.it;
    let pending = entry["recipients"].as_array().into_iter().flatten().find(|it| it["state"] == "pending");
    let recipient = text(pending.unwrap_or(&entry["recipients"][0]), "address");
    let is_undeliverable = !entry.to_string().contains("crashed repeatedly")
        && entry["sender"] != ACCOUNTS[0]
        && ["leaver", "visitor", "refused"].iter().any(|name| recipient.starts_with(name));
    let has_cause = is_undeliverable
        || entry.to_string().contains("crashed repeatedly")
        || !it.history.borrow().losses.is_empty();
    ensure!(has_cause, "mail is on hold without a cause: {entry}");
    if recipient.starts_with("new") {
        // The account may exist already.
        let _ = company.create_again(node, recipient).await;
    }
    let id = text(entry, "id");
    let request =
        if is_undeliverable { format!("DELETE /queue/{id}") } else { format!("POST /queue/{id}/release") };
    it.tell("operator", format!("{request}, which is for {recipient}"));
    it.call(node, &request, Value::Null).await.map(drop)
}

/// Releases all mail from quarantine, so that the audit of the mailboxes covers it.
pub(super) async fn empty_quarantine(company: &Company, node: &Node) -> Result<()> {
    let it = &company.it;
    let rows = it.list(node, "/quarantine").await?;
    // After an interrupted release, a row without copies and subject stays until the release is repeated.
    for number in rows.iter().filter_map(|row| number_in(text(row, "subject"))) {
        let attempt = company.attempt();
        let edit = company.ledger().messages[number]
            .edit
            .get_or_insert((Edit::Release, String::new(), attempt))
            .clone();
        if edit.0 == Edit::Release && it.history.borrow().survives_merges(edit.2) {
            it.world.fail(
                "I1: a confirmed change is undone",
                &format!("m{number}"),
                "it is in quarantine again",
            );
        }
    }
    let release = async |row: &Value| {
        it.call(node, &format!("POST /quarantine/{}/release", text(row, "id")), json!({})).await
    };
    futures::future::try_join_all(rows.iter().map(release)).await.map(drop)
}
