//! Answers whether mail asks for its user's attention: whether a conversation is muted, and whether INBOX has mail
//! that deserves a notification (`docs/develop/decisions.md#snooze`).

use std::collections::HashSet;
use std::time::Duration;

use bytes::Bytes;
use sterna_storage_kv::{KeyRange, RangeOptions, Transaction};
use sterna_storage_types::{
    AccountId, BodyId, Error, Flags, Keyword, MailboxId, MailboxKey, ModSeq, Result, Timestamp, Uid, boxed,
};

use super::reader::EmailIndex;
use super::view::EmailView;
use crate::mailstore::email_records::keys::{EmailKey, EmailList, IndexId};
use crate::mailstore::email_records::tables::listed;
use crate::mailstore::records::keywords::NEW_KEYWORD;
use crate::mailstore::records::mailbox::MAILBOXES;
use crate::mailstore::sharing::acl::{Acl, Grantee};
use crate::mailstore::sharing::acl_edit::effective_acl;
use crate::mailstore::sharing::rights::Rights;
use crate::mailstore::{MailStore, MailboxName, MessageMetadata};

/// How long a delivery or a worker waits for an index to catch up.
const PROMPT_WAIT: Duration = Duration::from_secs(2);
/// Number of a Thread's first Emails among which one must be muted.
const SEARCHED_MEMBERS: usize = 256;
/// Maximum muted messages of a Thread that are compared with a new one.
const COMPARED_MESSAGES: usize = 32;
/// Number of INBOX's newest messages among which one must deserve a notification.
const NEWEST_MESSAGES: u32 = 256;
/// Emails that are read at once.
const READ_EMAILS: usize = 64;

/// How far an account's INBOX has been examined for notifications.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct InboxPosition {
    /// Its UIDNEXT.
    pub uid_next: u32,
    /// The low bits of the number of new Emails that it has received.
    pub arrivals: u16,
}

#[boxed]
impl MailStore {
    /// Returns the summaries of the messages with `$muted` in the Thread that a message with this summary would join.
    /// It costs one read in an account without muted mail.
    pub async fn muted_in_thread(&self, account: AccountId, summary: &[u8]) -> Result<Vec<Bytes>> {
        let muted =
            Flags { keywords: Keyword::MUTED.parse::<Keyword>().into_iter().collect(), ..Flags::default() };
        let Some(list) = EmailList::of_flags(&muted).next() else { return Ok(Vec::new()) };
        let [first, end] =
            [EmailKey::MIN, EmailKey::MAX].map(|key| listed(IndexId::owners(account), list, key).key());
        let one = RangeOptions { limit: Some(1), ..RangeOptions::SNAPSHOT };
        if self.inner.db.begin().range(KeyRange::new(first, end), one).collect().await?.is_empty() {
            return Ok(Vec::new());
        }
        let describe = self.inner.config.describe_email;
        let Some(facts) = describe.and_then(|describe| describe(&unstored(account), &[], summary, None))
        else {
            return Ok(Vec::new());
        };
        let mut index = self.prompt_email_index(account).await?;
        let Some(thread) = index.thread_of(&facts.thread_hashes).await? else { return Ok(Vec::new()) };
        let mut members = index.members(&[thread]).await?.concat();
        members.truncate(SEARCHED_MEMBERS);
        let mut places = Vec::new();
        for keys in members.chunks(READ_EMAILS) {
            for email in index.emails(keys).await?.into_iter().flatten() {
                for copy in email.copies.iter().filter(|copy| has_keyword(&copy.flags, Keyword::MUTED)) {
                    places.push((MailboxKey { account, mailbox: copy.mailbox }, copy.uid));
                }
            }
        }
        let mut summaries = Vec::new();
        let mut tx = self.inner.db.begin();
        for (mailbox, uid) in places.split_off(places.len().saturating_sub(COMPARED_MESSAGES)) {
            if !may_mute(&mut tx, mailbox).await? {
                continue;
            }
            let take = |_: usize, summary: Bytes| {
                summaries.push(summary);
                true
            };
            self.each_summary_with_expunged(mailbox, &[uid], take).await?;
        }
        Ok(summaries)
    }

