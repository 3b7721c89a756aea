//! Recovery at the first start after data loss (`sterna cluster recover`, `sterna restored`). Before clients
//! are served, the stores skip all ids that may have been used by the lost commits. In the same step,
//! accounts that have lost their mailboxes get new ones (invariant I2 in docs/develop/architecture.md,
//! `docs/develop/decisions.md#skipped-ids`).

use anyhow::{Context, bail};
use sterna_gateway_delivery::backup_mx::hold_overdue;
use sterna_node_cluster::ClusterFolder;
use sterna_node_cluster::merge::region_merge::CLEANUP_BATCH;
use sterna_node_cluster::stores::Stores;
use sterna_node_config::{Config, MetadataEngine, cluster_key};
use sterna_node_operations::backups::open_target;
use sterna_storage_directory::{Account, end_restored_sessions};
use sterna_storage_kv::Database;
use sterna_storage_kv::data_loss::record_data_losses;
use sterna_storage_mail::mailstore::AccountAfterLoss;
use sterna_storage_types::{Error, Result, boxed};

use crate::migrate::Installation;
use crate::{backup_region, noted_losses, old_copy};

/// Marks the metadata as restored from a backup, and ends its browser sessions and links. No server may be running.
/// Returns whether it has also accepted a shortened log.
#[boxed]
pub async fn mark_restored(config: &Config, skips_erasures: bool) -> anyhow::Result<bool> {
    let is_shortened = config.metadata.engine == MetadataEngine::Local
        && crate::shortened_stores::accept_metadata(config).await?;
    if config.metadata.engine == MetadataEngine::Raft {
        bail!("with metadata.engine = \"raft\", run `sterna cluster recover --accept-loss` instead");
    }
    let installation = Installation::source(config).await?;
    if skips_erasures {
        old_copy::note_skipped_erasures(&config.server.data).context("writing to the data folder")?;
    }
    let database = installation.databases().mail;
    let forgotten = forgotten_losses(config, &database).await.unwrap_or_else(|error| {
        // Meaning: `sterna restored` continues as if this were the first restore of the copy.
        // Remedy: see [repeated restores](docs/operate/backup.md#repeated-restores).
        tracing::warn!(%error, "cannot read the number of earlier restores in the backup target");
        0
    });
    let noted = record_data_losses(&database, forgotten.saturating_add(1)).await;
    let ended = end_restored_sessions(&installation.databases().config).await;
    installation.close().await;
    noted?;
    ended.context("ending the browser sessions")?;
    Ok(is_shortened)
}

/// Returns the number of data losses that only the backup target knows, if there is one.
async fn forgotten_losses(config: &Config, database: &Database) -> anyhow::Result<u16> {
    if !config.backup.is_enabled() {
        return Ok(0);
    }
    let key = cluster_key::load(&config.server.data.join("cluster.key"))?;
    Ok(open_target(config, key).await?.losses_since(database).await?)
}

/// Notes a single server's number of data losses in its data folder. Must precede [`skip_lost_ids`].
pub(crate) async fn note_losses(config: &Config, stores: &Stores) -> anyhow::Result<()> {
    if config.metadata.engine != MetadataEngine::Local {
        return Ok(());
    }
    let Err(error) = noted_losses::write(&config.server.data, stores.directory.data_losses().await?) else {
        return Ok(());
    };
    if stores.mail.has_lost_ids().await? {
        return Err(error).with_context(|| format!("writing {}/losses", config.server.data.display()));
    }
    // Meaning: a salvage before the next start might use UIDs again.
    // Remedy: free space, check the disk.
    tracing::warn!(%error, "cannot note the number of data losses in the data folder");
    Ok(())
}

/// Ends all browser sessions and links, if this is the first start after `sterna cluster recover`. The lost commits
/// may have ended any of them. A promotion keeps them, because its merge ends those that the gap has ended.
pub(crate) async fn end_sessions(config: &Config, stores: &Stores) -> anyhow::Result<()> {
    let folder = ClusterFolder::below(&config.server.data);
    if folder.is_recovered() {
        stores.directory.end_recovered_sessions().await?;
        folder.set_recovered(false)?;
    }
    Ok(())
}

