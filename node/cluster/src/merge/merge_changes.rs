//! The part of a merge that is not new mail: the directory, rights, older messages, settings, the audit log
//! and the cluster key.

use std::path::Path;
use std::sync::Arc;

use sterna_node_config::{Config, LiveConfig, cluster_key};
use sterna_storage_auxiliary::trace::TraceStore;
use sterna_storage_auxiliary::webhooks::WebhookStore;
use sterna_storage_directory::Directory;
use sterna_storage_kv::merge::baseline::Baseline;
use sterna_storage_kv::merge::position;
use sterna_storage_kv::merge::position::Treatment;
use sterna_storage_kv::merge::{EraVersion, Unmerged, note_promotion};
use sterna_storage_kv::moving::DatabaseRole;
use sterna_storage_kv::{data_loss, durable_fs};
use sterna_storage_mail::former_changes;
use sterna_storage_mail::former_changes::{DatabasePair, FormerChanges, LeftChanges};
use sterna_storage_mail::mailstore::{MailStore, MailStoreConfig};
use sterna_storage_raft::ReplicaFolder;
use sterna_storage_raft::cluster::Roster;
use sterna_storage_raft::membership::quorum_loss::era_of_version;
use sterna_storage_types::{ClusterKey, Result, boxed};

use crate::groups::{CONFIG_GROUP, MAIL_GROUP, group_config};
use crate::keys::key_file;
use crate::keys::key_rotation::KeyRotation;
use crate::merge::configuration::ConfigurationMerge;
use crate::merge::left_behind::removed_nodes;
use crate::merge::retention::RetentionMerge;
use crate::stores::Stores;
use crate::{ClusterNode, FormerNode};

/// Exists in a former node's folder while the rotation that takes over its keys is unfinished.
const ROTATING_FILE: &str = "cluster.key.merging";

fn in_era(version: u64) -> EraVersion {
    EraVersion { era: era_of_version(version), version }
}

/// Records what later merges need to know of a promotion. Must be called at each start, before the stores recover
/// from a data loss. Fails only if another attempt may succeed, since a region must start even without that record.
#[boxed]
pub async fn prepare_merges(config: &Config, cluster: &ClusterNode, stores: &Stores) -> Result<()> {
    match record_promotion(config, cluster, stores).await {
        Err(error) if !error.is_temporary() => {
            // Meaning: `error` says why. The node starts all the same.
            // Remedy: repeat the changes that [the
            // merge](docs/reference/rare-operations.md#merge-of-administrative-changes) reports.
            tracing::error!(%error, "cannot record the state at the promotion, a merge may only report changes");
            Ok(())
        }
        recorded => recorded,
    }
}

async fn record_promotion(config: &Config, cluster: &ClusterNode, stores: &Stores) -> Result<()> {
    if !cluster.uses_raft() {
        return Ok(());
    }
    for (name, role) in [(CONFIG_GROUP, DatabaseRole::Config), (MAIL_GROUP, DatabaseRole::Mail)] {
        let folder = ReplicaFolder::of(&group_config(config, name, cluster.identity().node));
        for version in folder.versions_at_losses()? {
            note_promotion(&stores.directory_db, role, in_era(version)).await?;
        }
    }
    former_changes::record_baseline(&stores.directory_db, &stores.mail_db).await
}

/// Merges the changes in the folder of one former node.
pub(crate) struct ChangesMerge<'a> {
    pub(crate) live: &'a LiveConfig,
    pub(crate) cluster: &'a Arc<ClusterNode>,
    pub(crate) stores: &'a Stores,
    pub(crate) is_dry_run: bool,
}

