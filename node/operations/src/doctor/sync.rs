//! Checks that accounts follow their sources.

use sterna_gateway_login::SYNC_ENTRIES;
use sterna_node_api::finding::{Finding, SERVER, State};
use sterna_node_api::{SyncSourceView, Text, text};
use sterna_node_provision::SyncService;
use sterna_storage_types::{Timestamp, boxed};

use super::ceilings::Ceiling;

/// A sync is reported if its next run is late by more than this time, in seconds.
const SYNC_LATE_SECONDS: u64 = 60 * 60;

fn finding(state: State, text: Text) -> Finding {
    Finding::new(SERVER, &text!("directory sync"), state, text)
}

/// Returns one finding for each source that has run, and one for each whose groups accept anyone by an earlier
/// default. `has_scim_setting` says whether `scim.group_senders` is set.
#[boxed]
pub async fn check_sync(sync: &SyncService, has_scim_setting: bool) -> Vec<Finding> {
    let sources = match sync.sources().await {
        Ok(sources) => sources,
        Err(error) => return vec![finding(State::Unknown, Text::verbatim(error))],
    };
    let mut findings: Vec<Finding> = sources.iter().filter_map(judge).collect();
    for source in &sources {
        findings.extend(closed_groups(source));
        findings.extend(nearly_too_large(source));
        if source.groups > 0 && sync.keeps_groups_open(&source.name, has_scim_setting).await.unwrap_or(false)
        {
            findings.push(open_by_default(source));
        }
    }
    findings
}

/// Users and groups are found by separate searches. What the sync leaves out was found too.
fn nearly_too_large(source: &SyncSourceView) -> Option<Finding> {
    let entries = (source.accounts.max(source.groups) + source.left_out_count) as usize;
    let percent = if source.kind == "ldap" { entries * 100 / SYNC_ENTRIES } else { 0 };
    let cure =
        text!("narrow the filters of {source}, or give its domains to several sources", source = source.name);
    Some(Ceiling::SyncEntries.check(SERVER, percent)?.with_values([&source.name]).with_cure(cure))
}

fn closed_groups(source: &SyncSourceView) -> Option<Finding> {
    let has_own_senders =
        |entry: &&str| source.left_out.iter().any(|one| one.reason == "kept_senders" && one.entry == *entry);
    let long = source.left_out.iter().filter(|one| one.reason == "too_many_senders");
    let closed: Vec<&str> =
        long.map(|one| one.entry.as_str()).filter(|entry| !has_own_senders(entry)).collect();
    if closed.is_empty() {
        return None;
    }
    let groups = closed.join("; ");
    let text = text!("groups that are closed because they list too many senders: {groups}", groups);
    let cure = text!("choose their senders with `sterna group set ADDRESS --senders`");
    Some(finding(State::Problem, text).with_values([source.name.as_str(), "closed"]).with_cure(cure))
}

fn open_by_default(source: &SyncSourceView) -> Finding {
    let setting = if source.kind == "scim" { "scim.group_senders" } else { "sync.group_senders" };
    let text = text!("groups of {source} accept mail from anyone by default", source = source.name);
    finding(State::Optional, text).with_cure(text!("set {setting}: see docs/admin/groups.md", setting))
}

fn judge(source: &SyncSourceView) -> Option<Finding> {
    let name = source.name.as_str();
    let problem = |text, value| finding(State::Problem, text).with_values([name, value]);
    let run = source.last_run.as_ref();
    if let Some(reason) = run.and_then(|run| run.failure.as_deref()) {
        let text = text!("the last sync with {source} failed: {reason}", source = name, reason = reason);
        return Some(
            problem(text, "failed").with_cure(text!("remove the cause, then run `sterna sync run`")),
        );
    }
    let cure = text!("see the page Directory, or `sterna sync status`");
    if let (Some(run), Some(interval @ 1..)) = (run, source.interval_seconds)
        && Timestamp::now().since(Timestamp::from_millis(run.at)).as_secs()
            > interval.saturating_add(SYNC_LATE_SECONDS)
    {
        let text = text!("the sync with {source} is more than an hour late", source = name);
        return Some(problem(text, "late").with_cure(cure));
    }
    if source.waiting.is_some() {
        let text = text!("changes from {source} wait for approval", source = name);
        return Some(problem(text, "waiting").with_cure(cure));
    }
    Some(match run?.problem_count {
        0 => finding(State::Ok, text!("accounts follow {source}", source = name)).with_values([name, "ok"]),
        // A SCIM client gets its refusals as replies, and they are no problem of the server.
        _ if source.kind == "scim" => return None,
        count => {
            let text = text!("problems with entries of {source}: {count}", source = name, count = count);
            problem(text, "entries").with_cure(cure)
        }
    })
}
