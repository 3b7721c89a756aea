//! Access to an account's INBOX and Junk: lists, reads and removes messages.

use std::time::Duration;

use futures::StreamExt as _;
use sterna_gateway_net::budget::{Budget, Reservation};
use sterna_node_mailbox::download::{Download, Sending, WantedMessage};
use sterna_storage_directory::Account;
use sterna_storage_mail::mailstore::{FlagChange, MailStore, MailboxName, MessageReader, SpecialUse};
use sterna_storage_types::{AccountId, Error, Flags, MailboxId, MailboxKey, Result, SystemFlag, Uid, UidSet};

use super::maildrop::Maildrop;
use super::session::Retrieval;

/// Maximum number of messages in one POP3 session; at 16 octets each they need 8 MB. A client that downloads
/// and deletes gets the remaining messages in its next session.
///
/// Past the limit: the newest messages appear in a later session.
const POP3_MESSAGES: usize = 500_000;
/// How long a POP3 session waits for memory from the node's budget before it asks its client to try again.
///
/// Past the limit: no memory for a message, or at login for a maildrop of more than 4,096 messages:
/// `-ERR [SYS/TEMP]`.
pub(super) const POP3_BUDGET_TIMEOUT: Duration = Duration::from_secs(30);

/// Memory for one message while the maildrop is listed, in octets.
const MESSAGE_OCTETS: usize = 32;
/// A maildrop of up to this many messages needs no reservation.
const UNRESERVED_MESSAGES: usize = 4_096;

/// INBOX of one account, and Junk if it has `pop3_junk`.
pub(super) struct Inbox {
    store: MailStore,
    account: AccountId,
    /// INBOX and Junk. Without messages of the latter, both are INBOX.
    mailboxes: [MailboxId; 2],
    downloads: [Download; 2],
    /// Memory for the list of a large maildrop.
    _held: Option<Reservation>,
}

impl Inbox {
    /// Opens the mailboxes and lists their messages. If there are more than [`POP3_MESSAGES`], junk and then the newest
    /// ones are left for a later session.
    pub(super) async fn open(store: &MailStore, owner: &Account) -> Result<(Self, Maildrop)> {
        let account = owner.id;
        let inbox = store.mailbox(account, &MailboxName::inbox()).await?;
        let others = if owner.pop3_junk { store.mailboxes(account).await? } else { Vec::new() };
        let junk =
            others.into_iter().find(|one| one.special_use == Some(SpecialUse::Junk) && one.id != inbox.id);
        let mut count = store.status(account, inbox.id).await?.messages as usize;
        if let Some(junk) = &junk {
            count += store.status(account, junk.id).await?.messages as usize;
        }
        let count = count.min(POP3_MESSAGES);
        let held = match Budget::current().filter(|_| count > UNRESERVED_MESSAGES) {
            Some(budget) => Some(budget.reserve(count * MESSAGE_OCTETS, POP3_BUDGET_TIMEOUT).await),
            None => None,
        };
        let held = held.transpose().map_err(|error| Error::Overloaded(error.to_string().into()))?;
        let mailbox = MailboxKey { account, mailbox: inbox.id };
        let messages = list(store, mailbox, Vec::with_capacity(count), POP3_MESSAGES).await?;
        let mut maildrop = Maildrop::new(inbox.uid_validity, messages);
        let mut mailboxes = [inbox.id; 2];
        if let Some(junk) = junk {
            mailboxes[1] = junk.id;
            let room = POP3_MESSAGES - maildrop.remaining();
            let messages = list(store, MailboxKey { account, mailbox: junk.id }, Vec::new(), room).await?;
            maildrop.add_junk(junk.uid_validity, messages);
        }
        let downloads = Default::default();
        Ok((Self { store: store.clone(), account, mailboxes, downloads, _held: held }, maildrop))
    }

    /// Opens the message of a retrieval, also one that was expunged after the login.
    pub(super) async fn message(
        &mut self,
        maildrop: &Maildrop,
        retrieval: &Retrieval,
        budget: &Budget,
    ) -> Result<(MessageReader, Sending)> {
        let Self { store, account, mailboxes, downloads, .. } = self;
        let number = retrieval.number as usize;
        let is_junk = maildrop.place_of(number).is_some_and(|(is_junk, _)| is_junk);
        let mailbox = &mailboxes[usize::from(is_junk)];
        let download = &mut downloads[usize::from(is_junk)];
        let neighbour = |distance: isize| {
            let (is_in_junk, uid) = maildrop.place_of(number.checked_add_signed(distance)?)?;
            (is_in_junk == is_junk).then_some(uid)
        };
        let wanted = WantedMessage {
            mailbox: MailboxKey { account: *account, mailbox: *mailbox },
            uid: retrieval.uid,
            extent: retrieval.extent(),
            neighbour: &neighbour,
        };
        let (message, sending) = download.open(store, budget, wanted).await;
        let message = match message {
            Some(message) => message,
            None => store.read(&store.record_with_expunged(*account, *mailbox, retrieval.uid).await?).await?,
        };
        Ok((message, sending))
    }

    /// Removes messages. It is not an error if another client has already removed some of them.
    pub(super) async fn remove(&self, messages: &[UidSet; 2]) -> Result<()> {
        let deleted = FlagChange::Add(Flags::system(&[SystemFlag::Deleted]));
        for (mailbox, uids) in self.mailboxes.into_iter().zip(messages) {
            if uids.is_empty() {
                continue;
            }
            self.store.store_flags(self.account, mailbox, uids, &deleted, None).await?;
            match self.store.expunge(self.account, mailbox, Some(uids)).await {
                Ok(_) | Err(Error::NotFound(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

/// Fills `messages` with the UIDs and sizes of the first `limit` messages of a mailbox.
async fn list(
    store: &MailStore,
    key: MailboxKey,
    mut messages: Vec<(Uid, u64)>,
    limit: usize,
) -> Result<Vec<(Uid, u64)>> {
    let mut records = std::pin::pin!(store.records(key.account, key.mailbox, Uid::MIN..=Uid::MAX));
    while messages.len() < limit
        && let Some(record) = records.next().await
    {
        let (uid, record) = record?;
        messages.push((uid, record.size_octets));
        tokio::task::consume_budget().await;
    }
    Ok(messages)
}
