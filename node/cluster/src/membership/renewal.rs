//! Renews the node certificate when a third of its lifetime is left; connections stay open. The key pair
//! stays the same. Other nodes recognize this node by its key, so they accept the new certificate even if
//! they were disconnected during the renewal, and they accept an expired one until it is renewed.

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
        // Meaning: `days_left` says when the certificate expires. After that, no new node can join through
        // this one, and a frontend stops.
        // Remedy: restore the quorum.
        tracing::warn!(
            error = format!("{error:#}"),
            days_left = left.as_secs() / 86_400,
            "cannot renew the node certificate, retrying"
        );
        Outcome::BEHIND.next_in(RENEWAL_RETRY_INTERVAL)
    }

    /// Renews the certificate if at most a third of its lifetime is left, or if neither saved certificate is valid
    /// at `now`. Returns whether the certificate was renewed.
    ///
    /// The node cannot tell whether its clock is wrong now or was wrong before. So it keeps both the old and the new
    /// certificate: the later one as the current one, and the earlier one as the previous one.
    pub async fn renew_if_due(&self, now: Timestamp) -> anyhow::Result<bool> {
        self.use_valid_certificate(now)?;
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
        // The certificate in use may be the previous one.
        let latest = self.folder.credentials()?.unwrap_or_else(|| (*current).clone());
        let is_backdated = latest.facts.from > now;
        let (earlier, later) = if is_backdated { (&renewed, &latest) } else { (&latest, &renewed) };
        // Fails if this node was removed.
        self.roster.set_certificate(node, later.facts.key, later.facts.until).await?;
        self.folder.save_previous(earlier).context("saving the previous certificate")?;
        if is_backdated {
            // Meaning: the clock is more than a day behind, or was ahead at an earlier renewal.
            // Remedy: correct the clock if it is wrong.
            tracing::warn!(
                "node certificate not valid yet, adding one for the present date: check the clock"
            );
        } else {
            self.folder.save_certificate(later).context("saving the new certificate")?;
        }
        self.live.replace(renewed);
        tracing::info!("node certificate renewed");
        Ok(true)
    }

    /// Switches to the other saved certificate if only that one is valid, as after a correction of the clock.
    fn use_valid_certificate(&self, now: Timestamp) -> anyhow::Result<()> {
        let facts = self.live.current().facts;
        if facts.is_valid(now) {
            return Ok(());
        }
        if let Some(saved) = self.folder.credentials_at(now)?.filter(|saved| saved.facts.is_valid(now)) {
            if facts.from > now {
                // Remedy: correct the clock.
                tracing::warn!("node certificate not valid yet, using the previous one: check the clock");
            }
            self.live.replace(saved);
        }
        Ok(())
    }
}

fn is_due(facts: &CertificateInfo, now: Timestamp) -> bool {
    let life: Duration = facts.until.since(facts.from);
    facts.from > now || facts.until.since(now) <= life / 3
}
