//! Restores an account's pairs in the tables whose fate is [`Restore::Copied`].

use bytes::Bytes;
use sterna_storage_kv::table::{DatabaseKind, Restore, Tables};
use sterna_storage_kv::{PageOptions, Pager, Transaction};
use sterna_storage_types::{AccountId, Result};

use crate::migrate::InstallationDatabases;

/// What one transaction copies.
const COPIED_PAGE: PageOptions = PageOptions::new(1_000, 512 << 10);

/// Copies the pairs of the account `old` in `backup` to the account `new` in `here`. Keeps the pairs that `new` has
/// already, so it is safe to repeat.
pub(super) async fn copy_account(
    tables: &Tables,
    backup: &InstallationDatabases,
    old: AccountId,
    here: &InstallationDatabases,
    new: AccountId,
) -> Result<()> {
    for table in tables.to_vec() {
        let range = table.owned_range(old.0).filter(|_| table.fates.restore == Restore::Copied);
        let Some(range) = range else { continue };
        let (source, target) = match table.database {
            DatabaseKind::Mail | DatabaseKind::Each => (&backup.mail, &here.mail),
            DatabaseKind::Config => (&backup.config, &here.config),
            DatabaseKind::Node => continue,
        };
        let mut pager = Pager::new(range, COPIED_PAGE);
        while let Some(mut page) = pager.next(source).await? {
            page.retain(|(key, _)| table.has(key));
            let (keys, values): (Vec<Bytes>, Vec<Bytes>) = page
                .into_iter()
                .filter_map(|(key, value)| table.with_owner(&key, new.0).zip(Some(value)))
                .unzip();
            target.run_idempotent(async |tx| add_missing(tx, &keys, &values).await).await?;
        }
    }
    Ok(())
}

async fn add_missing(tx: &mut Transaction, keys: &[Bytes], values: &[Bytes]) -> Result<()> {
    let present = tx.get_many(keys, false).await?;
    for ((key, value), present) in keys.iter().zip(values).zip(present) {
        if present.is_none() {
            tx.set(key.clone(), value.clone());
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use sterna_storage_kv::table::presets;
    use sterna_storage_kv::{Database, MemoryEngine, RangeOptions, tables};

    use super::*;

    tables! {
        NOTES: u64 {
            key: [b"1", account: AccountId, number: u16],
            database: Config, stripe: Subspace, owner: Account,
            restore: Copied, deletion: Cleared,
            ..presets::INTERNAL
        }
        NOTE_TASKS: u64 {
            key: [b"1", account: AccountId],
            database: Config, stripe: Subspace, owner: Account,
            ..presets::TASK
        }
    }

    #[tokio::test]
    async fn only_missing_pairs_of_copied_tables_return() {
        let [old, other, new] = [1, 2, 3].map(AccountId);
        let database = || Database::new(MemoryEngine::new());
        let [backup, here] = [(); 2].map(|()| InstallationDatabases { mail: database(), config: database() });
        let mut tx = backup.config.begin();
        (0..1_500).for_each(|number| NOTES.at(old, number).set(&mut tx, &1));
        NOTES.at(other, 2_000).set(&mut tx, &1);
        NOTE_TASKS.at(old).set(&mut tx, &1);
        tx.commit().await.expect("commits");
        let mut tx = here.config.begin();
        NOTES.at(new, 7).set(&mut tx, &2);
        tx.commit().await.expect("commits");

        copy_account(&TABLES, &backup, old, &here, new).await.expect("copied");
        let pairs =
            here.config.begin().range(NOTES.all(), RangeOptions::SNAPSHOT).collect().await.expect("reads");
        let expected: Vec<_> =
            (0..1_500_u16).map(|number| ((new, number), 1 + u64::from(number == 7))).collect();
        assert_eq!(NOTES.entries(&pairs).expect("all are notes"), expected);
    }
}
