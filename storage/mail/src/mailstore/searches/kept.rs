//! Lists all messages that are kept of an account: those in its mailboxes, and the deleted and withheld ones.

use std::collections::BTreeMap;

use bytes::Bytes;
use sterna_storage_kv::test_limits::lowered;
use sterna_storage_kv::{KeyRange, PageOptions, Transaction};
use sterna_storage_types::{
    AccountId, DomainId, Error, Flags, MailboxId, MailboxKey, Result, Timestamp, Uid, boxed,
};

use super::records::{CopyState, SearchPosition};
use super::store::SearchTask;
use crate::mailstore::records::mailbox::{MAILBOXES, read_account};
use crate::mailstore::records::message::{
    EXPUNGED_MESSAGES, ExpungedMessage, MESSAGES, SUMMARIES, StoredMessage, WithheldMark, decode_summary,
    uid_of,
};
use crate::mailstore::views::load::read_counters;
use crate::mailstore::{MailStore, MailboxName, MessageMetadata};

/// Records of each table that one step of a search reads in a pass. All messages of a step must be few enough to be
/// read again if their index is outdated.
const SEARCH_STEP_RECORDS: u64 = 500;

/// Messages by their place. A damaged one has no record.
type Copies = BTreeMap<(MailboxKey, Uid), (CopyState, Option<StoredMessage>)>;

/// A message of an account.
#[derive(Debug, Clone)]
pub struct KeptMessage {
    /// Its UID.
    pub uid: Uid,
    /// Where it is kept.
    pub state: CopyState,
    /// Its metadata without flags; `None` if the record is damaged.
    pub record: Option<MessageMetadata>,
}

/// The messages of one step.
#[derive(Debug, Default)]
pub struct KeptPage {
    /// The messages of each mailbox, by UID.
    pub mailboxes: BTreeMap<MailboxKey, Vec<KeptMessage>>,
    /// Where the next step begins; `None` after the last.
    pub next: Option<SearchPosition>,
}

#[boxed]
impl MailStore {
    /// Returns the next messages of a task. Without `with_held`, leaves out what only a legal hold keeps.
    ///
    /// The first pass lists what was expunged before the search began, and the second one the rest. So a message that is
    /// restored before its turn is in its mailbox in time. One that has moved since the search began is also listed at
    /// its old place, because the new one may be done.
    pub async fn kept_messages(&self, task: SearchTask, with_held: bool) -> Result<KeptPage> {
        let mut tx = self.inner.db.begin();
        match read_account(&mut tx, task.account).await {
            Err(Error::NotFound(_)) => return Ok(KeptPage::default()),
            record => record?,
        };
        let oldest = (!with_held).then(|| task.id.time().minus(self.inner.config.restore_window));
        let mut copies = Copies::new();
        let mut next = read_pass(&mut tx, task, oldest, &mut copies).await?;
        if next.is_none() && !task.position.is_second_pass {
            let position = SearchPosition { is_second_pass: true, ..SearchPosition::default() };
            next = read_pass(&mut tx, SearchTask { position, ..task }, oldest, &mut copies).await?;
        }
        drop(tx);
        let mut page = KeptPage { mailboxes: BTreeMap::new(), next };
        for ((mailbox, uid), (state, stored)) in copies {
            let record = stored.map(|stored| stored.metadata(mailbox, uid, Flags::default()));
            page.mailboxes.entry(mailbox).or_default().push(KeptMessage { uid, state, record });
        }
        self.settle_states(&mut page).await?;
        Ok(page)
    }