    /// Returns the position of INBOX, and whether a message that is still unread has arrived there since an earlier
    /// position, or has returned from a snooze. A message that the user has moved there does not count.
    pub async fn inbox_news(
        &self,
        account: AccountId,
        since: Option<InboxPosition>,
    ) -> Result<(InboxPosition, bool)> {
        let inbox = self.mailbox_id(account, &MailboxName::inbox()).await?;
        let mut index = self.recent_email_index(EmailView::whole(account)).await?;
        let (uid_next, arrivals) = index.arrivals_in(inbox);
        let position = InboxPosition { uid_next, arrivals: arrivals as u16 };
        let has_arrivals = since.is_none_or(|since| since.arrivals != position.arrivals);
        let first = since.map_or(0, |since| since.uid_next).max(uid_next.saturating_sub(NEWEST_MESSAGES));
        let uids: Vec<Uid> = (first..uid_next).rev().filter_map(Uid::new).collect();
        for uids in uids.chunks(READ_EMAILS) {
            let keys: Vec<_> = index.keys_of_messages(inbox, uids).await?.into_iter().flatten().collect();
            for email in index.emails(&keys).await?.into_iter().flatten() {
                if email.is_unread() && (has_arrivals || has_keyword(&email.flags(), NEW_KEYWORD)) {
                    return Ok((position, true));
                }
            }
        }
        Ok((position, false))
    }

    /// Like [`Self::email_index`] for the owner, but fails with `Overloaded` after [`PROMPT_WAIT`].
    pub(in crate::mailstore) async fn prompt_email_index(&self, account: AccountId) -> Result<EmailIndex> {
        let index = tokio::time::timeout(PROMPT_WAIT, self.email_index(EmailView::whole(account))).await;
        index.map_err(|_| Error::Overloaded("the account's mail is being indexed".into()))?
    }
}

fn has_keyword(flags: &Flags, name: &str) -> bool {
    flags.keywords.iter().any(|one| one.as_str().eq_ignore_ascii_case(name))
}

/// Returns whether `$muted` counts in a mailbox: all users that may set keywords there may also do so in INBOX.
/// [`Rights::flags`] keeps the others from setting it, but release 1.1 has let them, and a right on INBOX may have ended.
async fn may_mute(tx: &mut Transaction, mailbox: MailboxKey) -> Result<bool> {
    let Some(record) = MAILBOXES.at(mailbox).get_snapshot(tx).await? else { return Ok(false) };
    let own = effective_acl(tx, mailbox.account, &record.name).await?.acl;
    let writers = with_write_right(&own, false);
    if writers.is_empty() {
        return Ok(true);
    }
    let inbox = effective_acl(tx, mailbox.account, &MailboxName::inbox()).await?.acl;
    Ok(writers.is_subset(&with_write_right(&inbox, false))
        && with_write_right(&inbox, true).is_subset(&with_write_right(&own, true)))
}

/// Returns the grantees of the positive or of the negative entries that have the right to set keywords.
fn with_write_right(acl: &Acl, is_negative: bool) -> HashSet<Grantee> {
    let entries = acl.entries().iter().filter(|entry| entry.is_negative == is_negative);
    entries.filter(|entry| entry.rights.contains(Rights::WRITE)).map(|entry| entry.grantee).collect()
}

/// Returns a record for a message that is not stored yet. Its thread hashes depend only on its summary.
fn unstored(account: AccountId) -> MessageMetadata {
    MessageMetadata {
        account,
        mailbox: MailboxId(0),
        uid: Uid::MIN,
        flags: Flags::default(),
        modseq: ModSeq(0),
        internal_date: Timestamp::from_millis(0),
        save_date: Timestamp::from_millis(0),
        size_octets: 0,
        local_header_octets: 0,
        body: BodyId([0; 16]),
        is_spared: false,
    }
}
