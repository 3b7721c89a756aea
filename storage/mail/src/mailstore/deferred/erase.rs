//! Purges deleted accounts and domains. The tables declare what is cleared.

use sterna_storage_bodies::Owner;
use sterna_storage_kv::table::{DatabaseKind, Deletion, OwnerKind, Schema, Tables};
use sterna_storage_kv::{KeyRange, Transaction};
use sterna_storage_types::{AccountId, DomainId, Result, boxed};

use super::purge::{step, unless_damaged};
use crate::mailstore::records::deferred_task::DeferredTask;
use crate::mailstore::records::mailbox::MAIL_ACCOUNTS;
use crate::mailstore::records::message::{
    EXPUNGED_MESSAGES, ExpungedMessage, MESSAGES, StoredMessage, uid_of,
};
use crate::mailstore::search_index::records::INDEX_PARTS;
use crate::mailstore::search_index::write::DEFERRED_STEP_MESSAGES;
use crate::mailstore::{MailStore, TABLES};
use crate::{account_objects, queue, submissions};

/// The tables that a purge reads. The index of accounts follows the mail store, and clears its own.
static PURGED_TABLES: Tables = Tables::Joined(&[
    &TABLES,
    &account_objects::TABLES,
    &submissions::TABLES,
    &queue::TABLES,
    &sterna_storage_auxiliary::TABLES,
    &sterna_storage_bodies::TABLES,
]);

/// Returns the owner's keys in the mail database whose fate is [`Deletion::Cleared`]. If all tables with one prefix
/// have that fate, they get one range, which also has the keys that a later release has added there.
fn cleared_ranges(kind: OwnerKind, owner: u64) -> Vec<KeyRange> {
    let mut tables = PURGED_TABLES.to_vec();
    tables.retain(|table| table.database == DatabaseKind::Mail);
    let is_cleared = |table: &Schema| table.owner == kind && table.fates.deletion == Deletion::Cleared;
    let mut ranges = Vec::new();
    for table in tables.iter().filter(|table| is_cleared(table)) {
        let range = match tables.iter().all(|other| other.prefix != table.prefix || is_cleared(other)) {
            true => Some(KeyRange::prefix(&[table.prefix, &owner.to_be_bytes()].concat())),
            false => table.owned_range(owner),
        };
        if let Some(range) = range.filter(|range| !ranges.contains(range)) {
            ranges.push(range);
        }
    }
    ranges
}

#[boxed]
impl MailStore {
    /// Clears a deleted domain's keys in the mail database. Its accounts must be deleted or moved. Safe to repeat.
    pub async fn purge_domain(&self, domain: DomainId) -> Result<()> {
        for range in cleared_ranges(OwnerKind::Domain, domain.0) {
            self.inner.db.clear_range_in_batches(range).await?;
        }
        Ok(())
    }

    /// Deletes all data of a deleted account, starting with the records that refer to bodies or to other accounts.
    pub(super) async fn purge_account(&self, work: DeferredTask, account: AccountId) -> Result<bool> {
        self.remove_index(INDEX_PARTS.prefix().starting(account)).await?;
        self.erase_grants(account).await?;
        for is_expunged in [false, true] {
            while !self.erase_batch(account, is_expunged).await? {}
        }
        // The account's record says that it is deleted, and goes together with the task.
        let last = MAIL_ACCOUNTS.prefix().sharing(account);
        for range in cleared_ranges(OwnerKind::Account, account.0) {
            if !range.overlaps(&last) {
                self.inner.db.clear_range_in_batches(range).await?;
            }
        }
        let end = async |tx: &mut Transaction| {
            tx.clear_range(last.clone());
            tx.clear(work.key());
            Ok(())
        };
        self.inner.db.run(end).await?;
        Ok(true)
    }

    /// Deletes some messages with their references to bodies. Returns true once none is left.
    async fn erase_batch(&self, account: AccountId, is_expunged: bool) -> Result<bool> {
        let range = match is_expunged {
            true => EXPUNGED_MESSAGES.prefix().starting(account),
            false => MESSAGES.prefix().starting(account),
        };
        let erase = async |tx: &mut Transaction| {
            let held = tx.range(range.clone(), step(DEFERRED_STEP_MESSAGES)).collect().await?;
            for (key, value) in &held {
                let uid = uid_of(key)?;
                let (message, owner) = if is_expunged {
                    let message = ExpungedMessage::decode(value).map(|expunged| expunged.message);
                    (message, Owner::Expunged { mailbox: EXPUNGED_MESSAGES.parse(key)?.0, uid })
                } else {
                    (StoredMessage::decode(value), Owner::Message { mailbox: MESSAGES.parse(key)?.0, uid })
                };
                if let Some(message) = unless_damaged(key, message)? {
                    self.inner.bodies.drop_reference(tx, message.body, owner);
                }
                tx.clear(key.clone());
            }
            Ok(held.len() < DEFERRED_STEP_MESSAGES)
        };
        self.inner.db.run(erase).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn purges_clear_exactly_the_declared_tables() {
        for table in [crate::TABLES.to_vec(), PURGED_TABLES.to_vec()].concat() {
            let Some(own) = table.owned_range(7).filter(|_| table.database == DatabaseKind::Mail) else {
                continue;
            };
            let ranges = [OwnerKind::Account, OwnerKind::Domain].map(|kind| cleared_ranges(kind, 7)).concat();
            let is_cleared = ranges.iter().any(|range| range.overlaps(&own));
            assert_eq!(is_cleared, table.fates.deletion == Deletion::Cleared, "{}", table.name);
            assert!(!ranges.iter().any(|range| range.overlaps(&table.owned_range(8).expect("as for 7"))));
        }
    }
}
