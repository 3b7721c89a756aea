//! Compares the lists and counters of the index with its entries; see [`sterna_storage_kv::consistency`]. The entries
//! themselves are refreshed after each data loss.

use std::collections::BTreeMap;

use bytes::Bytes;
use sterna_storage_kv::consistency::{Entries, Inspection, SourceOf};
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Address, Result};

use super::build::INDEX_BUILD;
use super::entry::{INDEXED_ACCOUNTS, IndexedAccount};
use super::keys::{ACCOUNT_COUNTS, ACCOUNT_LISTS, read_account};

pub(crate) async fn inspect(mail: &mut Inspection<'_>) -> Result<()> {
    let lists: Entries<'_> = &|_, value| {
        Ok(IndexedAccount::decode(value)?.keys().into_iter().map(|key| (key, Bytes::new())).collect())
    };
    let entry: SourceOf<'_> = &|key, _| Ok(INDEXED_ACCOUNTS.key(read_account(key)?));
    mail.fill(INDEXED_ACCOUNTS.scan(), lists).await?;
    mail.prune(ACCOUNT_LISTS.scan(), entry, lists).await?;
    let mut counts = BTreeMap::<Bytes, u64>::new();
    let mut entries = INDEXED_ACCOUNTS.rows();
    while let Some((_, _, entry)) = entries.next(mail).await? {
        for (counter, share) in entry.shares() {
            let count = counts.entry(counter).or_default();
            *count = count.wrapping_add_signed(share);
        }
    }
    mail.mirror_counts(ACCOUNT_COUNTS.scan(), counts).await?;
    // Entries may be lost, so the index is incomplete until the next build has ended.
    mail.write(INDEX_BUILD.key(), None);
    Ok(())
}

/// Returns the address that an account had when it was last indexed.
pub(crate) async fn last_address(mail: &mut Inspection<'_>, account: AccountId) -> Result<Option<Address>> {
    Ok(mail.get(INDEXED_ACCOUNTS.at(account)).await?.and_then(|entry| entry.address.parse().ok()))
}
