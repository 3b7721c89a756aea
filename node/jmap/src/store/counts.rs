//! The numbers of Emails and Threads in each mailbox (RFC 8621 §2). The index keeps them for the whole account.
//! For a user that sees a part of it, or has `\Seen` flags of its own, the unread Emails are counted here.

use std::collections::{BTreeMap, HashMap, HashSet};

use sterna_storage_mail::mailstore::{EmailCounts, EmailKey, MailStore};
use sterna_storage_types::{Error, MailboxId, MailboxKey, SystemFlag, Uid};

use super::emails::{INDEX_READS, Mail, read_indexed};
use super::folders::Folder;
use crate::protocol::error::MethodResult;
use crate::protocol::request_budget::RequestBudget;

/// Memory for one unseen message: its UID, its key and its Thread, in tables that have room to grow.
const UNSEEN_OCTETS: usize = 128;

/// Returns the counts of all mailboxes.
pub(crate) async fn read(
    store: &MailStore,
    mail: &mut Mail,
    budget: &RequestBudget,
) -> MethodResult<HashMap<MailboxId, EmailCounts>> {
    let ids = mail.folders.list.iter().map(|folder| folder.mailbox.id);
    let mut counts: HashMap<_, _> = ids.map(|id| (id, mail.index.counts(id))).collect();
    if mail.index.is_whole() {
        return Ok(counts);
    }
    let mut held = budget.hold(0).await?;
    let mut unseen = HashSet::new();
    for folder in mail.folders.list.iter().filter(|folder| counts[&folder.mailbox.id].emails > 0) {
        let view = mail.index.view();
        let user = view.shared.as_ref().map_or(view.account, |shared| shared.user);
        let mailbox = MailboxKey { account: view.account, mailbox: folder.mailbox.id };
        let opened = async {
            match folder {
                Folder { has_own_seen: true, rights, .. } => {
                    store.open_shared(mailbox, user, *rights).await?.refresh().await
                }
                _ => Ok(store.open(mailbox.account, mailbox.mailbox).await?.snapshot()),
            }
        };
        let snapshot = match Box::pin(opened).await {
            Ok(snapshot) if snapshot.unseen() > 0 => snapshot,
            Ok(_) | Err(Error::NotFound(_)) => continue,
            Err(error) => return Err(error.into()),
        };
        held.add(snapshot.unseen() as usize * UNSEEN_OCTETS).await?;
        let messages = snapshot.messages().filter(|message| !message.flags.contains(SystemFlag::Seen));
        let uids: Vec<Uid> = messages.map(|message| message.uid).collect();
        for step in uids.chunks(INDEX_READS) {
            budget.pause().await;
            unseen.extend(mail.index.keys_of_messages(mailbox.mailbox, step).await?.into_iter().flatten());
        }
    }
    count_unread(mail, budget, unseen.into_iter().collect(), &mut counts).await?;
    Ok(counts)
}

/// Counts those of these Emails that are unread, and their Threads. The trash is counted apart.
async fn count_unread(
    mail: &mut Mail,
    budget: &RequestBudget,
    mut unseen: Vec<EmailKey>,
    counts: &mut HashMap<MailboxId, EmailCounts>,
) -> MethodResult<()> {
    let trash = mail.folders.list.iter().find(|folder| folder.role == Some("trash"));
    let side = |mailbox: MailboxId| usize::from(trash.is_some_and(|trash| trash.mailbox.id == mailbox));
    // For each Thread: whether it is unread outside the trash, and whether in the trash.
    let mut threads: BTreeMap<u64, [bool; 2]> = BTreeMap::new();
    unseen.sort_unstable();
    for step in unseen.chunks(INDEX_READS) {
        let (emails, _held) = read_indexed(&mut mail.index, budget, step).await?;
        for email in emails.iter().filter(|email| email.is_unread()) {
            for copies in email.copies.chunk_by(|one, next| one.mailbox == next.mailbox) {
                counts.entry(copies[0].mailbox).or_default().unread_emails += 1;
                threads.entry(email.thread).or_default()[side(copies[0].mailbox)] = true;
            }
        }
    }
    let ids: Vec<u64> = threads.keys().copied().collect();
    for step in ids.chunks(INDEX_READS) {
        budget.pause().await;
        for (thread, mailboxes) in step.iter().zip(mail.index.mailboxes_of_threads(step).await?) {
            for mailbox in mailboxes.into_iter().filter(|mailbox| threads[thread][side(*mailbox)]) {
                counts.entry(mailbox).or_default().unread_threads += 1;
            }
        }
    }
    Ok(())
}
