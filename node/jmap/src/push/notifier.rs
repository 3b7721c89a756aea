//! Notifies the push subscriptions of one account. Each subscription stores hashes of the last states that
//! were sent to it, so another node can continue where this node has stopped.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;
use sterna_gateway_login::session_validity;
use sterna_gateway_net::budget::Budget;
use sterna_node_driver::browser::still_opens_mail;
use sterna_node_groupware::Groupware;
use sterna_storage_directory::{Account, Directory, MaybeStale};
use sterna_storage_kv::Watch;
use sterna_storage_kv::shards::Duty;
use sterna_storage_kv::shards::FairSlots;
use sterna_storage_mail::mailstore::{MailStore, PushSubscription, PushSubscriptions};
use sterna_storage_types::{AccountId, Backoff, Credential, Error, Result, Timestamp};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, sleep, sleep_until};

use super::feed::{Feed, JMAP_PUSH_CHECK_INTERVAL};
use super::states::{AccountChange, States, state_change, wants_collections};
use super::subscription::credential_mark;
use super::webmail;
use crate::protocol::request_budget::RequestBudget;
use crate::store::state::of_content;
use crate::web_push::{PLAINTEXT_OCTETS, PushClient, PushError, PushMessage};

/// How long changes are collected before a push message is sent.
pub(crate) const PUSH_DELAY: Duration = Duration::from_secs(1);
/// Delay after the first failed push message of a subscription. Each further failure doubles it.
const PUSH_RETRY_FIRST: Duration = Duration::from_secs(5);
/// Maximum delay between retries of a push message.
const PUSH_RETRY_LONGEST: Duration = Duration::from_secs(60 * 60);
/// Maximum accounts in one push message. With their states as hashes, they always fit.
const PUSH_MESSAGE_ACCOUNTS: usize = 8;
/// Length of a topic: the most that RFC 8030 §5.4 allows.
const TOPIC_CHARACTERS: usize = 32;

/// State that all notifiers of a node share.
pub(crate) struct NotifierContext {
    pub(crate) store: MailStore,
    pub(crate) directory: Directory,
    pub(crate) groupware: Groupware,
    pub(crate) client: PushClient,
    /// Limits the number of accounts that are read at the same time.
    pub(crate) reads: Semaphore,
    /// Limits the accounts whose states are being read.
    pub(crate) state_reads: FairSlots,
    pub(crate) budget: Budget,
}

/// Notifies the subscriptions of an account.
pub(crate) struct Notifier {
    context: Arc<NotifierContext>,
    account: AccountId,
    /// Permit for the watch of the subscriptions.
    watch_permit: Option<OwnedSemaphorePermit>,
    /// `None` while no subscription gets pushes.
    feed: Option<Feed>,
    /// Subscriptions whose last push has failed, with the time of the next attempt.
    retries: HashMap<[u8; 16], (Backoff, Instant)>,
}

impl Notifier {
    pub(crate) fn new(context: Arc<NotifierContext>, account: AccountId) -> Self {
        Self { context, account, watch_permit: None, feed: None, retries: HashMap::new() }
    }