/// Skips the ids that lost commits may have used, and repairs accounts. Does nothing if no loss was recorded.
/// If the work is interrupted, it continues at the next start.
pub(crate) async fn skip_lost_ids(stores: &Stores) -> Result<()> {
    stores.directory.skip_lost_ids().await?;
    if !stores.mail.has_lost_ids().await? {
        return Ok(());
    }
    // Remedy: nothing: expected once after `sterna restored` or `cluster recover`.
    tracing::warn!("the most recent commits may be lost: skipping the ids that they may have used");
    stores.mail.record_state_at_loss().await?;
    mend_accounts(stores).await?;
    stores.queue.record_known_ids().await?;
    stores.mail.skip_lost_ids().await?;
    // Meaning: first start after `sterna restored` or `cluster recover`.
    tracing::info!("recovery after data loss finished");
    Ok(())
}

/// Protects what the former primary region may have used after the standby's last copy, if this is the first start
/// after a promotion. Must precede [`skip_lost_ids`].
pub(crate) async fn protect_unmerged(config: &Config, stores: &Stores) -> Result<()> {
    let was_in_backup_region = config.server.data.join(backup_region::FOLDER).exists();
    if !was_in_backup_region || !stores.mail.has_lost_ids().await? {
        return Ok(());
    }
    let has_one_bucket = config.standby.bodies.is_none() && config.standby.former_bodies.is_none();
    if has_one_bucket {
        stores.bodies.keep_lost_uploads().await?;
    }
    hold_overdue(&stores.queue).await?;
    Ok(())
}

/// Reconciles accounts with mailboxes: the directory and the mail store may have lost different commits.
async fn mend_accounts(stores: &Stores) -> Result<()> {
    let mut last = None;
    loop {
        let accounts = stores.directory.accounts_by_id(last, CLEANUP_BATCH).await?;
        let Some(account) = accounts.last() else { return Ok(()) };
        last = Some(account.id);
        for account in &accounts {
            mend_account(stores, account).await?;
        }
    }
}

async fn mend_account(stores: &Stores, account: &Account) -> Result<()> {
    let mended = match stores.mail.remains_of(account.id).await? {
        AccountAfterLoss::Intact => stores.mail.settle_after_loss(&stores.directory, account).await,
        AccountAfterLoss::Deleted => {
            // Remedy: nothing: expected once after `sterna restored` or `cluster recover`.
            tracing::warn!(account = %account.address, "account was deleted before the data loss, deleting it again");
            // The directory may also have lost the commit that released a legal hold. The stale hold would
            // block the deletion.
            match stores.directory.mark_held(account.id, false).await {
                Ok(()) => stores.directory.delete_account(account.id).await,
                failed => failed,
            }
        }
        AccountAfterLoss::Missing => {
            // Remedy: nothing: expected once after `sterna restored` or `cluster recover`.
            tracing::warn!(
                account = %account.address,
                "account lost its mailboxes in the data loss, creating the default mailboxes"
            );
            stores.mail.init_account(account.id, account.domain).await
        }
    };
    match mended {
        // Another node has already repaired this account.
        Err(Error::Exists(_) | Error::NotFound(_)) => Ok(()),
        mended => mended,
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_directory::{NewAccount, NewDomain};

    use super::*;

    #[tokio::test]
    async fn recovery_reconciles_accounts_with_mailboxes() {
        let folder = tempfile::tempdir().expect("a folder");
        let stores = Stores::in_memory(folder.path()).await;
        let name = "a.example".parse().expect("name");
        stores.directory.create_domain(NewDomain::named(name)).await.expect("made");
        let new = |at: &str| NewAccount::at(at.parse().expect("address"));
        let made = |id, domain| stores.mail.init_account(id, domain);
        let ann = stores.directory.create_account(new("ann@a.example"), made).await.expect("made");
        let bob = stores.directory.create_account(new("bob@a.example"), async |_, _| Ok(())).await;
        let bob = bob.expect("made").id;
        let cai = stores.directory.create_account(new("cai@a.example"), made).await.expect("made").id;
        stores.directory.mark_held(cai, true).await.expect("marked");
        stores.mail.delete_account(cai).await.expect("deleted");
        skip_lost_ids(&stores).await.expect("nothing was lost");
        assert!(stores.mail.mailboxes(bob).await.is_err());
        record_data_losses(&stores.mail_db, 1).await.expect("recorded");
        let before = stores.mail.mailboxes(ann.id).await.expect("lists");
        skip_lost_ids(&stores).await.expect("recovers");
        assert_eq!(stores.mail.mailboxes(ann.id).await.expect("lists"), before);
        assert_eq!(stores.mail.mailboxes(bob).await.expect("lists").len(), before.len());
        assert!(stores.directory.account(cai).await.expect("reads").is_none());
        assert!(!stores.mail.has_lost_ids().await.expect("reads"));
    }
}
