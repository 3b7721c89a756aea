//! THREADID in FETCH and SEARCH (RFC 8474 §5.2, §6), from the account's index of Emails.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use sterna_gateway_net::budget::{self, Reservation};
use sterna_node_mailbox::message_loader::{BATCH_MESSAGES, MessageLoader};
use sterna_node_mailbox::pacer::Pacer;
use sterna_node_mailbox::{memory, object_id};
use sterna_storage_mail::mailstore::{EmailIndex, EmailView};
use sterna_storage_types::{AccountId, Error, Result, Uid, UidSet};

use super::context::CommandContext;
use crate::codec::command::SearchKey;
use crate::response::CommandResult;

/// Memory for one Email of a Thread: its key and its UID, in lists that have room to grow.
const MEMBER_OCTETS: usize = 64;

/// Opens the user's index, which may first have to apply many changes.
async fn open(loader: MessageLoader<'_>, user: AccountId) -> Result<EmailIndex> {
    budget::long_work(loader.context.store.email_index(EmailView::for_threads(loader.account, user))).await
}

/// Returns the Threads of those of these messages that are not expunged.
pub(super) async fn of_messages(
    loader: MessageLoader<'_>,
    user: AccountId,
    uids: &[Uid],
) -> Result<BTreeMap<Uid, u64>> {
    let disk_full = match open(loader, user).await {
        Ok(mut index) => return index.threads_of_messages(loader.mailbox, uids).await,
        Err(error @ Error::DiskFull(_)) => error,
        Err(error) => return Err(error),
    };
    // A message keeps its Thread, so an outdated index is enough if it has all these messages.
    let view = EmailView::for_threads(loader.account, user);
    let mut index = budget::long_work(loader.context.store.recent_email_index(view)).await?;
    let threads = index.threads_of_messages(loader.mailbox, uids).await?;
    if threads.len() == uids.len() { Ok(threads) } else { Err(disk_full) }
}

/// The messages in the open mailbox of each Thread that a search names.
#[derive(Default)]
pub(super) struct ThreadMessages {
    uids: HashMap<u64, Arc<UidSet>>,
    _held: Option<Reservation>,
}

impl ThreadMessages {
    pub(super) async fn read(context: &mut CommandContext<'_>, key: &SearchKey) -> CommandResult<Self> {
        let threads = named_threads(key);
        if threads.is_empty() {
            return Ok(Self::default());
        }
        let loader = context.loader();
        let mut index = open(loader, context.user()).await?;
        let held =
            memory::hold(loader.context.budget, index.member_count(&threads).await? * MEMBER_OCTETS).await?;
        let mut uids = HashMap::new();
        let mut pacer = Pacer::new();
        for (thread, members) in threads.iter().zip(index.members(&threads).await?) {
            let mut found = Vec::new();
            for batch in members.chunks(BATCH_MESSAGES) {
                pacer.step().await;
                found.extend(index.messages_in(loader.mailbox, batch).await?.iter());
            }
            found.sort_unstable();
            uids.insert(*thread, Arc::new(found.into_iter().collect()));
        }
        Ok(Self { uids, _held: Some(held) })
    }

    /// Returns the messages with this THREADID.
    pub(super) fn of(&self, id: &str) -> Arc<UidSet> {
        object_id::parse_thread(id).and_then(|thread| self.uids.get(&thread)).cloned().unwrap_or_default()
    }
}

fn named_threads(key: &SearchKey) -> Vec<u64> {
    let threads = RefCell::new(BTreeSet::new());
    key.any(&|key| {
        if let SearchKey::ThreadId(id) = key {
            threads.borrow_mut().extend(object_id::parse_thread(id));
        }
        false
    });
    threads.into_inner().into_iter().collect()
}
