//! Builds the threads of a mailbox from precomputed per-message values (a `Column`). These values are all
//! numbers: message identifiers and subjects are stored as hashes.

use sterna_gateway_net::budget::Reservation;
use sterna_storage_mail::mailstore::Snapshot;
use sterna_storage_types::{Uid, UidSet, boxed};

use super::tree::{ThreadAlgorithm, ThreadStep, ThreadTree, ThreadWalk};
use crate::column_loader::{ColumnLoader, Coverage, OFFLOAD_MESSAGES};
use crate::columns::{ColumnKind, ThreadMessage};
use crate::error::MailboxResult;
use crate::memory::grow;
use crate::message_loader::MessageLoader;
use crate::pacer::compute_if;
use crate::progress::Progress;

/// Some messages of a mailbox, arranged in threads.
pub struct Threads {
    tree: ThreadTree,
    uids: Vec<Uid>,
    _held: Reservation,
}

#[boxed]
impl Threads {
    /// Arranges the messages of `found` that still exist.
    pub async fn build(
        loader: MessageLoader<'_>,
        known: &Snapshot,
        found: UidSet,
        algorithm: ThreadAlgorithm,
        progress: &mut Progress<'_>,
    ) -> MailboxResult<Self> {
        let loader = ColumnLoader { loader, known, coverage: Coverage::Whole };
        let (mut columns, mut held) = loader.load(progress, &[ColumnKind::Thread], &found).await?;
        let column = columns.remove(0);
        let needed = column.entries(&found).map(|(at, _)| {
            let references = ThreadMessage::references_in(column.value(at));
            size_of::<ThreadMessage>()
                + ThreadTree::OCTETS_PER_MESSAGE
                + references * ThreadTree::OCTETS_PER_REFERENCE
        });
        let needed = needed.sum::<usize>();
        let octets = held.octets() + needed;
        grow(&mut held, octets).await?;

        // A reference takes about as long to link as a message.
        let is_long =
            needed / (size_of::<ThreadMessage>() + ThreadTree::OCTETS_PER_MESSAGE) >= OFFLOAD_MESSAGES;
        let threading = compute_if(is_long, move || {
            let messages =
                column.entries(&found).map(|(at, uid)| ThreadMessage::decode(uid, column.value(at)));
            let messages: Vec<_> = messages.collect();
            let uids: Vec<_> = messages.iter().map(|message| message.uid).collect();
            (ThreadTree::new(messages, algorithm), uids)
        });
        let (tree, uids) = threading.await;
        Ok(Self { tree, uids, _held: held })
    }

    /// Walks through the threads, in their order.
    pub fn steps(&self) -> impl Iterator<Item = ThreadStep> {
        ThreadWalk::new(&self.tree, &self.uids)
    }
}
