//! Cleanup across stores: removes the mail of deleted accounts, the keys of deleted domains, expired aliases,
//! old results of idempotent operations, and old entries of the message trace and the audit log. Also
//! encrypts what earlier releases stored in plaintext.

use std::time::Duration;

use sterna_node_cluster::region_merge::CLEANUP_BATCH;
use sterna_node_cluster::stores::Stores;
use sterna_storage_stores::auxiliary::counters::SharedCounters;
use sterna_storage_stores::auxiliary::observations::ObservationStore;
use sterna_storage_stores::auxiliary::policy_cache::PolicyCache;
use sterna_storage_stores::auxiliary::reports::ReportStore;
use sterna_storage_stores::auxiliary::trace::{PERIOD_HOURS, Retention, TraceStore};
use sterna_storage_types::{Error, Result, Timestamp};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::backup_region::OPERATIONS_TRIM_INTERVAL;

/// Interval of the cleanup, which removes the data of deleted accounts and expired records. A change in the
/// directory of accounts starts the cleanup earlier.
const CLEANUP_INTERVAL: Duration = Duration::from_secs(60);
/// How long the key of a deleted domain is kept. This is longer than a message from one of the domain's users
/// can wait in the queue, so that such a message can still be delivered or bounced.
const DOMAIN_KEY_RETENTION: Duration = Duration::from_secs(31 * 24 * 60 * 60);

/// How long records are kept.
#[derive(Clone, Copy)]
pub(crate) struct Retentions {
    /// Retention of the message trace.
    pub(crate) trace: Retention,
    /// Retention of the audit log, which records changes made by administrators and users.
    pub(crate) audit: Retention,
}

/// Starts the cleanup task, which runs until `stop` is cancelled.
pub(crate) fn spawn(stores: Stores, kept: Retentions, tasks: &TaskTracker, stop: CancellationToken) {
    tasks.spawn(async move {
        let mut trimmed: Option<tokio::time::Instant> = None;
        loop {
            warn_of("deleted accounts", stop.run_until_cancelled(remove_accounts(&stores)).await);
            let remove = async { remove_domains(&stores, stores.directory_db.now().await?).await };
            warn_of("deleted domains", stop.run_until_cancelled(remove).await);
            warn_of("expired aliases", stop.run_until_cancelled(remove_aliases(&stores)).await);
            let encrypt = stores.directory.encrypt_dkim_keys();
            warn_of("plaintext DKIM keys", stop.run_until_cancelled(encrypt).await);
            if trimmed.is_none_or(|last| last.elapsed() >= OPERATIONS_TRIM_INTERVAL) {
                trimmed = Some(tokio::time::Instant::now());
                let trim = async {
                    stores.directory_db.delete_expired_results(stores.directory_db.now().await?).await?;
                    stores.mail_db.delete_expired_results(stores.mail_db.now().await?).await.map(drop)
                };
                warn_of("results of operations", stop.run_until_cancelled(trim).await);
                let end = stores.directory.end_sessions_of_expired_app_passwords(Timestamp::now());
                warn_of("expired app passwords", stop.run_until_cancelled(end).await);
                let counters = SharedCounters::new(stores.mail_db.clone());
                warn_of("shared counters", stop.run_until_cancelled(counters.delete_expired()).await);
                let policies = PolicyCache::new(stores.mail_db.clone());
                warn_of("cached TLS policies", stop.run_until_cancelled(policies.delete_expired()).await);
                let reports = ReportStore::new(stores.mail_db.clone());
                warn_of("old reports", stop.run_until_cancelled(reports.delete_expired()).await);
                let observations = ObservationStore::new(stores.mail_db.clone());
                warn_of("old observations", stop.run_until_cancelled(observations.delete_expired()).await);
                warn_of("message trace", stop.run_until_cancelled(trim_trace(&stores, kept.trace)).await);
                let audit = TraceStore::audit(stores.mail_db.clone());
                warn_of(
                    "audit log",
                    stop.run_until_cancelled(audit.expire(kept.audit)).await.map(|done| done.map(drop)),
                );
            }
            let mut changes = stores.directory.subscribe();
            let pause = async {
                tokio::select! {
                    _ = changes.changed() => {}
                    () = tokio::time::sleep(CLEANUP_INTERVAL) => {}
                }
            };
            if stop.run_until_cancelled(pause).await.is_none() {
                return;
            }
        }
    });
}

