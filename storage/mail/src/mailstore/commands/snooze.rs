//! Returns snoozed messages to INBOX (`docs/develop/decisions.md#snooze`). A timer only says when to search a
//! mailbox, so a surplus one does no harm, and two nodes may run the same.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt as _, TryStreamExt as _, stream};
use sterna_storage_kv::mark::Mark;
use sterna_storage_kv::shards::{Outcome, ShardKey, ShardPager, Shards};
use sterna_storage_kv::{PageOptions, Transaction};
use sterna_storage_types::{
    Error, FlagMask, Flags, Keyword, MailboxId, MailboxKey, Result, SystemFlag, Timestamp, Uid, UidSet, boxed,
};

use super::edit_messages::{CopyEdit, Editor, MessageEdit, NewCopy};
use crate::mailstore::records::keywords::NEW_KEYWORD;
use crate::mailstore::records::mailbox::MAILBOXES;
use crate::mailstore::records::snooze::{SNOOZE_TIMERS, is_time_keyword, return_time, schedule_review};
use crate::mailstore::snapshots::commit_delta::CommitDeltas;
use crate::mailstore::views::load::read_keywords;
use crate::mailstore::write::message_cursor::MessageCursor;
use crate::mailstore::{EmailKey, MailStore, MailboxName, MessageCopy, Quota, SpecialUse};

/// Maximum messages in the folder for snoozed mail.
///
/// Past the limit: `Email/set` moves no further message there: `overQuota`. IMAP and Sieve can add more, and
/// these return too.
pub const SNOOZED_MESSAGES: usize = 2_000;
/// Emails that are read at once.
const READ_EMAILS: usize = 100;
/// Maximum messages that return before the worker turns to other mailboxes.
const TURN_MESSAGES: usize = 500;
/// Messages that return in one transaction.
const COMMIT_MESSAGES: usize = 25;
/// Copies of a message in other mailboxes that change when it returns. It keeps a transaction small.
const OTHER_COPIES: usize = 40;
/// Mailboxes that a node searches at the same time.
const CONCURRENCY: usize = 8;
/// Timers that are read at once.
const LISTED_TIMERS: PageOptions = PageOptions::pairs(256);
/// A mailbox with messages is searched at least this often, in seconds. No timer therefore lasts longer.
const REVIEW_SECONDS: i64 = 24 * 60 * 60;
/// Backoff after a lasting failure, and while the account is deleted but can be undeleted.
const RETRY_AFTER: Duration = Duration::from_secs(10 * 60);

/// Decides which snoozed messages return.
#[derive(Debug, Clone, Copy)]
enum Due {
    /// Those with this time or an earlier one.
    At(Timestamp),
    /// Those up to this UID, whatever their time.
    Through(Uid),
}

impl Due {
    fn includes(self, uid: Uid, flags: &Flags) -> bool {
        return_time(flags).is_some_and(|time| match self {
            Self::At(now) => time <= now,
            Self::Through(last) => uid <= last,
        })
    }
}

/// What a turn leaves in a mailbox.
struct Left {
    /// The earliest time of the messages that are not due.
    next: Option<Timestamp>,
    /// Whether any message has returned, so that the mailbox must be searched again.
    has_changed: bool,
}

#[boxed]
impl MailStore {
    /// Returns the snoozed messages of these shards that are due at `now`, a time of the wall clock.
    pub async fn return_snoozed(&self, now: Timestamp, shards: &Shards) -> Result<Outcome> {
        let due = SNOOZE_TIMERS.prefix().through(now);
        let mut pager = ShardPager::new(due, LISTED_TIMERS, |_, _| ShardKey::Account(10));
        let mut has_more = false;
        let mut has_failed = false;
        while let Some(pairs) = pager.next(&self.inner.db, shards.owned()).await? {
            let mut turns = Vec::new();
            for ((_, mailbox), mark) in SNOOZE_TIMERS.marks(pairs)? {
                turns.push(Box::pin(self.run_timer(mailbox, mark, now)));
            }
            let mut turns = stream::iter(turns).buffer_unordered(CONCURRENCY);
            while let Some(outcome) = turns.next().await {
                match outcome {
                    Ok(is_done) => has_more |= !is_done,
                    Err(error) => {
                        has_failed = true;
                        tracing::debug!(%error, "cannot search a mailbox for snoozed mail, will retry");
                    }
                }
            }
        }
        Ok(if has_more { Outcome::MORE } else { Outcome::caught_up_if(!has_failed) })
    }

    /// Sets the timer of a mailbox for snoozed mail again. Returns the snoozed messages that were added before
    /// `expired` early, so that an age limit does not delete them unseen.
    pub async fn review_snoozed(&self, mailbox: MailboxKey, expired: Option<Timestamp>) -> Result<()> {
        let schedule = async |tx: &mut Transaction| {
            schedule_review(tx, mailbox);
            Ok(())
        };
        self.inner.db.run_idempotent(schedule).await?;
        let Some(expired) = expired else { return Ok(()) };
        let mut last = None;
        let mut records = Box::pin(self.records(mailbox.account, mailbox.mailbox, Uid::MIN..=Uid::MAX));
        while let Some((uid, record)) = records.try_next().await?
            && record.save_date < expired
        {
            last = Some(uid);
        }
        let Some(last) = last else { return Ok(()) };
        while Box::pin(self.return_due(mailbox, Due::Through(last))).await?.has_changed {}
        Ok(())
    }
}

