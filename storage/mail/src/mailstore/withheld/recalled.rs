//! Remembers which bodies were recalled. The other records of a recall expire with its copies, but a backup can
//! have the message for much longer.

use std::collections::HashSet;

use bytes::Bytes;
use sterna_storage_kv::table::presets;
use sterna_storage_kv::{Transaction, tables};
use sterna_storage_types::{BodyId, DomainId, Result, boxed};

use super::listing::WithheldKind;
use crate::mailstore::MailStore;

tables! {
    /// The bodies that were recalled. These keys never expire.
    pub(in crate::mailstore) RECALLED_BODIES: () {
        key: [b"qr", body: BodyId],
        database: Mail, stripe: Kind, owner: Installation,
        merge: By("MailStore::repeat_recalls"),
        ..presets::INTERNAL
    }
}

/// Number of listed recalls that are read at once.
const RECALLS_PAGE: usize = 500;

#[boxed]
impl MailStore {
    /// Marks a body as recalled, or removes the mark.
    pub(in crate::mailstore) async fn mark_recalled(&self, body: BodyId, is_recalled: bool) -> Result<()> {
        let mark = async |tx: &mut Transaction| {
            match is_recalled {
                true => RECALLED_BODIES.at(body).set(tx, &()),
                false => tx.clear(RECALLED_BODIES.key(body)),
            }
            Ok(())
        };
        self.inner.db.run_idempotent(mark).await
    }

    /// Returns those of the bodies that were recalled, and not restored by an administrator.
    pub async fn recalled_among(&self, bodies: &[BodyId]) -> Result<HashSet<BodyId>> {
        let wanted: Vec<Bytes> = bodies.iter().map(|body| RECALLED_BODIES.key(*body)).collect();
        let marks = self.inner.db.begin().get_many(&wanted, true).await?;
        Ok(bodies.iter().zip(marks).filter_map(|(body, mark)| mark.map(|_| *body)).collect())
    }

    /// Returns the bodies of the recalls that a domain still lists. Those of earlier releases have no mark.
    pub async fn listed_recalls(&self, domain: DomainId) -> Result<HashSet<BodyId>> {
        let mut recalled = HashSet::new();
        let mut before = None;
        loop {
            let (page, next) =
                self.withheld_messages(domain, WithheldKind::Recalled, before, RECALLS_PAGE).await?;
            for (id, _) in page {
                let mut bodies = self.delivered_bodies(id).await?;
                self.add_copied_bodies(&mut bodies).await?;
                recalled.extend(bodies.iter().filter(|body| body.domain == domain).map(|body| body.body));
            }
            if next.is_none() {
                return Ok(recalled);
            }
            before = next;
        }
    }
}
