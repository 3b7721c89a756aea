//! Creates, changes, lists and deletes webhooks.

use std::time::Duration;

use bytes::Bytes;
use sterna_storage_directory::Precondition;
use sterna_storage_kv::atomic::number;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{DataFormat, Database, RangeOptions, Transaction};
use sterna_storage_types::{ClusterKey, DomainId, Error, Result, Secret, Timestamp, boxed};

use super::keys::{self, Counter};
use super::records::{DeliveryState, Webhook, WebhookId};
use crate::trace::has_subscribers;

/// Maximum webhooks of one domain, and of the server itself. Each gets its own copy of an event.
const WEBHOOKS: usize = 10;
/// Webhooks that one transaction encrypts again.
const RESEAL_BATCH: usize = 100;
/// Longest wait for a first webhook, since a watch can be lost.
const WATCH_TIMEOUT: Duration = Duration::from_secs(60);
/// The due time of a paused webhook.
pub(super) const NEVER: u64 = i64::MAX.cast_unsigned();

/// The webhooks of all domains and of the server. Cheap to clone.
#[derive(Clone)]
pub struct WebhookStore {
    pub(super) database: Database,
    cluster_key: ClusterKey,
}

/// How the delivery to a webhook goes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WebhookStatus {
    /// Events that wait.
    pub backlog: u64,
    /// Events that were given up, because the backlog was full or they had waited too long.
    pub dropped: u64,
    /// When the next attempt follows a failure, by the store clock.
    pub retry: Option<Timestamp>,
    /// The results of the latest requests.
    pub state: DeliveryState,
}

fn context(id: WebhookId) -> Vec<u8> {
    [&b"webhook"[..], &id.0].concat()
}

pub(super) async fn webhook_in(tx: &mut Transaction, id: WebhookId) -> Result<Option<Webhook>> {
    tx.get(&keys::webhook(id)).await?.map(|value| Webhook::decode(&value)).transpose()
}

/// Makes the webhook's worker look at it at once.
fn set_due(tx: &mut Transaction, id: WebhookId) {
    tx.set(keys::due(id), 0u64.to_le_bytes().to_vec());
}

#[boxed]
impl WebhookStore {
    /// Creates the store in the database of the trace.
    pub fn new(database: Database, cluster_key: ClusterKey) -> Self {
        Self { database, cluster_key }
    }

    /// Stores a new webhook, and returns its secret. Fails with `TooLarge` if its domain has too many.
    pub async fn create(&self, webhook: &Webhook) -> Result<Secret<Vec<u8>>> {
        let secret = Secret::new(rand::random::<[u8; 32]>().to_vec());
        let id = webhook.id;
        let sealed_secret = self.cluster_key.seal(&context(id), secret.expose());
        let value = Webhook { sealed_secret, ..webhook.clone() }.encode();
        let create = self.database.run_idempotent(async |tx| {
            if !tx.may_write(DataFormat::WEBHOOKS) {
                return Err(Error::Invalid("webhooks need all nodes to run this release".into()));
            }
            let key = keys::webhook(id);
            let stored = tx.range(keys::webhooks_of(id.domain()), RangeOptions::default()).collect().await?;
            if stored.iter().filter(|(other, _)| *other != key).count() >= WEBHOOKS {
                return Err(Error::TooLarge(format!("at most {WEBHOOKS} webhooks: delete one first").into()));
            }
            tx.set(key, value.clone());
            tx.add(keys::CREATED, 1);
            Ok(())
        });
        create.await.map(|()| secret)
    }

    /// Decrypts the key of a webhook's signatures.
    pub fn secret(&self, webhook: &Webhook) -> Result<Secret<Vec<u8>>> {
        let secret = self.cluster_key.open(&context(webhook.id), &webhook.sealed_secret);
        secret.ok_or_else(|| Error::Corrupt("secret of a webhook".into()))
    }

    /// Returns a webhook, if it exists.
    pub async fn webhook(&self, id: WebhookId) -> Result<Option<Webhook>> {
        webhook_in(&mut self.database.begin(), id).await
    }

    /// Returns the webhooks of one domain, or those of the whole server.
    pub async fn of_domain(&self, domain: Option<DomainId>) -> Result<Vec<Webhook>> {
        let pairs =
            self.database.begin().range(keys::webhooks_of(domain), RangeOptions::SNAPSHOT).collect().await?;
        pairs.iter().map(|(_, value)| Webhook::decode(value)).collect()
    }

