//! Further passwords of an account, one for each program. They are random and long, so that a plain hash protects them.

use serde::{Deserialize, Serialize};

use super::account::check_exists;
use super::change_log::{self, CacheKey};
use super::keys;
use super::model::ScramKeys;
use super::records::AccountRecord;
use super::store::{Directory, encode_bounded};
use crate::kv::RangeOptions;
use crate::kv::record::Record;
use crate::types::{AccountId, Timestamp};
use crate::{Error, Result, limits};

/// A password of one program.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AppPassword {
    /// Hash of the password.
    pub id: [u8; 16],
    /// Name that its owner has chosen, such as that of a phone.
    pub name: String,
    /// When it was created, by the wall clock.
    pub created: Timestamp,
    /// When it was last used, to the hour; `None`: never.
    pub last_used: Option<Timestamp>,
    /// Keys that verify it by SCRAM; none if it is older than these and was not used since.
    pub scram: Option<ScramKeys>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct AppPasswordRecord {
    id: [u8; 16],
    name: String,
    created: Timestamp,
    last_used: Option<Timestamp>,
    #[serde(default)]
    scram: Option<ScramKeys>,
}

impl Record for AppPasswordRecord {
    const VERSION: u8 = 1;
}

impl From<&AppPassword> for AppPasswordRecord {
    fn from(password: &AppPassword) -> Self {
        let AppPassword { id, name, created, last_used, scram } = password.clone();
        Self { id, name, created, last_used, scram }
    }
}

impl From<AppPasswordRecord> for AppPassword {
    fn from(record: AppPasswordRecord) -> Self {
        let AppPasswordRecord { id, name, created, last_used, scram } = record;
        Self { id, name, created, last_used, scram }
    }
}

/// Fails unless the name of an app password or token can be shown.
pub(super) fn check_name(name: &str, owner: &str) -> Result<()> {
    if name.is_empty() || name.len() > limits::ACCOUNT_NAME_OCTETS || name.chars().any(char::is_control) {
        return Err(Error::Invalid(format!("{owner} needs a name without control characters").into()));
    }
    Ok(())
}

impl Directory {
    /// Stores a new password. `Invalid` (name), `TooLarge` if there are too many.
    pub async fn put_app_password(&self, account: AccountId, password: &AppPassword) -> Result<()> {
        check_name(&password.name, "an app password")?;
        let value = encode_bounded(&AppPasswordRecord::from(password))?;
        let key = keys::app_password(account, password.id);
        let write = self.shared.database.run_idempotent(async |tx| {
            check_exists(tx, account).await?;
            let stored = tx.range(keys::app_passwords(account), RangeOptions::default()).collect().await?;
            if stored.len() >= limits::APP_PASSWORDS && stored.iter().all(|(stored, _)| *stored != key) {
                let text = format!("{} app passwords, at most {}", stored.len(), limits::APP_PASSWORDS);
                return Err(Error::TooLarge(text.into()));
            }
            tx.set(key.clone(), value.clone());
            Ok(())
        });
        write.await
    }

    /// Lists the account's app passwords, oldest first. While the directory database is unavailable, they are read in
    /// the local replica.
    pub async fn app_passwords(&self, account: AccountId) -> Result<Vec<AppPassword>> {
        let range = keys::app_passwords(account);
        let stored = self.uncached_source().values(range, limits::APP_PASSWORDS).await?;
        let read = |value: &bytes::Bytes| AppPasswordRecord::decode(value).map(AppPassword::from);
        let mut passwords: Vec<AppPassword> = stored.iter().map(read).collect::<Result<_>>()?;
        passwords.sort_by_key(|password| password.created);
        Ok(passwords)
    }

    /// Returns the app password with that hash. While the directory database is unavailable, it is read in the local
    /// replica.
    pub async fn app_password(&self, account: AccountId, id: [u8; 16]) -> Result<Option<AppPassword>> {
        let value = self.uncached_source().value(&keys::app_password(account, id)).await?;
        value.map(|value| AppPasswordRecord::decode(&value).map(Into::into)).transpose()
    }

    /// Returns whether all app passwords can be verified by SCRAM.
    pub(super) async fn all_app_passwords_have_scram_keys(&self) -> Result<bool> {
        let mut after = None;
        loop {
            let mut tx = self.shared.database.begin();
            let options =
                RangeOptions { limit: Some(limits::DIRECTORY_PAGE_ITEMS), ..RangeOptions::SNAPSHOT };
            let page = tx.range(keys::all_app_passwords(after), options).collect().await?;
            for (_, value) in &page {
                if AppPasswordRecord::decode(value)?.scram.is_none() {
                    return Ok(false);
                }
            }
            match page.last() {
                Some((key, _)) => after = Some(key.clone()),
                None => return Ok(true),
            }
        }
    }

    /// Records that an app password was used, and its keys for SCRAM if it has none yet. Does nothing if it was deleted
    /// meanwhile.
    pub async fn app_password_used(
        &self,
        account: AccountId,
        id: [u8; 16],
        at: Timestamp,
        scram: Option<ScramKeys>,
    ) -> Result<()> {
        let key = keys::app_password(account, id);
        let write = self.shared.database.run_idempotent(async |tx| {
            let Some(value) = tx.get(&key).await? else { return Ok(()) };
            let mut record = AppPasswordRecord { last_used: Some(at), ..AppPasswordRecord::decode(&value)? };
            record.scram = record.scram.or_else(|| scram.clone());
            tx.set(key.clone(), record.encode());
            Ok(())
        });
        write.await
    }

    /// Deletes an app password. All open sessions of the account end, and programs with other passwords log in again.
    /// `NotFound`.
    pub async fn delete_app_password(&self, account: AccountId, id: [u8; 16]) -> Result<()> {
        self.change(async |tx| {
            let key = keys::app_password(account, id);
            let value = tx.get(&keys::account(account)).await?;
            let (Some(value), Some(_)) = (value, tx.get(&key).await?) else {
                return Err(Error::NotFound("this app password".into()));
            };
            let mut record = AccountRecord::decode(&value)?;
            record.end_sessions();
            tx.clear(key);
            tx.set(keys::account(account), record.encode());
            change_log::append(tx, vec![CacheKey::Account(account)]).await
        })
        .await
    }
}
