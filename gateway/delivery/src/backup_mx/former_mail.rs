//! Runs the steps that merge the mail of a former primary region, in their order.

use std::collections::HashMap;

use sterna_storage_auxiliary::trace::TraceStore;
use sterna_storage_kv::merge::Unmerged;
use sterna_storage_mail::mailstore::OpenRecalls;
use sterna_storage_transfer::standby::{AccountMerge, FormerPrimary, MergedAccounts, MergedMailbox};
use sterna_storage_types::{Address, Result, boxed};

use super::former_progress::{Stage, follow_queue};
use super::former_queue::{MergedQueue, merge_queue};
use super::primary::PrimaryStores;
use crate::deliver::journal::is_archive_copy;

/// The mail that a merge has added, or that it would add in a dry run.
#[derive(Debug, Default)]
pub struct MergedMail {
    /// See [`MergedAccounts::mailboxes`].
    pub mailboxes: Vec<(Address, MergedMailbox)>,
    /// See [`MergedAccounts::missing`].
    pub missing: Vec<(Address, u64)>,
    /// What the merge has found in the former region's queue.
    pub queue: MergedQueue,
    /// What else needs an administrator.
    pub unmerged: Vec<Unmerged>,
}

/// Merges mailboxes, recalls, quarantine, queue and message trace of `former` into `here`. Safe to repeat. With
/// `is_dry_run` it only counts. `progress` receives the number of messages compared.
#[boxed]
pub async fn merge_mail(
    former: &FormerPrimary,
    here: &PrimaryStores,
    is_dry_run: bool,
    progress: &(dyn Fn(u64) + Send + Sync),
) -> Result<MergedMail> {
    let PrimaryStores { database, bodies, mail, directory, .. } = here;
    let merge = AccountMerge { former, database, mail, bodies, is_dry_run, progress };
    let mut moved = HashMap::new();
    if !is_dry_run {
        // What takes mail away comes first: it is urgent, and needs no bucket.
        Box::pin(follow_queue(former, here, Stage::BeforeMailboxes)).await?;
        moved = merge.moved_accounts().await?;
        mail.merge_arrivals(former.mail()).await?;
        mail.merge_recalls(former.mail(), former.now()).await?;
        Box::pin(mail.repeat_recalls(former.mail(), &moved, is_archive_copy)).await?;
        // A released copy that is still withheld after this counts as disputed.
        Box::pin(mail.follow_quarantine(former.mail())).await?;
    }
    let MergedAccounts { mailboxes, missing, mut unmerged } = Box::pin(merge.run_all(directory)).await?;
    if !is_dry_run {
        Box::pin(follow_queue(former, here, Stage::AfterMailboxes)).await?;
        // The added copies may belong to messages that were recalled here.
        let recalls = Box::pin(mail.repeat_recalls(former.mail(), &moved, is_archive_copy)).await?;
        unmerged.extend(report_lines(recalls));
        Box::pin(mail.follow_quarantine(former.mail())).await?;
    }
    let queue = Box::pin(merge_queue(former, here, is_dry_run, &mut unmerged)).await?;
    if !is_dry_run {
        // A recall by sender or Message-ID finds its messages in the trace.
        let trace = TraceStore::new(former.database().clone());
        TraceStore::new(database.clone()).merge_from(&trace, former.earliest_change()).await?;
    }
    Ok(MergedMail { mailboxes, missing, queue, unmerged })
}

fn report_lines(recalls: OpenRecalls) -> impl Iterator<Item = Unmerged> {
    let restored =
        "was restored in the former region, and stays recalled: `sterna recall --restore` restores it";
    let failed = "has copies that could not be recalled: repeat `sterna recall`";
    let restored = recalls.restored.into_iter().map(move |id| (id, restored));
    let failed = recalls.failed.into_iter().map(move |id| (id, failed));
    restored.chain(failed).map(|(id, change)| Unmerged::change(format!("message {id}"), change))
}
