//! Cleanup across stores: removes the mail of deleted accounts, the keys of deleted domains, expired aliases,
//! old results of idempotent operations, and old entries of the message trace and the audit log.

pub(crate) mod domains;

use std::time::Duration;

use futures::FutureExt;
use sterna_gateway_delivery::withheld::unread_holds;
use sterna_node_cluster::merge::region_merge::CLEANUP_BATCH;
use sterna_node_cluster::stores::Stores;
use sterna_node_config::Config;
use sterna_storage_auxiliary::counters::SharedCounters;
use sterna_storage_auxiliary::domain_moves::DomainMoveStore;
use sterna_storage_auxiliary::observations::ObservationStore;
use sterna_storage_auxiliary::policy_cache::PolicyCache;
use sterna_storage_auxiliary::reports::ReportStore;
use sterna_storage_auxiliary::spam::Owner;
use sterna_storage_auxiliary::trace::{PERIOD_HOURS, Retention, TraceStore};
use sterna_storage_kv::shards::{Duty, Outcome, Shard, ShardSet, Shards, Worker};
use sterna_storage_types::{Error, Result, Timestamp};

/// Interval of the cleanup, which removes the data of deleted accounts and expired records. A change in the
/// directory of accounts starts the cleanup earlier.
const CLEANUP_INTERVAL: Duration = Duration::from_secs(60);
/// Interval for removing expired results of idempotent operations, and old entries of the message trace.
pub(super) const OPERATIONS_TRIM_INTERVAL: Duration = Duration::from_secs(10 * 60);

/// How long records are kept.
#[derive(Clone, Copy, PartialEq)]
pub(crate) struct Retentions {
    /// Retention of the message trace.
    pub(crate) trace: Retention,
    /// Retention of the audit log, which records changes made by administrators and users.
    pub(crate) audit: Retention,
    /// How long junk stays on hold in the queue.
    pub(crate) held_junk: Duration,
}

impl Retentions {
    pub(crate) fn of(config: &Config) -> Self {
        Self {
            trace: config.trace.retention(),
            audit: config.audit.retention(),
            held_junk: Duration::from_secs(config.queue.held_junk_seconds),
        }
    }
}

/// Returns the workers that clean up after changes of the directory, and that delete expired records.
pub(crate) fn workers(stores: &Stores, kept: Retentions) -> [Worker; 3] {
    let interval = OPERATIONS_TRIM_INTERVAL.min(kept.held_junk);
    [
        Worker::calling("cleanup", CLEANUP_INTERVAL, stores.clone(), |stores, shards| {
            Box::pin(clean_up(stores, shards))
        })
        .on_duty(Duty::Expiry)
        .woken_by(stores.directory.subscribe()),
        domains::worker(stores),
        Worker::calling("expiry", interval, (stores.clone(), kept), |(stores, kept), shards| {
            Box::pin(expire(stores, *kept, shards))
        })
        .on_duty(Duty::Expiry)
        .in_background(),
    ]
}

/// Runs all steps of this node's shards, even if one fails.
async fn clean_up(stores: &Stores, shards: &Shards) -> Result<Outcome> {
    let owned = shards.owned();
    warn_of("changed accounts", stores.mail.settle_accounts(&stores.directory, owned).await);
    let jobs = [
        ("deleted accounts", remove_accounts(stores).boxed()),
        ("deleted domains", remove_moves(stores).boxed()),
        ("expired aliases", remove_aliases(stores).boxed()),
    ];
    for (what, job) in jobs {
        if owned.contains(Shard::of_job(what)) {
            warn_of(what, job.await);
        }
    }
    Ok(Outcome::CAUGHT_UP)
}

/// Runs all jobs of this node's shards, even if one fails.
async fn expire(stores: &Stores, kept: Retentions, shards: &Shards) -> Result<Outcome> {
    let mut has_failed = false;
    for (job, what) in EXPIRY_JOBS {
        let share =
            if job.is_divided() { shards.owned().share_in(what) } else { shards.owned().all_of(what) };
        if !share.is_empty() {
            let result = job.run(stores, kept, share).await;
            has_failed |= result.is_err();
            Duty::Expiry.count_done(result.is_ok().into());
            warn_of(what, result);
        }
    }
    Ok(Outcome::caught_up_if(!has_failed))
}

async fn delete_held_junk(stores: &Stores, retention: Duration) -> Result<()> {
    let until = stores.mail_db.now().await?.minus(retention);
    let unread = unread_holds(&stores.directory, &stores.queue).await?;
    // Meaning: junk that was not forwarded has been on hold for `queue.held_junk_seconds`.
    let log = |id| tracing::info!(%id, "held junk expired, message deleted");
    stores.queue.delete_held_junk(until, &unread, log).await
}

