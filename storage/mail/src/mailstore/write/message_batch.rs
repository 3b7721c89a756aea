//! Reads messages that are copied or moved, in batches of limited size.

use bytes::Bytes;
use sterna_storage_kv::Transaction;
use sterna_storage_types::{Flags, Result, Uid};

use super::message_cursor::{MessageCursor, read_summaries};
use crate::mailstore::records::keywords::{KeywordTable, StoredFlags};
use crate::mailstore::records::message::StoredMessage;
use crate::mailstore::views::load;

/// Messages with their summaries.
pub(in crate::mailstore) struct MessageBatch {
    pub(in crate::mailstore) messages: Vec<(Uid, StoredMessage)>,
    pub(in crate::mailstore) summaries: Vec<Bytes>,
    keywords: Option<KeywordTable>,
}

impl MessageBatch {
    /// Reads up to `most_messages` messages, with summaries of about `most_octets` in total, and returns the
    /// position after them. The reads add conflict ranges, so that the commit succeeds only if the messages
    /// still exist. Their bodies then exist too.
    pub(in crate::mailstore) async fn read<'a>(
        tx: &mut Transaction,
        cursor: MessageCursor<'a>,
        most_messages: usize,
        most_octets: usize,
    ) -> Result<(Self, Option<MessageCursor<'a>>)> {
        let (mut messages, mut rest) = cursor.read(tx, tx.batch_limit(most_messages), false).await?;

        let uids = messages.iter().map(|(uid, _)| *uid).collect();
        let summaries = read_summaries(tx, cursor.mailbox, &uids, tx.batch_limit(most_octets)).await?;
        if summaries.len() < messages.len() {
            messages.truncate(summaries.len());
            rest = messages.last().map(|(uid, _)| cursor.resume_after(*uid));
        }
        let tagged = messages.iter().any(|(_, message)| !message.flags.keywords.is_empty());
        let keywords = if tagged { Some(load::read_keywords(tx, cursor.mailbox).await?) } else { None };
        Ok((Self { messages, summaries, keywords }, rest))
    }

    pub(in crate::mailstore) fn flags(&self, stored: &StoredFlags) -> Flags {
        match &self.keywords {
            Some(table) => table.decode_flags(stored),
            None => Flags { system: stored.system, ..Flags::default() },
        }
    }
}
