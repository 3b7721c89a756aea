//! Runs a notifier for each account of this node's shards that has subscriptions.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use sterna_gateway_net::Drain;
use sterna_gateway_net::budget::{Budget, Payer};
use sterna_storage_directory::Directory;
use sterna_storage_kv::Watch;
use sterna_storage_kv::shards::{ShardSet, Shards};
use sterna_storage_mail::mailstore::MailStore;
use sterna_storage_types::{AccountId, Result, boxed};
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::task::AbortOnDropHandle;

use super::events::JMAP_PUSH_DELAY;
use super::feed::WatchLimit;
use super::notifier::{Notifier, NotifierContext, PUSH_DELAY};
use crate::web_push::PushClient;

/// Maximum number of accounts whose states are read for push at the same time.
const PUSH_CONCURRENT_READS: usize = 16;
/// Maximum number of watches for push. A user needs three, and one for each shared account. What gets no watch is only
/// polled, every `JMAP_PUSH_CHECK_INTERVAL`.
const PUSH_WATCHES: usize = 20_000;
/// Page size for listing the accounts that have push subscriptions. Each page takes one transaction.
const PUSH_PAGE_ACCOUNTS: usize = 5_000;

/// How often the list of accounts is checked, in case its watch does not fire.
const PUSH_LIST_INTERVAL: Duration = Duration::from_secs(5);

/// Sends the push messages of this node's shards.
pub struct PushWorker {
    context: Arc<NotifierContext>,
    shards: Shards,
    notifiers: HashMap<AccountId, AbortOnDropHandle<()>>,
    /// The revision of the account list and the shards from which the notifiers were started.
    started: Option<(Option<Bytes>, ShardSet)>,
}

#[boxed]
impl PushWorker {
    /// Creates the worker of a node.
    pub fn new(
        store: MailStore,
        directory: Directory,
        client: PushClient,
        budget: Budget,
        shards: Shards,
    ) -> Self {
        let reads = Semaphore::new(PUSH_CONCURRENT_READS);
        let watches = WatchLimit::new(PUSH_WATCHES);
        let context = Arc::new(NotifierContext { store, directory, client, reads, budget, watches });
        Self { context, shards, notifiers: HashMap::new(), started: None }
    }

    /// Runs until the server shuts down.
    pub async fn run(mut self, drain: Drain) {
        tokio::select! {
            () = self.follow() => {}
            () = drain.started() => {}
        }
    }

    async fn follow(&mut self) {
        loop {
            let begun = Instant::now();
            let owned = self.shards.owned();
            match self.update(owned).await {
                Ok(watch) => {
                    self.shards.caught_up(begun);
                    let has_failed = tokio::select! {
                        watched = timeout(PUSH_LIST_INTERVAL, watch) => matches!(watched, Ok(Err(_))),
                        () = self.shards.changed_from(owned) => continue,
                    };
                    sleep(if has_failed { PUSH_DELAY } else { JMAP_PUSH_DELAY }).await;
                }
                Err(error) => {
                    tracing::debug!(%error, "cannot list the accounts for push, will retry");
                    // Other nodes take the shards of a node that cannot reach the store.
                    self.notifiers.clear();
                    self.started = None;
                    sleep(PUSH_DELAY).await;
                }
            }
        }
    }

    /// Starts and stops notifiers. Returns a watch of the list of accounts.
    async fn update(&mut self, owned: ShardSet) -> Result<Watch> {
        let store = self.context.store.clone();
        let (revision, watch) = store.watch_push_accounts().await?;
        let wanted = Some((revision, owned));
        if self.started != wanted {
            let mut accounts = all_accounts(&store).await?;
            accounts.retain(|account| owned.has_account(*account));
            if self.notifiers.is_empty() && !accounts.is_empty() {
                tracing::info!(accounts = accounts.len(), "this node now sends push messages");
            }
            self.notifiers.retain(|account, _| accounts.contains(account));
            for account in accounts {
                let start = || {
                    let notifier = Notifier::new(self.context.clone(), account);
                    tokio::spawn(self.context.budget.metered(Payer::Account(account), notifier.run()))
                };
                self.notifiers.entry(account).or_insert_with(|| AbortOnDropHandle::new(start()));
            }
            self.started = wanted;
        }
        Ok(watch)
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
