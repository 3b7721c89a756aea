//! Handlers that merge a former primary region into the current one, and show what stays unmerged.

use axum::Json;
use axum::extract::State;
use sterna_node_api::{
    ConfirmMergeQuery, Empty, MergeQuery, MergeView, MergedCountsView, MergedMailboxView, MissingAccountView,
    UnfinishedMergeView, UnfinishedMergesView, UnmergedView,
};
use sterna_node_cluster::merge::region_merge::MergeReport;
use sterna_storage_kv::merge::{MergeReports, UnfinishedMerge, Unmerged};
use tokio::sync::watch;

use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiPath, ApiQuery};
use crate::http::progress::progress_response;
use crate::http::reply::Lines;
use crate::http::subjects::Maintenance;

/// Maximum number of mailboxes and accounts that are listed in the response to a merge of regions.
const MERGED_ITEMS_LISTED: usize = 10_000;

/// Adds the mail that only the former primary region has accepted.
pub(crate) async fn run(
    state: State<Maintenance>,
    query: ApiQuery<MergeQuery>,
) -> ApiResult<Lines<MergeView>> {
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

async fn unfinished(state: &Maintenance) -> ApiResult<(MergeReports, Vec<UnfinishedMerge>)> {
    let cluster = state.cluster.as_ref();
    let cluster = cluster.ok_or_else(|| ApiError::invalid("this server is not a node of a cluster"))?;
    let reports = MergeReports::new(cluster.config_database());
    let merges = cluster.without_removed_nodes(reports.list().await?);
    Ok((reports, merges))
}

/// Lists the merges of returned nodes that have not deleted their former state yet.
pub(crate) async fn list(state: State<Maintenance>) -> ApiResult<Json<UnfinishedMergesView>> {
    let (reports, merges) = unfinished(&state).await?;
    let mut items = Vec::new();
    for UnfinishedMerge { node, former_node, report, loses_mail, problem } in merges {
        let is_confirmed = match &report {
            Some(report) => reports.is_confirmed(report).await?,
            None => false,
        };
        let unmerged = reports.lines(former_node).await?.into_iter().map(line_view).collect();
        items.push(UnfinishedMergeView { node, report, problem, loses_mail, is_confirmed, unmerged });
    }
    Ok(Json(UnfinishedMergesView { items }))
}

/// Lets the nodes with this report delete their former state.
pub(crate) async fn confirm(
    state: State<Maintenance>,
    id: ApiPath<String>,
    query: ApiQuery<ConfirmMergeQuery>,
) -> ApiResult<Json<Empty>> {
    let (reports, merges) = unfinished(&state).await?;
    let merge = merges.iter().find(|merge| merge.report.as_ref() == Some(&id.0));
    let merge = merge.ok_or_else(|| ApiError::not_found("this report"))?;
    if merge.loses_mail && !query.accept_loss {
        return Err(ApiError::invalid(
            "the report names mail that would be lost: merge it, or accept the loss",
        ));
    }
    reports.confirm(&id.0).await?;
    tracing::info!(report = %id.0, loses_mail = merge.loses_mail, "report of a merge confirmed");
    Ok(Json(Empty {}))
}

fn line_view(Unmerged { object, change, is_mail }: Unmerged) -> UnmergedView {
    UnmergedView { object, change, is_mail }
}

fn view(report: MergeReport) -> MergeView {
    let unmerged: Vec<_> = report.lines().into_iter().chain(report.flags).map(line_view).collect();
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
        unmerged_total: unmerged.len() as u64,
        unmerged: unmerged.into_iter().take(MERGED_ITEMS_LISTED).collect(),
        missing_accounts: missing
            .map(|(account, messages)| MissingAccountView { account: account.to_string(), messages })
            .collect(),
    }
}
