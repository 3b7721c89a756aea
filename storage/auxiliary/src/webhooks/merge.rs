//! Webhooks in the merge of a former primary region: a URL that no longer got events there gets none here.

use sterna_storage_kv::merge::ComparedRange;
use sterna_storage_kv::merge::compare::{Change, Merger};
use sterna_storage_kv::moving::DatabaseRole;
use sterna_storage_kv::record::Record;
use sterna_storage_types::{Result, boxed};

use super::store::WebhookStore;
use crate::subscribers::{TABLES, Webhook};

/// The keys of the webhooks.
pub const WEBHOOK_RANGE: ComparedRange =
    ComparedRange { role: DatabaseRole::Mail, prefix: b"Oh", read: |key, value| TABLES.facts(key, value) };

#[boxed]
impl Merger for WebhookStore {
    async fn apply(&self, change: &Change) -> Result<()> {
        let Some(here) = &change.here else { return Ok(()) };
        let id = Webhook::decode(here)?.id;
        if change.is_deletion() {
            return self.delete(id).await;
        }
        let restrict = |webhook: &mut Webhook| {
            webhook.is_paused |= change.adds("paused", true) || change.removes("URL", &webhook.url);
            webhook.events.retain(|event| !change.removes("events", event));
        };
        self.update(id, restrict).await.map(drop)
    }

    async fn describe(&self, change: &Change) -> Result<Option<String>> {
        // The URL may contain a secret.
        Ok(Some(format!("webhook {:032x}", u128::from_be_bytes(Webhook::decode(change.value())?.id.0))))
    }
}
