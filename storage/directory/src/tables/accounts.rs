//! The tables of accounts: open ones, closed ones, and what is remembered of deleted ones.

use bytes::Bytes;
use sterna_storage_kv::mark::Token;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::facts::existence;
use sterna_storage_kv::table::{Row, Sealed, Text, presets};
use sterna_storage_kv::{KeyRange, tables};
use sterna_storage_types::{AccountId, Address, DomainId, Result, Timestamp, boxed};

use super::facts;
use super::spelling::{canonical_address, folded};
use crate::records::{AccountRecord, DeletedAccountRecord, FormerPlace, LastAccess, PurgedAccount};

tables! {
    /// An account. Its export has no password.
    pub(crate) ACCOUNTS: AccountRecord {
        key: [b"dA", account: AccountId],
        database: Config, stripe: Subspace, owner: Account,
        backup: Copied, migration: Copied, restore: By("Directory::recreate_account"), merge: Applied(facts::account),
        deletion: Cleared, undelete: By("Directory::reopen"), rename: By("readdress"), export: Directory,
        rotation: Resealed(reseal_scram_keys),
    }
    /// The accounts of each domain. Ids ascend, so the oldest account comes first.
    pub(crate) DOMAIN_ACCOUNTS: () {
        key: [b"dm", domain: DomainId, account: AccountId],
        database: Config, stripe: Subspace, owner: Account,
        ..presets::follows("ACCOUNTS")
    }
    /// The accounts under a legal hold, which cannot be deleted. The hold itself is in the mail store.
    pub(crate) HELD_ACCOUNTS: () {
        key: [b"dH", account: AccountId],
        database: Config, stripe: Subspace, owner: Account,
        restore: Dropped("a hold that has ended must not return"), merge: By("Directory::mark_held"), deletion: Cleared,
        ..presets::INTERNAL
    }
    /// An address that an account had before a rename; see [`former_address`]. The value is not empty while groups may
    /// still have that address.
    pub(crate) FORMER_ADDRESSES: Bytes {
        key: [b"dR", account: AccountId, address: Text],
        database: Config, stripe: Subspace, owner: Account,
        restore: Dropped("the old address returns as an ordinary alias"), merge: Dropped("a merge renames no account"),
        deletion: Cleared, undelete: Cleared("the old address stays as an ordinary alias"), rename: By("move_address"),
        ..presets::INTERNAL
    }
    /// The accounts that a restore has created, until their scripts and aliases are restored too. The value is the id
    /// of the deleted account whose place it takes, or empty if this installation does not know that one.
    pub(crate) UNFINISHED_RESTORES: Bytes {
        key: [b"dB", account: AccountId],
        database: Config, stripe: Subspace, owner: Account,
        deletion: Cleared,
        ..presets::TASK
    }
    /// The accounts whose latest deletion, undelete, or change of domain or password the mail store may not know yet.
    pub(crate) UNSETTLED_ACCOUNTS: Token<16> {
        key: [b"dW", account: AccountId],
        database: Config, stripe: Subspace, owner: Account,
        ..presets::TASK
    }
    /// The accounts whose owners may have to be told of a pause or of a new forward.
    pub(crate) UNTOLD_ACCOUNTS: Token {
        key: [b"dKn", account: AccountId],
        database: Config, stripe: Subspace, owner: Account,
        ..presets::TASK
    }
    /// The accounts whose latest change the index of accounts may not know yet.
    pub(crate) CHANGED_ACCOUNTS: Token {
        key: [b"dJ", account: AccountId],
        database: Config, stripe: Subspace, owner: Account,
        ..presets::TASK
    }
    /// A deleted account that can be undeleted until `due`, by its case-folded local part.
    pub(crate) RESTORABLE_ACCOUNTS: AccountRecord {
        key: [b"dX", domain: DomainId, local_part: Text, due: Timestamp, account: AccountId],
        database: Config, stripe: Subspace, owner: Account,
        backup: Copied, migration: Copied, restore: Dropped("a restore finds only the accounts that are open in the backup"),
        merge: Applied(existence), deletion: By("Directory::purge"), undelete: By("Directory::reopen"), rename: Kept,
        export: Dropped("the account is deleted"), rotation: Resealed(reseal_scram_keys),
    }
    /// The keys of [`RESTORABLE_ACCOUNTS`] by due time.
    pub(crate) RESTORABLE_ACCOUNTS_BY_TIME: Bytes {
        key: [b"dZ", due: Timestamp, account: AccountId],
        database: Config, stripe: Subspace, owner: Account,
        ..presets::follows("RESTORABLE_ACCOUNTS")
    }
    /// What a deleted account was to a group or a personal alias, by the canonical form of that address.
    pub(crate) FORMER_PLACES: FormerPlace {
        key: [b"dQ", account: AccountId, address: Text],
        database: Config, stripe: Subspace, owner: Account,
        restore: Dropped("only a deleted account has them"), merge: By("Deleted::restrict_places"), deletion: Cleared,
        undelete: By("Directory::restore_places"),
        ..presets::INTERNAL
    }
    /// An account that is deleted for good, until the mail store has begun to remove its mail.
    pub(crate) DELETED_ACCOUNTS: DeletedAccountRecord {
        key: [b"dx", account: AccountId],
        database: Config, stripe: Subspace, owner: Account,
        deletion: By("Directory::forget_deleted_account"),
        ..presets::TASK
    }
    /// What an account, or the latest one that was restored from it, could do when it was deleted. `created` is in
    /// milliseconds.
    pub(crate) LAST_ACCESSES: LastAccess {
        key: [b"d8\0", account: AccountId, created: u64],
        database: Config, stripe: Subspace, owner: Account,
        restore: By("Directory::recreate_account"), merge: By("restrict_with_heirs"),
        deletion: Kept("it restricts a restore from any backup, and has only digests"),
        ..presets::INTERNAL
    }
    /// For an account that a restore has created: the key of the original in [`LAST_ACCESSES`].
    pub(crate) RESTORED_FROM: Bytes {
        key: [b"d8\x01", account: AccountId, created: u64],
        database: Config, stripe: Subspace, owner: Account,
        restore: By("Directory::recreate_account"), merge: Dropped("a merge creates no account"),
        deletion: Kept("it restricts a restore from any backup, and has only ids"),
        ..presets::INTERNAL
    }
    /// For a deleted account: the id of the account that a restore has created in its place.
    pub(crate) RESTORED_AS: u64 {
        key: [b"d8\x02", account: AccountId],
        database: Config, stripe: Subspace, owner: Account,
        restore: By("Directory::recreate_account"), merge: Dropped("a merge creates no account"),
        deletion: Kept("queued mail follows it, and it has only ids"),
        ..presets::INTERNAL
    }
    /// An account that was deleted for good.
    pub(crate) PURGED_ACCOUNTS: PurgedAccount {
        key: [b"d8\x03", account: AccountId],
        database: Config, stripe: Subspace, owner: Account,
        restore: Dropped("only a deleted account has it"), merge: Dropped("the purges of a merge write their own"),
        deletion: Kept("it proves the erasure, and has nothing of the mail"),
        ..presets::INTERNAL
    }
}