impl MailStore {
    /// Runs one turn of a timer. Returns whether the timer is done, and replaced by the next one.
    async fn run_timer(&self, mailbox: MailboxKey, mark: Mark, now: Timestamp) -> Result<bool> {
        let record = MAILBOXES.at(mailbox).get_snapshot(&mut self.inner.db.begin()).await?;
        let is_snoozing =
            record.is_some_and(|one| one.deleted.is_none() && one.special_use == Some(SpecialUse::Snoozed));
        if is_snoozing && self.status(mailbox.account, mailbox.mailbox).await?.messages > 0 {
            let next = match Box::pin(self.return_due(mailbox, Due::At(now))).await {
                Ok(Left { has_changed: true, .. }) => return Ok(false),
                Ok(Left { next, .. }) => next,
                Err(error) if error.is_temporary() || matches!(error, Error::Changed(_)) => {
                    return Err(error);
                }
                Err(Error::NotFound(_)) => Some(now.plus(RETRY_AFTER)),
                Err(error) => {
                    // Meaning: snoozed messages of `account` return late.
                    // Remedy: see `error`.
                    tracing::warn!(%error, account = %mailbox.account, "cannot return snoozed mail, will retry");
                    Some(now.plus(RETRY_AFTER))
                }
            };
            let review = next_review(mailbox, now);
            let at = next.map_or(review, |next| next.min(review));
            let set = async |tx: &mut Transaction| {
                SNOOZE_TIMERS.at(at, mailbox).mark(tx);
                Ok(())
            };
            self.inner.db.run_idempotent(set).await?;
        }
        self.inner.db.unmark(&[mark]).await?;
        Ok(true)
    }

    /// Returns up to [`TURN_MESSAGES`] messages. Fails with `Changed` if a client has changed one meanwhile.
    async fn return_due(&self, mailbox: MailboxKey, due: Due) -> Result<Left> {
        let inbox = self.mailbox_id(mailbox.account, &MailboxName::inbox()).await?;
        if inbox == mailbox.mailbox {
            return Ok(Left { next: None, has_changed: false });
        }
        let mut next: Option<Timestamp> = None;
        let mut found = Vec::new();
        // The index of Emails cannot answer this, because it lists only some copies of a message.
        let mut records = Box::pin(self.records(mailbox.account, mailbox.mailbox, Uid::MIN..=Uid::MAX));
        while found.len() < TURN_MESSAGES
            && let Some((uid, record)) = records.try_next().await?
        {
            if record.flags.contains(SystemFlag::Deleted) {
                continue;
            }
            if due.includes(uid, &record.flags) {
                found.push(MessageCopy { mailbox: mailbox.mailbox, uid, flags: Arc::new(record.flags) });
            } else {
                next = next.into_iter().chain(return_time(&record.flags)).min();
            }
        }
        drop(records);
        if found.is_empty() {
            return Ok(Left { next, has_changed: false });
        }
        let edits = Box::pin(self.return_edits(mailbox, inbox, found)).await?;
        for batch in edits.rchunks(COMMIT_MESSAGES) {
            match self.commit_returns(mailbox, batch, due).await {
                Err(Error::TooLarge(_)) => Box::pin(self.return_singly(mailbox, batch, due)).await?,
                returned => returned?,
            }
        }
        Ok(Left { next, has_changed: true })
    }

    /// Returns the edits that move these messages to INBOX: one for each Email, the newest first.
    async fn return_edits(
        &self,
        mailbox: MailboxKey,
        inbox: MailboxId,
        found: Vec<MessageCopy>,
    ) -> Result<Vec<MessageEdit>> {
        let mut index = self.prompt_email_index(mailbox.account).await?;
        let uids: Vec<Uid> = found.iter().map(|copy| copy.uid).collect();
        let keys = index.keys_of_messages(mailbox.mailbox, &uids).await?;
        let mut edits = Vec::new();
        let mut by_email: BTreeMap<EmailKey, Vec<MessageCopy>> = BTreeMap::new();
        for (copy, key) in found.into_iter().zip(keys) {
            match key {
                Some(key) => by_email.entry(key).or_default().push(copy),
                None => edits.push(return_edit(&[copy], mailbox.mailbox, inbox, true)),
            }
        }
        let newest_first: Vec<EmailKey> = by_email.keys().rev().copied().collect();
        let mut threads = HashSet::new();
        for keys in newest_first.chunks(READ_EMAILS) {
            let emails = index.emails(keys).await?;
            for (key, email) in keys.iter().zip(emails) {
                let Some(mut copies) = by_email.remove(key) else { continue };
                let is_newest = email.as_ref().is_none_or(|email| threads.insert(email.thread));
                let mut others = email.map(|email| email.copies).unwrap_or_default();
                others.retain(|copy| copy.mailbox != mailbox.mailbox);
                if let Some(place) = others.iter().position(|copy| copy.mailbox == inbox) {
                    others.swap(0, place);
                }
                copies.extend(others.into_iter().take(OTHER_COPIES));
                edits.push(return_edit(&copies, mailbox.mailbox, inbox, is_newest));
            }
        }
        Ok(edits)
    }

