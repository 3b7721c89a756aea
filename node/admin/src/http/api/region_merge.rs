//! Handler that merges the mail of a former primary region into the current primary region.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::Deserialize;
use sterna_node_api::{MergeView, MergedCountsView, MergedMailboxView, MissingAccountView};
use sterna_node_cluster::region_merge::MergeReport;
use tokio::sync::watch;

use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::ApiQuery;
use crate::http::progress::progress_response;
use crate::http::reply::Lines;
use crate::http::state::Context;

/// Maximum number of mailboxes and accounts that are listed in the response to a merge of regions.
const MERGED_ITEMS_LISTED: usize = 10_000;

/// What to merge.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct MergeQuery {
    /// Data folder of a stopped node of the former primary region, on this machine.
    #[schemars(with = "String")]
    data: PathBuf,
    /// Only count the messages, and add none.
    #[serde(default)]
    dry_run: bool,
}

/// Adds the mail that only the former primary region has accepted.
pub(in crate::http) async fn run(state: Context, query: ApiQuery<MergeQuery>) -> ApiResult<Lines<MergeView>> {
    let merge = state.merge.clone();
    let merge = merge.ok_or_else(|| ApiError::invalid("this node is not in a cluster's primary region"))?;
    let MergeQuery { data, dry_run } = query.0;
    if !data.is_absolute() {
        return Err(ApiError::invalid("the data folder must be an absolute path"));
    }
    Ok(progress_response(async move |progress| {
        let (reached, seen) = watch::channel(0);
        let on_progress = move |more| reached.send_modify(|done| *done += more);
        let work = async move { merge.run(&data, dry_run, &on_progress).await };
        Ok(view(progress.follow(seen, Box::pin(work)).await?))
    }))
}

fn view(report: MergeReport) -> MergeView {
    let MergeReport { mailboxes, missing, queue, objects, .. } = report;
    let mut messages = MergedCountsView { failed: objects.failed, ..MergedCountsView::default() };
    let mailboxes = mailboxes.into_iter().map(|(account, mailbox)| {
        let counts = MergedCountsView { new: mailbox.new, known: mailbox.known, failed: mailbox.failed };
        messages.new += counts.new;
        messages.known += counts.known;
        messages.failed += counts.failed;
        MergedMailboxView {
            account: account.to_string(),
            mailbox: mailbox.name.to_string(),
            messages: counts,
        }
    });
    // Mailboxes with failed messages come first, because the list is truncated.
    let mut mailboxes: Vec<_> = mailboxes.collect();
    mailboxes.sort_by_key(|mailbox| mailbox.messages.failed == 0);
    mailboxes.truncate(MERGED_ITEMS_LISTED);
    let missing = missing.into_iter().take(MERGED_ITEMS_LISTED);
    MergeView {
        messages,
        queued: MergedCountsView { new: queue.new, known: queue.known, failed: queue.failed },
        mailboxes,
        missing_accounts: missing
            .map(|(account, messages)| MissingAccountView { account: account.to_string(), messages })
            .collect(),
    }
}