impl ChangesMerge<'_> {
    /// Returns what stays unmerged. Does nothing unless a promotion has left the node behind.
    pub(crate) async fn run(&self, node: &FormerNode, data: &Path) -> Result<LeftChanges> {
        let stores = self.stores;
        let former = &node.databases;
        let losses = data_loss::count(&mut former.mail.begin()).await?;
        let Some(loss) = stores.mail.next_recorded_loss(losses).await? else {
            return Ok(LeftChanges::default());
        };
        let [config_version, mail_version] = node.versions().map(in_era);
        let webhooks = WebhookStore::new(stores.mail_db.clone(), stores.cluster_key.clone());
        let former_key = key_file::for_reading(data, &stores.cluster_key);
        let changes = FormerChanges {
            config_db: DatabasePair {
                former: &former.config,
                former_version: config_version,
                here: &stores.directory_db,
            },
            mail_db: DatabasePair {
                former: &former.mail,
                former_version: mail_version,
                here: &stores.mail_db,
            },
            directory: &stores.directory,
            mail: &stores.mail,
            webhooks: &webhooks,
            cluster_key: &stores.cluster_key,
            former_key: &former_key,
            is_dry_run: self.is_dry_run,
        };
        let configuration = ConfigurationMerge {
            databases: &changes.config_db,
            former_key: &former_key,
            directory: &stores.directory,
            live: self.live,
            is_dry_run: self.is_dry_run,
        };
        let settings = Box::pin(configuration.run()).await?;
        let LeftChanges { changes: mut unmerged, flags } =
            Box::pin(self.merge_with_retention(&changes, loss)).await?;
        unmerged.extend(settings);
        let roster = Roster::new(former.config.clone(), stores.cluster_key.clone());
        unmerged.extend(removed_nodes(&roster, self.cluster.registrar().roster()).await?);
        // The keys come second, so that the rotation also encrypts the merged secrets again. Mail must not wait for
        // a rotation that fails.
        match Box::pin(self.merge_keys(data)).await {
            Ok(line) => unmerged.extend(line),
            Err(error) => {
                let text =
                    format!("rotated, and backups may need that key, but it cannot be taken over: {error}");
                unmerged.push(Unmerged::mail("cluster key", text));
            }
        }
        if !self.is_dry_run {
            let audit = TraceStore::audit(stores.mail_db.clone());
            audit.merge_from(&TraceStore::audit(former.mail.clone()), None).await?;
        }
        Ok(LeftChanges { changes: unmerged, flags })
    }

    /// Runs `changes` between the legal holds and the erasures of the former region.
    async fn merge_with_retention(&self, changes: &FormerChanges<'_>, loss: u64) -> Result<LeftChanges> {
        let Self { stores, is_dry_run, .. } = *self;
        let FormerChanges { config_db, mail_db, .. } = changes;
        let retention = RetentionMerge {
            stores,
            former_directory: Directory::open(config_db.former.clone())
                .await?
                .with_cluster_key(changes.former_key.clone()),
            // No body is read.
            former_mail: MailStore::new(
                mail_db.former.clone(),
                stores.bodies.clone(),
                MailStoreConfig::default(),
            ),
            loss,
            baseline: Baseline::open(config_db.here, loss).await?,
            is_dry_run,
        };
        let treatment =
            position::begin(config_db.here, DatabaseRole::Mail, mail_db.former_version, false).await?;
        let held = if treatment == Treatment::Skip { Vec::new() } else { retention.keep_held().await? };
        // Accounts that are deleted already go first, so that the comparison has no line for them.
        retention.repeat_erasures().await?;
        let mut left = changes.run().await?;
        left.changes.extend(held);
        left.changes.extend(retention.repeat_erasures().await?);
        left.changes.extend(retention.repeat_domain_purges().await?);
        Ok(left)
    }

    /// Rotates the cluster key, if the former region has done so alone. Returns a line in a dry run.
    async fn merge_keys(&self, data: &Path) -> Result<Option<Unmerged>> {
        let file = data.join("cluster.key");
        if !file.exists() {
            return Ok(None);
        }
        let former = cluster_key::load(&file)?;
        let marker = data.join(ROTATING_FILE);
        if with_keys_of(&self.stores.cluster_key, &former)?.is_none() && !marker.exists() {
            return Ok(None);
        }
        if self.is_dry_run {
            return Ok(Some(Unmerged::change("cluster key", "rotated")));
        }
        std::fs::File::create(&marker)?;
        durable_fs::sync_folder(data)?;
        let rotation =
            KeyRotation::new(&self.live.current(), self.stores.clone(), Some(self.cluster.clone()));
        rotation
            .rotate_to(&|own: &ClusterKey| Ok(with_keys_of(own, &former)?.unwrap_or_else(|| own.snapshot())))
            .await?;
        std::fs::remove_file(&marker)?;
        Ok(None)
    }
}

/// Returns a key that continues `own` and decrypts all that `former` does, or `None` if `own` does so already.
fn with_keys_of(own: &ClusterKey, former: &ClusterKey) -> Result<Option<ClusterKey>> {
    let known = own.all();
    let lacking = former.all();
    let lacking = lacking.iter().filter(|key| known.iter().all(|known| known.expose() != key.expose()));
    let lacking: Vec<_> = lacking.cloned().map(ClusterKey::from).collect();
    if lacking.is_empty() {
        return Ok(None);
    }
    // The copy that the operator has made after that rotation stays valid.
    if former.continues(own) {
        return Ok(Some(former.snapshot()));
    }
    // Both regions have rotated. Each may have done so to exclude a node that knows the other's key.
    lacking.iter().fold(own.snapshot(), |joined, key| joined.joined_with(key)).rotated().map(Some)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn diverged_keys_are_kept_under_new_one() {
        let first = ClusterKey::random();
        let [own, former] = [(); 2].map(|()| first.rotated().expect("rotates"));
        let adopted = with_keys_of(&first, &former).expect("joins").expect("a new key");
        assert!(adopted.continues(&former) && former.continues(&adopted));
        let joined = with_keys_of(&own, &former).expect("joins").expect("a new key");
        assert!(joined.continues(&own) && joined.open(b"", &former.seal(b"", b"secret")).is_some());
        let sealed = joined.seal(b"", b"secret");
        assert!(own.open(b"", &sealed).is_none() && former.open(b"", &sealed).is_none());
        assert!(with_keys_of(&joined, &former).expect("joins").is_none());
    }
}
