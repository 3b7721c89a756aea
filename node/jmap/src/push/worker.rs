//! Runs a notifier for each account of this node's shards that has subscriptions.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use sterna_gateway_net::budget::{Budget, Payer};
use sterna_node_groupware::Groupware;
use sterna_storage_directory::Directory;
use sterna_storage_kv::Watch;
use sterna_storage_kv::shards::{
    Duty, FailureLog, FairSlots, Outcome, ShardSet, Shards, Work, Worker, wait_for_watch,
};
use sterna_storage_mail::mailstore::MailStore;
use sterna_storage_types::{AccountId, Result, boxed};
use tokio::sync::Semaphore;
use tokio_util::task::AbortOnDropHandle;

use super::events::JMAP_PUSH_DELAY;
use super::notifier::{Notifier, NotifierContext, PUSH_DELAY};
use crate::web_push::PushClient;

/// Maximum number of accounts whose states are read for push at the same time, for one domain. A node reads
/// twice as many.
const PUSH_CONCURRENT_READS: usize = 16;

/// How often the list of accounts is checked, in case its watch does not fire.
const PUSH_LIST_INTERVAL: Duration = Duration::from_secs(30);

struct PushWorker {
    context: Arc<NotifierContext>,
    notifiers: HashMap<AccountId, AbortOnDropHandle<()>>,
    /// The revision of the account list and the shards from which the notifiers were started.
    started: Option<(Option<Bytes>, ShardSet)>,
    /// Fires when the list of accounts changes.
    watch: Option<Watch>,
}

#[boxed]
impl Work for PushWorker {
    async fn round(&mut self, shards: &Shards) -> Result<Outcome> {
        match self.update(shards.owned()).await {
            Ok(watch) => self.watch = Some(watch),
            Err(error) => {
                // Other nodes take the shards of a node that cannot reach the store.
                self.notifiers.clear();
                self.started = None;
                return Err(error);
            }
        }
        Ok(Outcome::CAUGHT_UP)
    }

    async fn woken(&mut self) {
        wait_for_watch(self.watch.take(), PUSH_DELAY).await;
    }
}

/// Returns the worker that sends the push messages of this node's shards.
pub fn push_worker(
    store: MailStore,
    directory: Directory,
    groupware: Groupware,
    client: PushClient,
    budget: Budget,
) -> Worker {
    let reads = Semaphore::new(PUSH_CONCURRENT_READS);
    let state_reads = FairSlots::new(2 * PUSH_CONCURRENT_READS, PUSH_CONCURRENT_READS);
    let context =
        Arc::new(NotifierContext { store, directory, groupware, client, reads, state_reads, budget });
    let work = PushWorker { context, notifiers: HashMap::new(), started: None, watch: None };
    Worker::new("push", PUSH_LIST_INTERVAL, Box::new(work))
        .on_duty(Duty::Push)
        .with_wake_delay(JMAP_PUSH_DELAY)
        .retrying_after(PUSH_DELAY)
        .on_failure(FailureLog::Debug("cannot list the accounts for push, will retry"))
}

impl PushWorker {
    /// Starts and stops notifiers. Returns a watch of the list of accounts.
    async fn update(&mut self, owned: ShardSet) -> Result<Watch> {
        let store = self.context.store.clone();
        let (revision, watch) = store.watch_push_accounts().await?;
        let wanted = Some((revision, owned));
        if self.started != wanted {
            let accounts: HashSet<AccountId> = store.push_accounts(owned).await?.into_iter().collect();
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