/// A job that deletes expired records.
#[derive(Clone, Copy)]
enum ExpiryJob {
    Results,
    AppPasswords,
    Counters,
    Policies,
    Reports,
    Observations,
    HeldJunk,
    Arrivals,
    Searches,
    Derivations,
    Journal,
    Trace,
    Audit,
}

/// The jobs with their names. The name determines the shard of a job that is not divided.
const EXPIRY_JOBS: [(ExpiryJob, &str); 13] = [
    (ExpiryJob::Results, "results of operations"),
    (ExpiryJob::AppPasswords, "expired app passwords"),
    (ExpiryJob::Counters, "shared counters"),
    (ExpiryJob::Policies, "cached TLS policies"),
    (ExpiryJob::Reports, "old reports"),
    (ExpiryJob::Observations, "old observations"),
    (ExpiryJob::HeldJunk, "held junk"),
    (ExpiryJob::Arrivals, "old arrivals"),
    (ExpiryJob::Searches, "old searches"),
    (ExpiryJob::Derivations, "derived bodies"),
    (ExpiryJob::Journal, "journal"),
    (ExpiryJob::Trace, "message trace"),
    (ExpiryJob::Audit, "audit log"),
];

impl ExpiryJob {
    /// Returns whether the nodes of a large cluster share the job, because each message adds to its work.
    fn is_divided(self) -> bool {
        matches!(self, Self::Results | Self::Counters | Self::Arrivals | Self::Trace)
    }

    async fn run(self, stores: &Stores, kept: Retentions, share: ShardSet) -> Result<()> {
        let mail = &stores.mail_db;
        match self {
            Self::Results => {
                for database in [&stores.directory_db, mail] {
                    database.delete_own_expired_results(database.now().await?, share).await?;
                }
                Ok(())
            }
            Self::AppPasswords => {
                stores.directory.end_sessions_of_expired_app_passwords(Timestamp::now()).await
            }
            Self::Counters => SharedCounters::new(mail.clone()).delete_expired(share).await,
            Self::Policies => PolicyCache::new(mail.clone()).delete_expired().await,
            Self::Reports => ReportStore::new(mail.clone()).delete_expired().await,
            Self::Observations => {
                ObservationStore::new(mail.clone()).delete_expired(Timestamp::now().day()).await
            }
            Self::HeldJunk => delete_held_junk(stores, kept.held_junk).await,
            Self::Arrivals => stores.mail.delete_expired_arrivals(mail.now().await?, share).await,
            Self::Searches => stores.mail.delete_expired_searches().await,
            Self::Derivations => sterna_storage_transfer::standby::delete_expired_derivations(mail).await,
            Self::Journal => trim_journal(stores).await,
            Self::Trace => trim_trace(stores, kept.trace, share).await,
            Self::Audit => TraceStore::audit(mail.clone()).expire(kept.audit, share).await.map(drop),
        }
    }
}

fn warn_of(what: &str, result: Result<()>) {
    if let Err(error) = result {
        // Meaning: background work is late.
        // Remedy: nothing, unless it repeats.
        tracing::warn!(%error, what, "cleanup failed, retrying later");
    }
}

async fn trim_journal(stores: &Stores) -> Result<()> {
    let Some(journal) = stores.mail_db.commit_journal().await? else { return Ok(()) };
    journal.expire().await
}

async fn trim_trace(stores: &Stores, kept: Retention, share: ShardSet) -> Result<()> {
    let expired = TraceStore::new(stores.mail_db.clone()).expire(kept, share).await?;
    if expired.by_size > 0 {
        let hours = PERIOD_HOURS * expired.by_size;
        let octets = kept.octets;
        // Remedy: nothing, or raise `trace.octets`.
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
    stores.directory.purge_expired_accounts(stores.directory_db.now().await?).await?;
    loop {
        let deleted = stores.directory.deleted_accounts(None, CLEANUP_BATCH).await?;
        for account in &deleted {
            match stores.mail.delete_account(account.id).await {
                Ok(()) | Err(Error::NotFound(_)) => {}
                Err(error) => return Err(error),
            }
            stores.groupware().delete_keys(account.id).await?;
            stores.queue.forget_sent(account.id).await?;
            stores.spam.delete(Owner::Account(account.id)).await?;
            stores.directory.forget_deleted_account(account.id).await?;
            tracing::info!(account = %account.address, "removing the mail of a deleted account");
        }
        if deleted.len() < CLEANUP_BATCH {
            return Ok(());
        }
    }
}

/// Erases the moves of deleted domains, with their credentials.
async fn remove_moves(stores: &Stores) -> Result<()> {
    let moves = DomainMoveStore::new(stores.mail_db.clone(), stores.cluster_key.clone());
    for (domain, _) in stores.directory.deleted_domains().await? {
        moves.delete(domain).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests;
