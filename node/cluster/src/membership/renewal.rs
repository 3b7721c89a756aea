//! Renews the node certificate when a third of its lifetime is left; connections stay open. The key pair
//! stays the same. Other nodes recognize this node by its key, so they accept the new certificate even if
//! they were disconnected during the renewal.

use std::time::Duration;

use anyhow::Context;
use sterna_storage_kv::shards::{Outcome, Worker};
use sterna_storage_raft::cluster::Roster;
use sterna_storage_types::{Timestamp, boxed};

use crate::files::ClusterFolder;
use crate::pki::certificate::{Authority, CertificateInfo, CertificateRequest};
use crate::pki::credentials::{CurrentCertificate, NodeCertificate};

/// How often a node checks whether its certificate is due for renewal, or not valid yet because the clock was
/// changed.
pub(crate) const RENEWAL_CHECK_INTERVAL: Duration = Duration::from_secs(60);
/// Retry interval after a failed renewal. Renewal begins 30 days before the certificate expires.
const RENEWAL_RETRY_INTERVAL: Duration = Duration::from_secs(5 * 60);

/// Renews the node certificate.
pub struct Renewal {
    /// The cluster's stored records, which include the CA.
    pub roster: Roster,
    /// The certificate in use.
    pub live: CurrentCertificate,
    /// Folder of the certificate files.
    pub folder: ClusterFolder,
    /// How long a new certificate is valid.
    pub lifetime: Duration,
}

#[boxed]
impl Renewal {
    /// Returns the worker that checks the certificate at intervals, and renews it when due.
    pub fn worker(self) -> Worker {
        Worker::calling("node_certificate", RENEWAL_CHECK_INTERVAL, self, |renewal, _| {
            Box::pin(async move { Ok(renewal.check().await) })
        })
    }

    async fn check(&self) -> Outcome {
        let Err(error) = self.renew_if_due(Timestamp::now()).await else { return Outcome::CAUGHT_UP };
        let left = self.live.current().facts.until.since(Timestamp::now());
        // Meaning: `days_left` says when the certificate expires. Without a renewal, the node can stay in the
        // cluster only until then.
        // Remedy: restore the quorum.
        tracing::warn!(
            error = format!("{error:#}"),
            days_left = left.as_secs() / 86_400,
            "cannot renew the node certificate, retrying"
        );
        Outcome::BEHIND.next_in(RENEWAL_RETRY_INTERVAL)
    }

    /// Renews the certificate if at most a third of its lifetime is left. If the certificate is not valid
    /// yet, switches to the previous certificate if that one is valid, and otherwise renews the certificate.
    /// Returns whether the certificate was renewed.
    ///
    /// The replaced certificate is saved as a fallback. If this node's clock is ahead during the renewal and
    /// is set back later, the new certificate may not be valid yet at that point.
    pub async fn renew_if_due(&self, now: Timestamp) -> anyhow::Result<bool> {
        self.use_previous_if_not_yet_valid(now)?;
        let current = self.live.current();
        if !is_due(&current.facts, now) {
            return Ok(false);
        }
        let authority = Authority::of(&self.roster.cluster().await?)?;
        let key = current.key_pair()?;
        let request = CertificateRequest::read(&CertificateRequest::make(&key)?)?;
        let node = current.facts.identity.node;
        let certificate = authority.issue(node, &request, now, self.lifetime)?;
        let renewed = NodeCertificate::of_key(certificate, &key, authority.certificate().clone())?;
        // Fails if this node was removed.
        self.roster.set_certificate(node, renewed.facts.key, renewed.facts.until).await?;
        if current.facts.from <= now {
            self.folder.save_previous(&current).context("saving the previous certificate")?;
        }
        self.folder.save_certificate(&renewed).context("saving the new certificate")?;
        self.live.replace(renewed);
        tracing::info!("node certificate renewed");
        Ok(true)
    }

    /// Switches to the previous certificate if it is valid and the current one is not valid yet. This happens
    /// if the clock was ahead at the renewal.
    fn use_previous_if_not_yet_valid(&self, now: Timestamp) -> anyhow::Result<()> {
        if self.live.current().facts.from <= now {
            return Ok(());
        }
        let previous = self.folder.credentials_at(now)?.filter(|previous| previous.facts.is_valid(now));
        if let Some(previous) = previous {
            // Remedy: correct the clock.
            tracing::warn!("node certificate not valid yet, using the previous one: check the clock");
            self.live.replace(previous);
        }
        Ok(())
    }
}

fn is_due(facts: &CertificateInfo, now: Timestamp) -> bool {
    let life: Duration = facts.until.since(facts.from);
    facts.from > now || facts.until.since(now) <= life / 3
}