    /// Removes the messages that are not published yet, and marks those of a deleted mailbox.
    async fn settle_states(&self, page: &mut KeptPage) -> Result<()> {
        for (mailbox, messages) in &mut page.mailboxes {
            match read_counters(&mut self.inner.db.begin(), *mailbox).await {
                Ok(counters) => messages.retain(|message| message.uid.get() < counters.uid_next),
                Err(Error::NotFound(_)) => {
                    let present = messages.iter_mut().filter(|message| message.state == CopyState::Present);
                    present.for_each(|message| message.state = CopyState::Deleted);
                }
                Err(Error::Corrupt(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Returns the local header and the stored summary of each message. Both are empty if they are missing or damaged.
    pub async fn headers_and_summaries(
        &self,
        mailbox: MailboxKey,
        uids: &[Uid],
    ) -> Result<Vec<(Bytes, Bytes)>> {
        let keys: Vec<Bytes> = uids.iter().map(|uid| SUMMARIES.key(mailbox, uid.get())).collect();
        let values = self.inner.db.begin().get_many(&keys, true).await?;
        Ok(values
            .into_iter()
            .map(|value| value.and_then(|value| decode_summary(&value).ok()).unwrap_or_default())
            .collect())
    }

    /// Returns the domain of an account, also of a deleted one that is not purged.
    pub async fn last_domain(&self, account: AccountId) -> Result<Option<DomainId>> {
        match read_account(&mut self.inner.db.begin(), account).await {
            Err(Error::NotFound(_)) => Ok(None),
            record => Ok(Some(record?.domain)),
        }
    }

    /// Returns the name of a mailbox, also of a deleted one that still has messages.
    pub async fn last_mailbox_name(&self, mailbox: MailboxKey) -> Result<Option<MailboxName>> {
        Ok(MAILBOXES.at(mailbox).get_snapshot(&mut self.inner.db.begin()).await?.map(|record| record.name))
    }
}

/// Adds one page of a task's pass to `copies`. Returns where the pass goes on.
async fn read_pass(
    tx: &mut Transaction,
    task: SearchTask,
    oldest: Option<Timestamp>,
    copies: &mut Copies,
) -> Result<Option<SearchPosition>> {
    let SearchTask { account, position, .. } = task;
    let first = MailboxKey { account, mailbox: MailboxId(position.mailbox) };
    let options = PageOptions::pairs(lowered("search_records", SEARCH_STEP_RECORDS).max(1) as usize);
    let mut found = Copies::new();
    let mut ends = Vec::new();
    if position.is_second_pass {
        let live = KeyRange::new(MESSAGES.key(first, position.uid), MESSAGES.prefix().starting(account).end);
        let live = tx.page(&live, options).await?;
        for (key, value) in &live.pairs {
            let place = (MESSAGES.parse(key)?.0, uid_of(key)?);
            found.insert(place, (CopyState::Present, StoredMessage::decode(value).ok()));
        }
        ends.extend(found.keys().next_back().copied().filter(|_| !live.rest.is_empty()));
    }
    let end = EXPUNGED_MESSAGES.prefix().starting(account).end;
    let expunged = tx.page(&KeyRange::new(EXPUNGED_MESSAGES.key(first, position.uid), end), options).await?;
    let mut last = None;
    for (key, value) in &expunged.pairs {
        let place = (EXPUNGED_MESSAGES.parse(key)?.0, uid_of(key)?);
        found.extend(searched_copy(value, task, oldest).map(|copy| (place, copy)));
        last = Some(place);
    }
    ends.extend(last.filter(|_| !expunged.rest.is_empty()));
    let end = ends.into_iter().min();
    copies.extend(found.into_iter().filter(|(place, _)| end.is_none_or(|end| *place <= end)));
    Ok(end.map(|(last, uid)| SearchPosition {
        mailbox: last.mailbox.0,
        uid: uid.get().saturating_add(1),
        ..position
    }))
}

/// Reads an expunged message, unless the pass of the task leaves it out.
fn searched_copy(
    value: &[u8],
    task: SearchTask,
    oldest: Option<Timestamp>,
) -> Option<(CopyState, Option<StoredMessage>)> {
    let is_second_pass = task.position.is_second_pass;
    let Ok(ExpungedMessage { at, moved, withheld, message }) = ExpungedMessage::decode(value) else {
        return is_second_pass.then_some((CopyState::Deleted, None));
    };
    if is_second_pass != (at >= task.id.time()) {
        return None;
    }
    let state = match withheld {
        Some(WithheldMark::Quarantined) => CopyState::Quarantined,
        Some(WithheldMark::Recalled | WithheldMark::RecalledAfterDeletion) => CopyState::Recalled,
        None if !moved => CopyState::Deleted,
        // Uploads have no MODSEQ.
        None if is_second_pass && message.modseq > 0 => CopyState::Present,
        None => return None,
    };
    oldest.is_none_or(|oldest| at >= oldest).then_some((state, Some(message)))
}
