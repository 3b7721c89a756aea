//! The list of a domain's withheld messages. A record names no person: the copies tell who has written the
//! message and who should get it.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{DataFormat, KeyRange, RangeOptions, Transaction};
use sterna_storage_types::{DomainId, QueueId, Result, Timestamp, boxed};

use super::keys;
use crate::mailstore::MailStore;
use crate::mailstore::records::message::WithheldMark;

/// Number of expired records that one transaction deletes.
const WITHHELD_EXPIRY_BATCH: usize = 100;

/// Number of records that one transaction reads for a list of all domains.
const WITHHELD_SCAN_BATCH: usize = 500;

/// Why a message is withheld. The numbers are stored in keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WithheldKind {
    /// An administrator has recalled it.
    Recalled = 1,
    /// It is in quarantine.
    Quarantined = 2,
}

impl WithheldKind {
    pub(in crate::mailstore) fn of(mark: WithheldMark) -> Self {
        match mark {
            WithheldMark::Recalled | WithheldMark::RecalledAfterDeletion => Self::Recalled,
            WithheldMark::Quarantined => Self::Quarantined,
        }
    }
}

/// A message that is withheld in one domain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WithheldMessage {
    /// When it was withheld, by the store clock.
    pub since: Timestamp,
    /// When it can no longer be released, by the store clock.
    pub expires: Timestamp,
    /// The administrator's note, or the reason code of the checks.
    pub reason: String,
}

impl Record for WithheldMessage {
    const VERSION: u8 = 1;
}

/// A withheld message with its place in the lists.
pub(in crate::mailstore) struct ListedMessage {
    pub(in crate::mailstore) domain: DomainId,
    pub(in crate::mailstore) id: QueueId,
    pub(in crate::mailstore) record: WithheldMessage,
}

impl WithheldMessage {
    pub(in crate::mailstore) fn new(now: Timestamp, retention: Duration, reason: &str) -> Self {
        Self { since: now, expires: now.plus(retention), reason: reason.to_owned() }
    }

    pub(in crate::mailstore) fn write(
        &self,
        tx: &mut Transaction,
        domain: DomainId,
        kind: WithheldKind,
        id: QueueId,
    ) {
        let key = keys::message(domain, kind as u8, id);
        tx.set(keys::expiry(self.expires.day(), &key), bytes::Bytes::new());
        tx.set(key, self.encode());
    }

    /// Reads a record, unless it has expired. The commit conflicts with a change of the record.
    pub(in crate::mailstore) async fn read(
        tx: &mut Transaction,
        domain: DomainId,
        kind: WithheldKind,
        id: QueueId,
    ) -> Result<Option<Self>> {
        let Some(value) = tx.get(&keys::message(domain, kind as u8, id)).await? else { return Ok(None) };
        let now = tx.now().await?;
        Ok(Some(Self::decode(&value)?).filter(|record| record.expires > now))
    }
}

#[boxed]
impl MailStore {
    /// Returns whether all nodes run a release that keeps withheld mail under a legal hold.
    pub fn can_withhold(&self) -> bool {
        self.inner.db.formats().includes(DataFormat::WITHHELD_MAIL)
    }

    /// Returns the record of a message, if it is withheld in the domain.
    pub async fn withheld_message(
        &self,
        domain: DomainId,
        kind: WithheldKind,
        id: QueueId,
    ) -> Result<Option<WithheldMessage>> {
        WithheldMessage::read(&mut self.inner.db.begin(), domain, kind, id).await
    }

    /// Lists the withheld messages of a domain that arrived before `before`, the newest first. Examines at most
    /// `limit` records. Also returns the value of `before` for the next page.
    pub async fn withheld_messages(
        &self,
        domain: DomainId,
        kind: WithheldKind,
        before: Option<QueueId>,
        limit: usize,
    ) -> Result<(Vec<(QueueId, WithheldMessage)>, Option<QueueId>)> {
        let mut range = keys::messages(domain, kind as u8);
        if let Some(before) = before {
            range.end = keys::message(domain, kind as u8, before);
        }
        let mut tx = self.inner.db.begin();
        let options = RangeOptions { limit: Some(limit), reverse: true, snapshot: true };
        let pairs = tx.range(range, options).collect().await?;
        let now = tx.now().await?;
        let mut found = Vec::with_capacity(pairs.len());
        for (key, value) in &pairs {
            found.push((keys::read_message(key)?, WithheldMessage::decode(value)?));
        }
        let next = found.last().filter(|_| found.len() == limit).map(|(id, _)| *id);
        found.retain(|(_, record)| record.expires > now);
        Ok((found, next))
    }

    /// Lists the messages of all domains that are withheld at `now`.
    pub(in crate::mailstore) async fn all_withheld(
        &self,
        kind: WithheldKind,
        now: Timestamp,
    ) -> Result<Vec<ListedMessage>> {
        let options = RangeOptions { limit: Some(WITHHELD_SCAN_BATCH), ..RangeOptions::SNAPSHOT };
        let mut found = Vec::new();
        let mut left = keys::all_messages();
        loop {
            let pairs = self.inner.db.begin().range(left.clone(), options).collect().await?;
            let Some((last, _)) = pairs.last() else { return Ok(found) };
            left.begin = KeyRange::key(last).end;
            for (key, value) in &pairs {
                let (domain, stored_kind) = keys::read_list(key)?;
                let record = WithheldMessage::decode(value)?;
                if stored_kind == kind as u8 && record.expires > now {
                    found.push(ListedMessage { domain, id: keys::read_message(key)?, record });
                }
            }
        }
    }

    /// Returns whether a message has a record, even an expired one.
    pub(in crate::mailstore) async fn is_listed(
        &self,
        domain: DomainId,
        kind: WithheldKind,
        id: QueueId,
    ) -> Result<bool> {
        Ok(self.inner.db.begin().get_snapshot(&keys::message(domain, kind as u8, id)).await?.is_some())
    }

    /// Removes a message from the list. Copies that are still withheld stay hidden until they are purged.
    pub async fn unlist_withheld(&self, domain: DomainId, kind: WithheldKind, id: QueueId) -> Result<()> {
        let clear = async |tx: &mut Transaction| {
            tx.clear(keys::message(domain, kind as u8, id));
            Ok(())
        };
        self.inner.db.run_idempotent(clear).await
    }

    /// Deletes the records that have expired before the day of `now`.
    pub(in crate::mailstore) async fn delete_expired_withheld(&self, now: Timestamp) -> Result<()> {
        loop {
            let delete = async |tx: &mut Transaction| {
                let options = RangeOptions { limit: Some(WITHHELD_EXPIRY_BATCH), ..RangeOptions::SNAPSHOT };
                let due = tx.range(keys::expired_before(now.day()), options).collect().await?;
                let messages: Vec<_> = due.iter().map(|(key, _)| keys::expiring_message(key)).collect();
                let values = tx.get_many(&messages, false).await?;
                for (((key, _), message), value) in due.iter().zip(messages).zip(values) {
                    tx.clear(key.clone());
                    // A message that was withheld again has a later expiry key.
                    let record = value.and_then(|value| WithheldMessage::decode(&value).ok());
                    if record.is_none_or(|record| record.expires <= now) {
                        tx.clear(message);
                    }
                }
                Ok(due.len())
            };
            if self.inner.db.run_idempotent(delete).await? < WITHHELD_EXPIRY_BATCH {
                return Ok(());
            }
        }
    }
}