    /// Lists all webhooks in the order of their ids, starting after `after`.
    pub async fn list(&self, after: Option<WebhookId>, limit: usize) -> Result<Vec<Webhook>> {
        let options = RangeOptions { limit: Some(limit), ..RangeOptions::SNAPSHOT };
        let pairs = self.database.begin().range(keys::webhooks(after), options).collect().await?;
        pairs.iter().map(|(_, value)| Webhook::decode(value)).collect()
    }

    /// Returns how the delivery to a webhook goes.
    pub async fn status(&self, id: WebhookId) -> Result<WebhookStatus> {
        let counter = |counter| keys::counter(id, counter);
        let wanted = [counter(Counter::Events), counter(Counter::Dropped), keys::due(id), keys::state(id)];
        let values = self.database.begin().get_many(&wanted, true).await?;
        let number_at = |position: usize| values[position].as_deref().map_or(0, number);
        let due = Some(number_at(2)).filter(|due| (1..NEVER).contains(due));
        Ok(WebhookStatus {
            backlog: number_at(0),
            dropped: number_at(1),
            retry: due.map(|due| Timestamp::from_millis(due.cast_signed())),
            state: values[3].as_deref().map(DeliveryState::decode).transpose()?.unwrap_or_default(),
        })
    }

    /// Changes a webhook, and ends its backoff. Fails with `NotFound` if it does not exist.
    pub async fn update(
        &self,
        id: WebhookId,
        change: impl Fn(&mut Webhook) + Send + Sync,
    ) -> Result<Webhook> {
        self.update_if(id, &Precondition::default(), change).await
    }

    /// Like [`Self::update`]. Fails with `Changed` unless the webhook meets the precondition.
    pub async fn update_if(
        &self,
        id: WebhookId,
        precondition: &Precondition,
        change: impl Fn(&mut Webhook) + Send + Sync,
    ) -> Result<Webhook> {
        let update = self.database.run_idempotent(async |tx| {
            let mut webhook = webhook_in(tx, id).await?.ok_or_else(|| Error::NotFound("webhook".into()))?;
            let before = webhook.clone();
            change(&mut webhook);
            // A retry after an unknown result may find the changed webhook.
            if webhook != before {
                precondition.check("the webhook", &before)?;
            }
            tx.set(keys::webhook(id), webhook.encode());
            set_due(tx, id);
            Ok(webhook)
        });
        update.await
    }

    /// Deletes a webhook. Its worker then deletes its events.
    pub async fn delete(&self, id: WebhookId) -> Result<()> {
        let delete = self.database.run_idempotent(async |tx| {
            tx.clear(keys::webhook(id));
            set_due(tx, id);
            Ok(())
        });
        delete.await
    }

    /// Deletes the webhooks of a deleted domain.
    pub async fn delete_domain(&self, domain: DomainId) -> Result<()> {
        for webhook in self.of_domain(Some(domain)).await? {
            self.delete(webhook.id).await?;
        }
        Ok(())
    }

    /// Returns at once if any webhook exists. Otherwise waits until one is created, for at most a minute.
    pub async fn wait_for_any(&self) -> Result<()> {
        let mut tx = self.database.begin();
        if !has_subscribers(&mut tx).await? {
            let created = tx.watch(keys::CREATED).await?;
            drop(tx);
            // The caller looks again in any case.
            let _ = tokio::time::timeout(WATCH_TIMEOUT, created).await;
        }
        Ok(())
    }

    /// Encrypts all secrets with the newest cluster key. Safe to repeat. Returns the number of changed ones.
    pub async fn reseal(&self) -> Result<u64> {
        let mut changed = 0;
        let mut after = None;
        loop {
            let page = self.list(after, RESEAL_BATCH).await?;
            let Some(last) = page.last() else { return Ok(changed) };
            after = Some(last.id);
            let batch: Vec<Bytes> = page.iter().map(|webhook| keys::webhook(webhook.id)).collect();
            changed += self.database.run_idempotent(async |tx| self.reseal_batch(tx, &batch).await).await?;
        }
    }

    async fn reseal_batch(&self, tx: &mut Transaction, batch: &[Bytes]) -> Result<u64> {
        let mut changed = 0;
        for value in tx.get_many(batch, false).await?.into_iter().flatten() {
            let mut webhook = Webhook::decode(&value)?;
            if self.cluster_key.reseal(&context(webhook.id), &mut webhook.sealed_secret) {
                tx.set(keys::webhook(webhook.id), webhook.encode());
                changed += 1;
            }
        }
        Ok(changed)
    }
}