    /// Runs until it is cancelled.
    pub(crate) async fn run(mut self) {
        loop {
            // The watch is set before the subscriptions are read, so that no change is missed.
            let began = Instant::now();
            let watch = self.watch().await;
            let mut pause = JMAP_PUSH_CHECK_INTERVAL;
            let result = match self.notify().await {
                Err(Error::NotFound(_)) => self.forget_deleted().await,
                result => result,
            };
            if let Err(error) = result.as_ref().and(watch.as_ref()) {
                tracing::debug!(%error, account = %self.account, "cannot look for changes to push, will retry");
                pause = PUSH_RETRY_FIRST;
            }
            let retries = self.retries.values().map(|(_, at)| *at).filter(|at| *at > began);
            let due = retries.fold(Instant::now() + pause, Instant::min);
            let watch = watch.ok().flatten();
            let subscribed = async {
                match watch {
                    // A watch is served by a voter of the cluster. The watch fails if that voter fails, or if
                    // there are too many watches.
                    Some(watch) => {
                        if watch.await.is_err() {
                            sleep(PUSH_RETRY_FIRST).await;
                        }
                    }
                    None => std::future::pending().await,
                }
            };
            let changed = async {
                match self.feed.as_mut().filter(|_| pause == JMAP_PUSH_CHECK_INTERVAL) {
                    Some(feed) => feed.changed().await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                // The delay combines several changes within a short time into one push message.
                () = subscribed => sleep(PUSH_DELAY).await,
                () = changed => sleep(PUSH_DELAY).await,
                () = sleep_until(due) => {}
            }
        }
    }

    /// Returns a watch of the subscriptions, or `None` if there are too many watches already.
    async fn watch(&mut self) -> Result<Option<Watch>> {
        let context = &self.context;
        self.watch_permit = self.watch_permit.take().or_else(|| context.client.watches.permit());
        if self.watch_permit.is_none() {
            return Ok(None);
        }
        let _permit = context.reads.acquire().await;
        context.store.watch_push_subscriptions(self.account).await.map(Some)
    }

    async fn forget_deleted(&mut self) -> Result<()> {
        self.feed = None;
        match self.context.store.push_subscriptions(self.account).await {
            Err(Error::NotFound(_)) => self.context.store.forget_push_account(self.account).await,
            result => result.map(drop),
        }
    }

    /// Destroys the subscriptions that have expired or were revoked. Sends each verified subscription the
    /// changes that it has not received yet.
    async fn notify(&mut self) -> Result<()> {
        let context = self.context.clone();
        let id = self.account;
        let permit = context.reads.acquire().await;
        let all = context.store.push_subscriptions(id).await?.list;
        self.retries.retain(|id, _| all.iter().any(|one| one.id == *id));
        let MaybeStale { found: account, is_current } =
            context.directory.account_of_enabled_domain(id).await?;
        if !is_current {
            return Err(Error::Unavailable("the directory returned a possibly stale account".into()));
        }
        let now = Timestamp::now();
        let mut live = Vec::new();
        for one in all {
            if one.expires <= now {
                // The expiry is checked again in the transaction, because the client may have extended the
                // subscription meanwhile.
                self.change(|all| all.list.retain(|one| one.expires > now)).await?;
            } else if self.is_revoked(account.as_deref(), &one).await? {
                self.destroy(&one, "its credential is revoked").await?;
            } else if one.is_verified && account.as_ref().is_some_and(|account| account.may_log_in()) {
                live.push(one);
            }
        }
        let Some(account) = account.filter(|_| !live.is_empty()) else {
            self.feed = None;
            return Ok(());
        };
        // Reading the states waits for the account's share of the budget.
        drop(permit);
        let slot = context.state_reads.take(Some(account.domain)).await;
        let is_wanted = live.iter().any(|one| wants_collections(one.types.as_deref()));
        self.feed.take_if(|feed| feed.has_collections() != is_wanted);
        let groupware = is_wanted.then(|| context.groupware.clone());
        let watches = Some(context.client.watches.clone());
        let new = || Feed::new(context.store.clone(), context.directory.clone(), groupware, id, watches);
        let feed = self.feed.get_or_insert_with(new);
        let user = account.clone();
        let read = |budget: RequestBudget| async move { feed.read(&budget, &user).await };
        let states = Box::pin(RequestBudget::run(&context.budget, read)).await;
        let states = states.map_err(|error| Error::Unavailable(format!("{error:?}").into()))?;
        drop(slot);
        for one in &live {
            self.push(&account, one, &states).await?;
        }
        Ok(())
    }

    /// Returns whether the subscription's credential is no longer valid. `account` is `None` while the
    /// account's domain is disabled.
    async fn is_revoked(&mut self, account: Option<&Account>, one: &PushSubscription) -> Result<bool> {
        if account.is_some_and(|account| credential_mark(account, one.credential) != one.credential_mark) {
            // The mark may be the id of a session of the webmail.
            let is_open = one.credential == Credential::Token
                && still_opens_mail(&self.context.directory, self.account, one.credential_mark).await?;
            return Ok(!is_open);
        }
        match one.credential {
            Credential::AppPassword(id) => {
                let password = self.context.directory.app_password(self.account, id).await?;
                Ok(password.is_none_or(|password| password.restrictions.is_expired(Timestamp::now())))
            }
            other => {
                let Some(account) = account else { return Ok(false) };
                let domain = self.context.directory.domain_by_id(account.domain).await?;
                Ok(domain.is_some_and(|domain| !session_validity::is_usable(other, account, &domain)))
            }
        }
    }

    async fn push(&mut self, account: &Account, one: &PushSubscription, states: &States) -> Result<()> {
        let mut changes = states.since(&one.notified, one.types.as_deref());
        let mut position = None;
        if webmail::is_subscriber(account, one) {
            (changes, position) =
                Box::pin(webmail::changes(&self.context.store, account.id, one, states)).await?;
        }
        let record = |all: &mut PushSubscriptions| {
            for stored in all.list.iter_mut().filter(|stored| stored.id == one.id) {
                stored.notified = states.hashes();
                stored.notified.extend(position);
            }
        };
        if changes.is_empty() {
            let has_moved = position.is_some_and(|position| !one.notified.contains(&position));
            return if has_moved { self.change(record).await } else { Ok(()) };
        }
        if self.retries.get(&one.id).is_some_and(|(_, at)| *at > Instant::now())
            || one.expires <= Timestamp::now()
        {
            return Ok(());
        }
        let mut sent = Ok(());
        for accounts in changes.chunks(PUSH_MESSAGE_ACCOUNTS) {
            let is_urgent = accounts.iter().any(|(_, types)| types.contains_key("EmailDelivery"));
            let new = PushMessage { text: message(accounts), topic: Some(topic(one, accounts)), is_urgent };
            sent = self.context.client.send(account.domain, &one.url, one.keys.as_ref(), new).await;
            if sent.is_err() {
                break;
            }
        }
        match sent {
            Ok(()) => {
                self.retries.remove(&one.id);
                Duty::Push.count_done(1);
                self.change(record).await
            }
            Err(PushError::Gone) => self.destroy(one, "the push service reports it as gone").await,
            Err(PushError::Failed { reason, retry_after }) => {
                let first = (Backoff::new(PUSH_RETRY_FIRST, PUSH_RETRY_LONGEST), Instant::now());
                let (backoff, at) = self.retries.entry(one.id).or_insert(first);
                let wanted = retry_after.unwrap_or(Duration::ZERO).min(PUSH_RETRY_LONGEST);
                let delay = backoff.next_delay().max(wanted);
                *at = Instant::now() + delay;
                tracing::info!(account = %self.account, reason, retry_s = delay.as_secs(), "cannot send a push message");
                Ok(())
            }
        }
    }

    async fn destroy(&mut self, one: &PushSubscription, reason: &str) -> Result<()> {
        self.change(|all| all.list.retain(|stored| stored.id != one.id)).await?;
        tracing::info!(account = %self.account, reason, "push subscription destroyed");
        Ok(())
    }

    async fn change(&mut self, change: impl Fn(&mut PushSubscriptions) + Send + Sync) -> Result<()> {
        self.context.store.change_push_subscriptions(self.account, change).await
    }
}

/// Returns the topic of a message. It replaces only one with the same accounts and types, so that a device that was
/// offline misses no change. The subscription's random id keeps them from the push service.
fn topic(one: &PushSubscription, changes: &[AccountChange]) -> String {
    let mut hasher = blake3::Hasher::new();
    hasher.update(&one.id);
    for (account, types) in changes {
        for name in types.keys() {
            hasher.update(format!("{account} {name} ").as_bytes());
        }
    }
    hasher.finalize().to_hex()[..TOPIC_CHARACTERS].to_owned()
}

/// Returns a `StateChange` as text. The state strings grow with the number of mailboxes. If they are too long
/// for a push service, they are replaced by hashes. The client then sees that the hashes differ from its own
/// states, and asks for the changes.
fn message(changes: &[AccountChange]) -> String {
    let mut change = state_change(changes);
    if change.to_string().len() > PLAINTEXT_OCTETS {
        let accounts =
            change["changed"].as_object_mut().into_iter().flat_map(|accounts| accounts.values_mut());
        for state in accounts.filter_map(Value::as_object_mut).flat_map(|types| types.values_mut()) {
            *state = of_content(&*state).into();
        }
    }
    change.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::push::states::TYPES;

    #[test]
    fn long_states_fit_into_push_message() {
        let text = |state: &str| {
            let mut states = States::default();
            for account in (0..PUSH_MESSAGE_ACCOUNTS as u64).map(|number| AccountId(u64::MAX - number)) {
                TYPES.into_iter().for_each(|name| states.set(account, name, state.to_owned()));
            }
            message(&states.since(&[], None))
        };
        assert!(text("short").contains(r#""Email":"short""#));
        let one = text(&"a".repeat(2000));
        let other = text(&"b".repeat(2000));
        assert!(one.len() <= PLAINTEXT_OCTETS && one != other, "{one}");
    }
}