/// Returns whether this is the key of an account's record.
pub fn is_account_key(key: &[u8]) -> bool {
    ACCOUNTS.has(key)
}

/// Returns the row for the address `old` of an account that has the address `new` now.
pub(crate) fn former_address(account: AccountId, old: &Address, new: &Address) -> Row<Bytes> {
    let name = if old.domain() == new.domain() { folded(old.local_part()) } else { canonical_address(old) };
    FORMER_ADDRESSES.at(account, &name)
}

/// Returns the row of a restorable account.
pub(crate) fn restorable_account(
    domain: DomainId,
    address: &Address,
    due: Timestamp,
    id: AccountId,
) -> Row<AccountRecord> {
    RESTORABLE_ACCOUNTS.at(domain, &folded(address.local_part()), due, id)
}

/// Returns the keys of the restorable accounts that had this address, in the order of their deletion.
pub(crate) fn restorable_at(domain: DomainId, address: &Address) -> KeyRange {
    RESTORABLE_ACCOUNTS.of(domain).and(&folded(address.local_part())).range()
}

#[boxed]
async fn reseal_scram_keys(sealed: Sealed<'_>) -> Result<Option<Bytes>> {
    let mut record = AccountRecord::decode(sealed.value)?;
    let mut is_changed = false;
    for scram in &mut record.scram {
        is_changed |= scram.reseal(sealed.cluster_key, &record.address);
    }
    Ok(is_changed.then(|| record.encode()))
}
