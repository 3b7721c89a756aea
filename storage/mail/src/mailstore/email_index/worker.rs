//! Keeps the indexes of the accounts in this node's shards close to their mailboxes, and builds the indexes of
//! accounts that earlier releases have created.

use std::time::{Duration, Instant};

use bytes::Bytes;
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::shards::{Conversion, Duty, FailureLog, Outcome, Shards, Worker};
use sterna_storage_kv::{DataFormat, KeyRange, KeyReader, RangeOptions, Transaction};
use sterna_storage_types::{AccountId, Error, Result};

use super::survey::{Survey, exists};
use crate::mailstore::email_records::keys::{self, IndexId};
use crate::mailstore::email_records::schedule::{schedule, unschedule};
use crate::mailstore::{MailStore, keys as mail_keys};

/// Time after which the worker turns to the next account.
const TIME_SLICE: Duration = Duration::from_secs(2);
/// Maximum keys that the worker reads at once.
const LISTED_KEYS: RangeOptions = RangeOptions { limit: Some(512), ..RangeOptions::SNAPSHOT };

impl MailStore {
    /// Returns the worker, unless this store keeps no index.
    pub(in crate::mailstore) fn email_index_worker(&self) -> Option<Worker> {
        let config = &self.inner.config;
        let worker = Worker::calling("email_index", config.task_interval, self.clone(), |store, shards| {
            Box::pin(store.index_due_accounts(shards))
        })
        .on_duty(Duty::MailboxTasks)
        .in_background()
        .waiting_first()
        .on_failure(FailureLog::Warn(
            "cannot list the accounts whose Emails are due for indexing, will retry",
        ));
        config.describe_email.is_some().then_some(worker)
    }

    /// Returns the conversion that lists the accounts of earlier releases as due.
    pub fn email_index_conversion(&self) -> Conversion {
        let database = self.inner.db.clone();
        Conversion::new("first_email_index", DataFormat::EMAIL_INDEX, database, self.clone(), |store, _| {
            Box::pin(store.schedule_earlier_accounts())
        })
    }

    /// Works on each account that is due for one time slice.
    pub(in crate::mailstore) async fn index_due_accounts(&self, shards: &Shards) -> Result<Outcome> {
        let mut range = keys::all_due();
        let mut has_more = false;
        let mut has_failed = false;
        loop {
            let due = self.inner.db.begin().range(range.clone(), LISTED_KEYS).collect().await?;
            let Some((last, _)) = due.last() else { break };
            range.begin = KeyRange::key(last).end;
            for (key, _) in &due {
                let account = AccountId(keys::number_at_end(key)?);
                if shards.owned().has_account(account) {
                    match self.index_account(account).await {
                        Ok(is_current) => has_more |= !is_current,
                        Err(error) => {
                            has_failed = true;
                            tracing::warn!(%error, %account, "cannot index Emails, will retry");
                        }
                    }
                }
            }
        }
        Ok(if has_more { Outcome::MORE } else { Outcome::caught_up_if(!has_failed) })
    }

    /// Returns whether the time slice was long enough.
    async fn index_account(&self, account: AccountId) -> Result<bool> {
        let deadline = Instant::now() + TIME_SLICE;
        let indexes = indexes_of(&mut self.inner.db.begin(), account).await?;
        for index_id in indexes {
            match self.catch_up(index_id, deadline).await {
                Ok(false) => return Ok(false),
                Ok(true) | Err(Error::NotFound(_)) => {}
                Err(error) => return Err(error),
            }
        }
        let finish = async |tx: &mut Transaction| {
            // This read conflicts with a commit that lists the account again.
            tx.get(&keys::due(account)).await?;
            for index_id in indexes_of(tx, account).await? {
                match Survey::read(tx, index_id).await {
                    Ok(survey) if !survey.is_current() => return Ok(true),
                    Ok(_) | Err(Error::NotFound(_)) => {}
                    Err(error) => return Err(error),
                }
            }
            unschedule(tx, account);
            Ok(true)
        };
        self.inner.db.run_idempotent(finish).await
    }

    /// Lists a batch of accounts as due. The cursor has a key of its own, which earlier releases use too.
    async fn schedule_earlier_accounts(&self) -> Result<Option<Bytes>> {
        let accounts = KeyRange::prefix(&[subspace::ACCOUNT]);
        let step = async |tx: &mut Transaction| {
            let next = tx.get(&keys::scheduled()).await?.unwrap_or_else(|| accounts.begin.clone());
            if next >= accounts.end {
                return Ok(true);
            }
            let pairs = tx.range(KeyRange::new(next, accounts.end.clone()), LISTED_KEYS).collect().await?;
            for (key, _) in pairs.iter().filter(|(key, _)| mail_keys::is_account(key)) {
                schedule(tx, AccountId(KeyReader::new(key, subspace::ACCOUNT)?.u64()?));
            }
            let next: Bytes = pairs.last().map_or(accounts.end.clone(), |(key, _)| KeyRange::key(key).end);
            tx.set(keys::scheduled(), next);
            Ok(false)
        };
        let is_done = self.inner.db.run_idempotent(step).await?;
        Ok((!is_done).then(Bytes::new))
    }
}

/// Returns the indexes that the worker keeps current.
async fn indexes_of(tx: &mut Transaction, account: AccountId) -> Result<Vec<IndexId>> {
    let shared = IndexId::shared(account);
    let mut indexes = vec![IndexId::owners(account)];
    indexes.extend(exists(tx, shared).await?.then_some(shared));
    Ok(indexes)
}