fn warn_of(what: &str, result: Option<Result<()>>) {
    if let Some(Err(error)) = result {
        tracing::warn!(%error, what, "cleanup failed, retrying later");
    }
}

async fn trim_trace(stores: &Stores, kept: Retention) -> Result<()> {
    let expired = TraceStore::new(stores.mail_db.clone()).expire(kept).await?;
    if expired.by_size > 0 {
        let hours = PERIOD_HOURS * expired.by_size;
        let octets = kept.octets;
        tracing::warn!(hours, octets, "message trace larger than trace.octets, oldest hours deleted early");
    }
    Ok(())
}

async fn remove_aliases(stores: &Stores) -> Result<()> {
    let aliases = stores.directory.delete_expired_aliases(stores.directory_db.now().await?).await?;
    if aliases > 0 {
        tracing::info!(aliases, "expired personal aliases deleted");
    }
    Ok(())
}

/// Reports deleted accounts to the mail store. The store's workers then remove the mail of those accounts.
async fn remove_accounts(stores: &Stores) -> Result<()> {
    loop {
        let deleted = stores.directory.deleted_accounts(None, CLEANUP_BATCH).await?;
        for account in &deleted {
            match stores.mail.delete_account(account.id).await {
                Ok(()) | Err(Error::NotFound(_)) => {}
                Err(error) => return Err(error),
            }
            stores.queue.forget_sent(account.id).await?;
            stores.directory.forget_deleted_account(account.id).await?;
            tracing::info!(account = %account.address, "removing the mail of a deleted account");
        }
        if deleted.len() < CLEANUP_BATCH {
            return Ok(());
        }
    }
}

/// Destroys the keys of deleted domains after `DOMAIN_KEY_RETENTION`. The delay is needed because
/// the queue may still contain messages from the users of those domains.
async fn remove_domains(stores: &Stores, now: Timestamp) -> Result<()> {
    for (domain, deleted) in stores.directory.deleted_domains().await? {
        if now.since(deleted) >= DOMAIN_KEY_RETENTION {
            stores.bodies.erase_domain_key(domain).await?;
            stores.directory.forget_deleted_domain(domain).await?;
            tracing::info!(%domain, "encryption key of a deleted domain destroyed");
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use sterna_storage_stores::directory::{NewAccount, NewDomain};

    use super::*;

    #[tokio::test]
    async fn cleanup_removes_deleted_accounts_and_domains() {
        let folder = tempfile::tempdir().expect("a folder");
        let stores = Stores::in_memory(folder.path()).await;
        let name: sterna_storage_types::DomainName = "a.example".parse().expect("name");
        stores.directory.create_domain(NewDomain::named(name.clone())).await.expect("made");
        let new = NewAccount::at("ann@a.example".parse().expect("address"));
        let mailboxes = |id, domain| stores.mail.init_account(id, domain);
        let ann = stores.directory.create_account(new, mailboxes).await.expect("made");
        assert!(!stores.mail.mailboxes(ann.id).await.expect("lists").is_empty());
        stores.directory.delete_account(ann.id).await.expect("deleted");
        stores.directory.delete_domain(&name).await.expect("deleted");
        remove_accounts(&stores).await.expect("removed");
        let inbox = "INBOX".parse().expect("a name");
        assert!(stores.mail.mailbox(ann.id, &inbox).await.is_err(), "the mailboxes must be unreadable");
        stores.mail.run_due_tasks(Timestamp::now()).await.expect("works");
        let left = stores.mail.mailboxes(ann.id).await;
        assert!(left.is_err() || left.is_ok_and(|left| left.is_empty()), "the mail must be removed");
        assert!(stores.directory.deleted_accounts(None, 10).await.expect("lists").is_empty());
        remove_domains(&stores, Timestamp::now()).await.expect("cleanup runs");
        assert_eq!(
            stores.directory.deleted_domains().await.expect("lists").len(),
            1,
            "the key must be kept during the retention period"
        );
        let later = Timestamp::now().plus(DOMAIN_KEY_RETENTION);
        remove_domains(&stores, later).await.expect("removed");
        assert!(stores.directory.deleted_domains().await.expect("lists").is_empty());
    }
}