    /// Returns messages one by one. One that exceeds a limit returns alone: without its other copies, and without its
    /// keywords if INBOX has no room for them.
    async fn return_singly(&self, mailbox: MailboxKey, batch: &[MessageEdit], due: Due) -> Result<()> {
        for edit in batch {
            match self.commit_returns(mailbox, std::slice::from_ref(edit), due).await {
                Err(Error::TooLarge(_)) => {}
                returned => {
                    returned?;
                    continue;
                }
            }
            let mut bare = edit.clone();
            bare.copies = vec![CopyEdit { set: Flags::default(), ..edit.source().clone() }];
            match self.commit_returns(mailbox, std::slice::from_ref(&bare), due).await {
                Err(Error::TooLarge(_)) => {
                    bare.new.iter_mut().for_each(|copy| copy.flags.keywords = false);
                    self.commit_returns(mailbox, &[bare], due).await?;
                }
                returned => returned?,
            }
        }
        Ok(())
    }

    async fn commit_returns(&self, mailbox: MailboxKey, batch: &[MessageEdit], due: Due) -> Result<()> {
        let touched: BTreeSet<MailboxId> = batch.iter().flat_map(MessageEdit::mailboxes).collect();
        let (scope, _turns) = self.lock_all(mailbox.account, touched).await;
        let commit = async |tx: &mut Transaction| Box::pin(self.return_in(tx, mailbox, batch, due)).await;
        Box::pin(self.commit_exactly_once(&scope, commit)).await
    }

    /// Applies the edits, unless a client has given one of the messages another time.
    async fn return_in(
        &self,
        tx: &mut Transaction,
        mailbox: MailboxKey,
        batch: &[MessageEdit],
        due: Due,
    ) -> Result<((), CommitDeltas)> {
        let mut removed = Vec::new();
        for edit in batch {
            removed.extend(edit.copies.iter().filter(|copy| copy.is_removed).map(|copy| copy.uid));
        }
        let uids: UidSet = removed.iter().copied().collect();
        // The edits read the mailbox's counters, which adds the conflict for these reads.
        let (messages, _) =
            MessageCursor::new(mailbox, &uids, u32::MAX).read(tx, removed.len(), true).await?;
        let keywords = read_keywords(tx, mailbox).await?;
        if !messages.iter().all(|(uid, message)| due.includes(*uid, &keywords.decode_flags(&message.flags))) {
            return Err(Error::Changed("the message".into()));
        }
        let editor = Editor { account: mailbox.account, user: mailbox.account, limits: Quota::default() };
        let (_, deltas) = self.edit_in(tx, editor, batch).await?;
        Ok(((), deltas))
    }
}

/// Returns the edit that moves an Email with these copies to INBOX. The newest of a conversation becomes unread, and
/// gets `$new`.
fn return_edit(
    present: &[MessageCopy],
    snoozed: MailboxId,
    inbox: MailboxId,
    is_newest: bool,
) -> MessageEdit {
    let mut cleared = Flags::system(if is_newest { &[SystemFlag::Seen] } else { &[] });
    cleared.keywords.extend(MessageCopy::all_flags(present).keywords.into_iter().filter(is_time_keyword));
    let mut copies = Vec::with_capacity(present.len());
    for copy in present {
        let is_removed = copy.mailbox == snoozed;
        let mut set = Flags::default();
        if is_newest && (is_removed || copy.mailbox == inbox) {
            set.keywords.extend(NEW_KEYWORD.parse::<Keyword>());
        }
        let cleared = cleared.clone();
        copies.push(CopyEdit {
            mailbox: copy.mailbox,
            uid: copy.uid,
            set,
            cleared,
            own_seen: None,
            is_removed,
        });
    }
    let mut new = Vec::new();
    if present.iter().all(|copy| copy.mailbox != inbox) {
        new.push(NewCopy { mailbox: inbox, flags: FlagMask::ALL, own_seen: None });
    }
    MessageEdit { copies, new, is_replaced: false }
}

/// Returns the next time of the mailbox's daily search. It is the same all day, so that its timers coincide.
fn next_review(mailbox: MailboxKey, now: Timestamp) -> Timestamp {
    let offset = i64::from(mailbox.account.0 as u32);
    Timestamp::from_secs(now.as_secs() + REVIEW_SECONDS - (now.as_secs() + offset).rem_euclid(REVIEW_SECONDS))
}
