//! Reads ahead for a client that retrieves one message after the other, so that the store is asked once for
//! many messages.

use std::collections::VecDeque;

use futures::StreamExt as _;
use futures::stream::BoxStream;
use sterna_gateway_net::budget::{Budget, Reservation};
use sterna_node_mailbox::message_loader::{BATCH_MESSAGES, MESSAGES_READ_AHEAD_OCTETS};
use sterna_storage_mail::mailstore::MessageReader;
use sterna_storage_types::{Result, Uid};

use super::inbox::Inbox;
use super::maildrop::Maildrop;
use super::session::Retrieval;

/// At most this many messages are opened ahead for each one that the client has retrieved in a row. A client
/// that jumps around thus cannot make the server read much more than it sends.
const AHEAD_PER_RETRIEVAL: usize = 4;

/// The retrievals of one session.
#[derive(Default)]
pub(super) struct Download {
    /// Number of the last message that RETR asked for.
    last: u32,
    /// How many messages before it were retrieved in a row.
    in_a_row: usize,
    ahead: Option<Ahead>,
}

/// Messages that are opened together.
struct Ahead {
    uids: VecDeque<Uid>,
    /// One for each UID.
    messages: BoxStream<'static, Result<MessageReader>>,
    _held: Reservation,
}

impl Download {
    /// Opens the message of a retrieval.
    pub(super) async fn open(
        &mut self,
        inbox: &Inbox,
        maildrop: &Maildrop,
        retrieval: &Retrieval,
        budget: &Budget,
    ) -> Result<MessageReader> {
        // Some clients ask for the header with TOP before each RETR.
        if retrieval.body_lines.is_some() {
            return inbox.message(retrieval.uid).await;
        }
        let follows = self.last > 0 && retrieval.number == self.last + 1;
        self.last = retrieval.number;
        self.in_a_row = if follows { self.in_a_row + 1 } else { 0 };
        if !follows {
            self.ahead = None;
        } else if self.ahead.is_none() {
            let count = (self.in_a_row * AHEAD_PER_RETRIEVAL).min(BATCH_MESSAGES);
            let last = maildrop.uid_at_most(retrieval.number as usize + count - 1);
            self.ahead =
                Box::pin(Ahead::begin(inbox, retrieval.uid..=last.unwrap_or(retrieval.uid), budget)).await;
        }
        match self.take(retrieval.uid).await {
            Some(message) => Ok(message),
            // Reading the message alone gives the present error, and also finds an expunged message.
            None => inbox.message(retrieval.uid).await,
        }
    }

    async fn take(&mut self, uid: Uid) -> Option<MessageReader> {
        let ahead = self.ahead.as_mut()?;
        ahead.uids.pop_front_if(|next| *next == uid)?;
        let message = ahead.messages.next().await;
        self.ahead.take_if(|ahead| ahead.uids.is_empty());
        message?.ok()
    }
}

impl Ahead {
    /// Returns `None` if the node has no memory to spare, or finds none of the messages.
    async fn begin(inbox: &Inbox, uids: std::ops::RangeInclusive<Uid>, budget: &Budget) -> Option<Self> {
        let held = budget.try_reserve_optional(MESSAGES_READ_AHEAD_OCTETS)?;
        let (uids, messages) = inbox.messages(uids, held.octets() as u64).await.ok()?;
        (!uids.is_empty()).then_some(Self { uids, messages, _held: held })
    }
}
