//! Binds each declared device to the first account that has the address in its declaration. The device then follows
//! a rename, ends with the account, and is paused when the account is secured.

use std::sync::Arc;

use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::Row;
use sterna_storage_types::{Address, Result, boxed};

use crate::model::Account;
use crate::records::DeviceRecord;
use crate::revision;
use crate::store::Directory;
use crate::tables::DEVICE_ACCOUNTS;

fn row(network: &str, declared: &Address) -> Row<DeviceRecord> {
    DEVICE_ACCOUNTS.at(&revision::of_octets(format!("{network} {}", declared.lookup_key()).as_bytes()))
}

#[boxed]
impl Directory {
    /// Returns the account of a device, and whether the device is paused. Binds a device that has never had an account.
    pub async fn device(&self, network: &str, declared: &Address) -> Result<Option<(Arc<Account>, bool)>> {
        let record = match self.uncached_source().value(&row(network, declared).key()).await? {
            Some(value) => DeviceRecord::decode(&value)?,
            None => {
                let Some(account) = self.account_by_address(declared).await? else { return Ok(None) };
                let bind = self.shared.database.run_idempotent(async |tx| {
                    let first = DeviceRecord { account: account.id, stolen: account.review.stolen };
                    let record = row(network, declared).get(tx).await?.unwrap_or(first);
                    row(network, declared).set(tx, &record);
                    Ok(record)
                });
                bind.await?
            }
        };
        let account = self.account(record.account).await?;
        let is_paused = account.as_ref().is_some_and(|account| account.review.stolen > record.stolen);
        Ok(account.map(|account| (account, is_paused)))
    }

    /// Lets a device send as this account.
    pub async fn confirm_device(&self, network: &str, declared: &Address, account: &Account) -> Result<()> {
        let confirm = self.shared.database.run_idempotent(async |tx| {
            let record = DeviceRecord { account: account.id, stolen: account.review.stolen };
            row(network, declared).set(tx, &record);
            Ok(())
        });
        confirm.await
    }
}
