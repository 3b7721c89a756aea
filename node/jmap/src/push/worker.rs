//! Elects one node, by a lease, to send all push messages. That node runs a notifier for each account with
//! subscriptions. While no account has a subscription, the lease is not renewed.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use bytes::Bytes;
use sterna_gateway_net::Drain;
use sterna_gateway_net::budget::{Budget, Payer};
use sterna_storage_kv::Watch;
use sterna_storage_kv::lease::{Lease, RENEW_INTERVAL};
use sterna_storage_stores::directory::Directory;
use sterna_storage_stores::mailstore::MailStore;
use sterna_storage_types::{AccountId, Error, Result};
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::task::AbortOnDropHandle;

use super::events::JMAP_PUSH_DELAY;
use super::notifier::{Notifier, NotifierContext, PUSH_DELAY};
use crate::web_push::PushClient;

/// Maximum number of accounts whose states are read for push at the same time.
const PUSH_CONCURRENT_READS: usize = 16;
/// Maximum number of accounts that are watched for push. Each account needs watches on four keys. Further
/// accounts with push subscriptions are only polled, every `JMAP_PUSH_CHECK_INTERVAL`.
const PUSH_WATCHED_ACCOUNTS: usize = 5_000;
/// Page size for listing the accounts that have push subscriptions. Each page takes one transaction.
const PUSH_PAGE_ACCOUNTS: usize = 5_000;

/// Sends all push messages of the installation, as long as this node holds the lease.
pub struct PushWorker {
    context: Arc<NotifierContext>,
    budget: Budget,
    lease: Lease,
    notifiers: HashMap<AccountId, AbortOnDropHandle<()>>,
    /// Revision of the account list from which the notifiers were started; `None` if this node sends nothing.
    revision: Option<Bytes>,
}

impl PushWorker {
    /// Creates the worker of a node.
    pub fn new(store: MailStore, directory: Directory, client: PushClient, budget: Budget) -> Self {
        let lease = store.push_lease();
        let reads = Semaphore::new(PUSH_CONCURRENT_READS);
        let watched = Arc::new(Semaphore::new(PUSH_WATCHED_ACCOUNTS));
        let context = Arc::new(NotifierContext { store, directory, client, reads, watched });
        Self { context, budget, lease, notifiers: HashMap::new(), revision: None }
    }

    /// Runs until the server shuts down, then releases the lease.
    pub async fn run(mut self, drain: Drain) {
        tokio::select! {
            () = self.follow() => {}
            () = drain.started() => {}
        }
        if self.revision.is_some() {
            self.stop_sending();
            // If the release fails, the lease expires by itself.
            let _ = timeout(RENEW_INTERVAL, self.lease.release()).await;
        }
    }

    async fn follow(&mut self) {
        loop {
            // A node that cannot renew the lease stops sending before another node takes over the lease.
            let renewed = timeout(RENEW_INTERVAL, self.renew()).await;
            match renewed
                .unwrap_or_else(|_| Err(Error::Unavailable("renewal of the push lease timed out".into())))
            {
                Ok(watch) => {
                    if !matches!(timeout(RENEW_INTERVAL, watch).await, Ok(Err(_))) {
                        sleep(JMAP_PUSH_DELAY).await;
                        continue;
                    }
                }
                Err(error) => {
                    tracing::debug!(%error, "cannot renew the lease for push, will retry");
                    self.stop_sending();
                }
            }
            sleep(PUSH_DELAY).await;
        }
    }

    /// Renews the lease, and starts and stops notifiers. Returns a watch of the list of accounts.
    async fn renew(&mut self) -> Result<Watch> {
        let store = self.context.store.clone();
        let (revision, watch) = store.watch_push_accounts().await?;
        if store.push_accounts(None, 1).await?.is_empty() || !self.lease.acquire(Instant::now).await? {
            self.stop_sending();
        } else if self.revision != revision {
            let accounts = all_accounts(&store).await?;
            if self.revision.is_none() {
                tracing::info!(
                    accounts = accounts.len(),
                    "push lease acquired, this node now sends all push messages"
                );
            }
            self.notifiers.retain(|account, _| accounts.contains(account));
            for account in accounts {
                let start = || {
                    let notifier = Notifier::new(self.context.clone(), account);
                    tokio::spawn(self.budget.metered(Payer::Account(account), notifier.run()))
                };
                self.notifiers.entry(account).or_insert_with(|| AbortOnDropHandle::new(start()));
            }
            self.revision = revision;
        }
        Ok(watch)
    }

    fn stop_sending(&mut self) {
        self.notifiers.clear();
        self.revision = None;
    }
}

async fn all_accounts(store: &MailStore) -> Result<HashSet<AccountId>> {
    let mut accounts = HashSet::new();
    let mut after = None;
    loop {
        let page = store.push_accounts(after, PUSH_PAGE_ACCOUNTS).await?;
        after = page.last().copied().filter(|_| page.len() == PUSH_PAGE_ACCOUNTS);
        accounts.extend(page);
        if after.is_none() {
            return Ok(accounts);
        }
    }
}
