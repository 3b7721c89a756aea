//! Reads ahead of a client that asks for one message after the other, in either direction. Reading ahead changes
//! no flag, and the client's commands are checked and answered as without it.

use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use sterna_gateway_net::budget::Budget;
use sterna_storage_bodies::Extent;
use sterna_storage_mail::mailstore::{MailStore, MessageQueue, MessageReader};
use sterna_storage_types::{MailboxKey, Uid, boxed, spawn_detached};
use tokio::time::Instant;

use crate::message_loader::BATCH_MESSAGES;
use crate::read_ahead::ReadAhead;

/// At most this many messages are opened for each one that the client has asked for in a row. A client that jumps
/// around thus cannot make the server read much more than it sends.
const AHEAD_PER_MESSAGE: usize = 4;
/// A large window is filled once it lacks this many messages. The others keep a fast client busy until the bucket
/// has answered.
const REFILL_MESSAGES: usize = BATCH_MESSAGES / 4;
/// Pause after which a download has ended, and its memory is released. A person who reads is slower.
const DOWNLOAD_PAUSE: Duration = Duration::from_secs(5);

/// A message that a client asks for.
#[derive(Clone, Copy)]
pub struct WantedMessage<'w> {
    /// Its mailbox.
    pub mailbox: MailboxKey,
    /// Its UID.
    pub uid: Uid,
    /// How much of it the client reads.
    pub extent: Extent,
    /// Returns the UID at this distance from it, among the messages that the client knows.
    pub neighbour: &'w (dyn Fn(isize) -> Option<Uid> + Sync),
}

/// The single messages that one session asks for.
#[derive(Default)]
pub struct Download {
    last: Option<(MailboxKey, Uid)>,
    is_descending: bool,
    /// How many messages before the last one were asked for in a row.
    in_a_row: usize,
    shared: Arc<Mutex<Shared>>,
}

/// The part of a download that the task for its expiry sees.
#[derive(Default)]
struct Shared {
    window: Option<Window>,
    /// When the last message was sent; `None` while one is being sent.
    idle_since: Option<Instant>,
    has_expiry_task: bool,
}

struct Window {
    queue: MessageQueue,
    /// The last message that was added to the queue.
    end: Option<Uid>,
}

/// Keeps the memory of a message reserved while it is sent.
pub struct Sending(Arc<Mutex<Shared>>);

impl Drop for Sending {
    fn drop(&mut self) {
        self.0.lock().idle_since = Some(Instant::now());
    }
}

impl Shared {
    fn has_paused(&self) -> bool {
        self.idle_since.is_some_and(|since| since.elapsed() >= DOWNLOAD_PAUSE)
    }
}

#[boxed]
impl Download {
    /// Notes that the client asks for a message, and opens it if it is part of a row. Otherwise, and after any
    /// error, the caller reads the message alone, which gives the present error.
    pub async fn open(
        &mut self,
        store: &MailStore,
        budget: &Budget,
        wanted: WantedMessage<'_>,
    ) -> (Option<MessageReader>, Sending) {
        let has_paused = self.shared.lock().has_paused();
        self.shared.lock().idle_since = None;
        let sending = Sending(Arc::clone(&self.shared));
        // Some clients ask for the header first, or for the message in pieces.
        if self.last == Some((wanted.mailbox, wanted.uid)) && !has_paused {
            return (None, sending);
        }
        self.count(wanted, has_paused);
        let window = self.shared.lock().window.take();
        if self.in_a_row == 0 {
            return (None, sending);
        }
        let mut window = window.unwrap_or_else(|| Window {
            queue: store.message_queue(wanted.mailbox.account, ReadAhead::new(budget)).in_parallel(),
            end: None,
        });
        let message = self.advance(store, &mut window, wanted).await;
        let mut shared = self.shared.lock();
        shared.window = Some(window);
        if !std::mem::replace(&mut shared.has_expiry_task, true) {
            spawn_detached(expire(Arc::downgrade(&self.shared)));
        }
        (message, sending)
    }

    /// Counts the message as the next of the row, or as the first of a new one. Within a row, a client may leave
    /// out a few messages.
    fn count(&mut self, wanted: WantedMessage<'_>, has_paused: bool) {
        let last = self.last.replace((wanted.mailbox, wanted.uid));
        let last = last.filter(|(mailbox, _)| *mailbox == wanted.mailbox && !has_paused).map(|(_, uid)| uid);
        if self.in_a_row == 0 {
            self.is_descending = last.is_some_and(|last| wanted.uid < last);
        }
        let reach = if self.in_a_row == 0 { 1 } else { AHEAD_PER_MESSAGE as isize };
        // The client may have expunged the last message.
        let behind = (wanted.neighbour)(-reach * self.step());
        let follows = last.is_some_and(|last| {
            self.is_before(last, wanted.uid) && behind.is_none_or(|behind| !self.is_before(last, behind))
        });
        self.in_a_row = if follows { self.in_a_row + 1 } else { 0 };
    }

    fn step(&self) -> isize {
        if self.is_descending { -1 } else { 1 }
    }

    fn is_before(&self, one: Uid, other: Uid) -> bool {
        if self.is_descending { one > other } else { one < other }
    }

    /// Moves the window to the wanted message, fills it if enough are missing, and opens the message.
    async fn advance(
        &self,
        store: &MailStore,
        window: &mut Window,
        wanted: WantedMessage<'_>,
    ) -> Option<MessageReader> {
        let Window { queue, end } = window;
        while queue.uids().next().is_some_and(|first| self.is_before(first, wanted.uid)) {
            queue.skip();
        }
        let count = (self.in_a_row * AHEAD_PER_MESSAGE).min(BATCH_MESSAGES);
        if queue.uids().len() + (count / 2).min(REFILL_MESSAGES) <= count {
            let uids: Vec<_> = (0..count as isize)
                .map_while(|distance| (wanted.neighbour)(distance * self.step()))
                .filter(|uid| end.is_none_or(|end| self.is_before(end, *uid)))
                .collect();
            let records = store.records_with_expunged(wanted.mailbox, &uids).await.unwrap_or_default();
            records.iter().flatten().for_each(|record| queue.push(record, wanted.extent));
            *end = uids.last().copied().or(*end);
        }
        if queue.uids().next() != Some(wanted.uid) {
            return None;
        }
        queue.open_next().await?.ok()
    }
}

/// Drops the window of a download once it has paused.
async fn expire(shared: Weak<Mutex<Shared>>) {
    loop {
        tokio::time::sleep(DOWNLOAD_PAUSE).await;
        let Some(shared) = shared.upgrade() else { return };
        let mut shared = shared.lock();
        if shared.has_paused() {
            shared.window = None;
            shared.has_expiry_task = false;
            return;
        }
    }
}
