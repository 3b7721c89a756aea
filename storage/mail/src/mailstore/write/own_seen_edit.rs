//! Changes the `\Seen` flags that a user has in another user's mailbox. The commits of a mailbox are
//! serialized by the read conflict on its counters, so the flags can be read without a conflict.

use std::collections::BTreeMap;

use sterna_storage_kv::record::Record;
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{AccountId, MailboxKey, ModSeq, Result, Uid};

use crate::mailstore::email_records::schedule::seen_changed;
use crate::mailstore::records::own_seen::{self, BLOCK_UIDS, OWN_SEEN_BLOCKS, OWN_SEEN_STATES, SeenBlock};

/// A user's flags within a transaction.
pub(in crate::mailstore) struct OwnSeenEdit {
    mailbox: MailboxKey,
    user: AccountId,
    blocks: BTreeMap<u32, SeenBlock>,
    changes: BTreeMap<u32, Vec<(u32, bool)>>,
}

impl OwnSeenEdit {
    /// Reads the flags of messages from `first` to `last`.
    pub(in crate::mailstore) async fn read(
        tx: &mut Transaction,
        mailbox: MailboxKey,
        user: AccountId,
        first: Uid,
        last: Uid,
    ) -> Result<Self> {
        let range = (first.get() / BLOCK_UIDS, last.get() / BLOCK_UIDS);
        let pairs =
            tx.range(own_seen::blocks(mailbox, user, range), RangeOptions::SNAPSHOT).collect().await?;
        let mut blocks = BTreeMap::new();
        for (key, value) in &pairs {
            blocks.insert(OWN_SEEN_BLOCKS.parse(key)?.2, SeenBlock::decode(value)?);
        }
        Ok(Self { mailbox, user, blocks, changes: BTreeMap::new() })
    }

    /// Returns whether the user has seen the message, and the MODSEQ of the user's last change to it.
    pub(in crate::mailstore) fn of(&self, uid: Uid) -> (bool, u64) {
        let block = self.blocks.get(&(uid.get() / BLOCK_UIDS));
        block.map_or((false, 0), |block| block.of(uid.get()))
    }

    /// Changes the flag of a message.
    pub(in crate::mailstore) fn set(&mut self, uid: Uid, seen: bool) {
        self.changes.entry(uid.get() / BLOCK_UIDS).or_default().push((uid.get(), seen));
    }

    /// Writes the changes. Returns whether there were any.
    pub(in crate::mailstore) async fn save(self, tx: &mut Transaction, modseq: ModSeq) -> Result<bool> {
        let (Some(first), Some(last)) = (self.changes.keys().next(), self.changes.keys().next_back()) else {
            return Ok(false);
        };
        let row = OWN_SEEN_STATES.at(self.mailbox, self.user);
        let mut state = row.get_snapshot(tx).await?.unwrap_or_default();
        state.add(modseq.0, *first, *last);
        row.set(tx, &state);
        self.save_blocks(tx, modseq);
        Ok(true)
    }

    /// Writes the changes, but not the user's [`OwnSeenState`].
    pub(in crate::mailstore) fn save_blocks(mut self, tx: &mut Transaction, modseq: ModSeq) {
        for (number, changes) in self.changes {
            // The flags with MODSEQ 0 are the common ones, which the user has seen so far.
            if modseq.0 > 0 {
                seen_changed(
                    tx,
                    self.mailbox,
                    modseq,
                    self.user,
                    changes.iter().map(|(uid, _)| *uid).collect(),
                );
            }
            let block = self.blocks.entry(number).or_default();
            block.set(changes.into_iter().map(|(uid, seen)| (uid, seen, modseq.0)));
            OWN_SEEN_BLOCKS.at(self.mailbox, self.user, number).set(tx, block);
        }
    }
}
