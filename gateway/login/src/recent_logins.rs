//! Collects the logins of mail programs in memory, and stores them in batches. No login waits for a commit.
//! An account's logins with the same protocol, IP address and credential are stored only once per
//! `LOGIN_RECORD_INTERVAL`.

use std::collections::{HashMap, HashSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use sterna_gateway_net::ip_network::{network_key, source_key};
use sterna_storage_kv::shards::{FailureLog, Outcome, Shards, Work, Worker};
use sterna_storage_mail::mailstore::{LoginHistory, MailStore, RECENT_LOGINS, RecentLogin};
use sterna_storage_types::{AccountId, Credential, Result, Timestamp, boxed};
use tokio::time::Instant;

/// A node records identical logins only once within this interval. Logins are identical if they have the same
/// account, protocol, IP address and credential.
const LOGIN_RECORD_INTERVAL: Duration = Duration::from_secs(15 * 60);
/// Maximum number of logins that a node remembers in order to detect repetitions. Each takes about 64 octets.
/// When the limit is reached, the node forgets them all.
const LOGIN_RECORDED_ENTRIES: usize = 200_000;
/// Interval at which a node stores the recorded logins.
const LOGIN_STORE_INTERVAL: Duration = Duration::from_secs(5);
/// How long the shutdown waits for the remaining logins to be stored.
const LOGIN_LAST_STORE_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum number of accounts with logins that have not yet been stored.
///
/// Past the limit: logins of further accounts succeed but are not recorded.
const LOGIN_PENDING_ACCOUNTS: usize = 10_000;
/// Number of accounts for which logins are stored in one transaction.
const LOGIN_BATCH_ACCOUNTS: usize = 200;
/// How long a source counts as known after a successful login.
///
/// Past the limit: the source counts as new.
pub(super) const SOURCE_KNOWN: Duration = Duration::from_secs(30 * 24 * 60 * 60);
/// Timeout for reading an account's login history, if that only decides the order of password checks. After a
/// timeout the source is treated as unknown.
pub(super) const KNOWN_SOURCE_TIMEOUT: Duration = Duration::from_millis(200);

/// Stands in place of the protocol for a browser's login, which is stored only so that its source is known.
const BROWSER: &str = "browser";

/// Pause between two batches of the removal of password hints, so that it does not compete with mail.
const HINT_BATCH_INTERVAL: Duration = Duration::from_millis(100);

/// The recent logins of all accounts. Cheap to clone.
#[derive(Clone, Default)]
pub struct RecentLogins(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    /// Logins that were recorded in the current `LOGIN_RECORD_INTERVAL`.
    recorded: HashSet<(AccountId, &'static str, IpAddr, Credential)>,
    /// Logins that are not stored yet, oldest first.
    pending: HashMap<AccountId, Vec<RecentLogin>>,
    /// Hints of verified passwords. A hint is a few bits of a keyed hash of the password. It is stored with
    /// its account's next logins, so it needs no commit of its own.
    hints: HashMap<AccountId, u8>,
    /// Whether stored hints are kept. Otherwise [`RecentLogins::hint_removal`] removes them.
    keeps_hints: bool,
    /// The store for logins; set while [`RecentLogins::worker`] runs.
    store: Option<MailStore>,
}

impl State {
    fn pending_histories(&self) -> Vec<(AccountId, LoginHistory)> {
        let history = |(account, logins): (&AccountId, &Vec<RecentLogin>)| {
            (
                *account,
                LoginHistory { logins: logins.clone(), password_hint: self.hints.get(account).copied() },
            )
        };
        self.pending.iter().map(history).collect()
    }
}

/// Returns whether the history has a recent login from this source.
pub(super) fn has_source(history: &LoginHistory, source: IpAddr) -> bool {
    has_login(history, source, source_key)
}

/// Like [`has_source`], for the source's IPv4 /24 or IPv6 /48.
pub(super) fn has_network(history: &LoginHistory, source: IpAddr) -> bool {
    has_login(history, source, network_key)
}

fn has_login(history: &LoginHistory, source: IpAddr, key: fn(IpAddr) -> IpAddr) -> bool {
    let since = Timestamp::now().minus(SOURCE_KNOWN);
    history.logins.iter().any(|login| login.at > since && key(login.source) == key(source))
}

/// Removes all stored password hints. Each node does this once after its start, because a node with another
/// setting or release may have stored hints until then.
struct HintRemoval {
    store: MailStore,
    after: Option<Bytes>,
    hints: usize,
}

#[boxed]
impl Work for HintRemoval {
    async fn round(&mut self, _: &Shards) -> Result<Outcome> {
        let (removed, next) = match self.store.remove_password_hints(self.after.as_ref()).await {
            Err(error) if !error.is_temporary() => {
                // Meaning: the next start tries again.
                // Remedy: see the lines on storage.
                tracing::warn!(%error, "cannot remove stored password hints");
                return Ok(Outcome::ENDED);
            }
            result => result?,
        };
        self.hints += removed;
        self.after = next;
        if self.after.is_some() {
            return Ok(Outcome::BEHIND);
        }
        if self.hints > 0 {
            // Meaning: after a start, while `login.stored_hints` is off.
            tracing::info!(hints = self.hints, "stored password hints removed");
        }
        Ok(Outcome::ENDED)
    }
}

/// Stores the pending logins.
struct Writer {
    logins: RecentLogins,
    store: MailStore,
    /// When the current `LOGIN_RECORD_INTERVAL` has begun.
    began: Instant,
}

#[boxed]
impl Work for Writer {
    async fn round(&mut self, _: &Shards) -> Result<Outcome> {
        if self.began.elapsed() >= LOGIN_RECORD_INTERVAL {
            self.began = Instant::now();
            self.logins.0.lock().recorded = HashSet::new();
        }
        self.logins.store_pending(&self.store).await?;
        Ok(Outcome::CAUGHT_UP)
    }

    /// If the cluster has no quorum, this write fails and the pending logins are lost.
    async fn last_round(&mut self) -> Result<()> {
        self.logins.0.lock().store = None;
        self.logins.store_pending(&self.store).await
    }
}

#[boxed]
impl RecentLogins {
    pub(super) fn new(keeps_hints: bool) -> Self {
        Self(Arc::new(Mutex::new(State { keeps_hints, ..State::default() })))
    }

    /// Records a login, unless it repeats a recent login or too many logins wait to be stored.
    pub(super) fn record(
        &self,
        account: AccountId,
        protocol: &'static str,
        source: IpAddr,
        credential: Credential,
    ) {
        let source = source.to_canonical();
        let key = (account, protocol, source, credential);
        let mut state = self.0.lock();
        if state.recorded.contains(&key) {
            return;
        }
        let is_full = match state.pending.get(&account) {
            Some(pending) => pending.len() >= RECENT_LOGINS,
            None => state.pending.len() >= LOGIN_PENDING_ACCOUNTS,
        };
        if is_full {
            return;
        }
        if state.recorded.len() >= LOGIN_RECORDED_ENTRIES {
            state.recorded.clear();
        }
        state.recorded.insert(key);
        let login = RecentLogin { protocol: protocol.to_owned(), source, credential, at: Timestamp::now() };
        state.pending.entry(account).or_default().push(login);
    }

    /// Records that a browser has opened a session.
    pub fn record_browser(&self, account: AccountId, source: IpAddr) {
        self.record(account, BROWSER, source, Credential::Password);
    }

    /// Returns the logins of an account's mail programs on all nodes, newest first. Logins on other nodes appear
    /// only after those nodes have stored them.
    pub async fn list(&self, store: &MailStore, account: AccountId) -> Result<Vec<RecentLogin>> {
        let mut logins = self.read(store, account).await?.logins;
        logins.retain(|login| login.protocol != BROWSER);
        Ok(RecentLogin::newest(logins, Timestamp::now()))
    }

    async fn read(&self, store: &MailStore, account: AccountId) -> Result<LoginHistory> {
        // Read the pending logins before the stored ones. A login stays pending until it is stored, so this
        // order misses none.
        let pending = self.0.lock().pending.get(&account).cloned().unwrap_or_default();
        let stored = store.login_history(account).await?;
        Ok(LoginHistory { logins: [pending, stored.logins].concat(), ..stored })
    }

    /// Records the hint of a password that was just verified.
    pub(super) fn record_hint(&self, account: AccountId, hint: u8) {
        let hints = &mut self.0.lock().hints;
        if hints.len() >= LOGIN_RECORDED_ENTRIES {
            hints.clear();
        }
        hints.insert(account, hint);
    }

    /// Returns the account's login history on all nodes, or `None` if the store cannot be read in time.
    pub(super) async fn history(&self, account: AccountId, timeout: Duration) -> Option<LoginHistory> {
        let Some(store) = self.0.lock().store.clone() else { return Some(LoginHistory::default()) };
        tokio::time::timeout(timeout, self.read(&store, account)).await.ok()?.ok()
    }

    /// Sets the store, and returns the worker that stores the pending logins at intervals and at shutdown.
    pub fn worker(&self, store: MailStore) -> Worker {
        self.0.lock().store = Some(store.clone());
        let writer = Writer { logins: self.clone(), store, began: Instant::now() };
        Worker::new("recent_logins", LOGIN_STORE_INTERVAL, Box::new(writer))
            .waiting_first()
            .on_failure(FailureLog::Debug("cannot store recent logins, will retry"))
            .with_shutdown_timeout(LOGIN_LAST_STORE_TIMEOUT)
    }

    /// Returns the worker that removes the stored password hints; `None` if hints are kept.
    pub fn hint_removal(&self, store: MailStore) -> Option<Worker> {
        let removal = HintRemoval { store, after: None, hints: 0 };
        let worker = Worker::new("password_hints", HINT_BATCH_INTERVAL, Box::new(removal))
            .retrying_after(LOGIN_STORE_INTERVAL)
            .on_failure(FailureLog::Debug("cannot remove stored password hints, will retry"));
        let keeps_hints = self.0.lock().keeps_hints;
        (!keeps_hints).then_some(worker)
    }

    /// Fails only with a temporary error. The logins then stay pending.
    async fn store_pending(&self, store: &MailStore) -> Result<()> {
        let all = self.0.lock().pending_histories();
        for batch in all.chunks(LOGIN_BATCH_ACCOUNTS) {
            match store.add_logins(batch, Timestamp::now()).await {
                Ok(()) => {}
                Err(error) if error.is_temporary() => return Err(error),
                // Meaning: these logins are missing from the lists of recent logins.
                // Remedy: see `error`.
                Err(error) => tracing::warn!(%error, "cannot store recent logins, dropping them"),
            }
            let mut state = self.0.lock();
            for (account, stored) in batch {
                let mut pending = state.pending.remove(account).unwrap_or_default();
                pending.retain(|login| !stored.logins.contains(login));
                if state.hints.get(account) == stored.password_hint.as_ref() {
                    state.hints.remove(account);
                }
                state.pending.extend((!pending.is_empty()).then_some((*account, pending)));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use sterna_storage_bodies::{BodyStore, BodyStoreConfig};
    use sterna_storage_kv::{Database, MemoryEngine};
    use sterna_storage_mail::mailstore::MailStoreConfig;
    use sterna_storage_types::{DomainId, Secret};
    use tokio_util::sync::CancellationToken;

    use super::*;

    const HOME: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 1);

    #[tokio::test]
    async fn logins_share_commits_and_repeats_cause_none() {
        let folder = tempfile::tempdir().expect("a folder");
        let db = Database::new(MemoryEngine::new());
        let objects = BodyStore::local_folder(folder.path()).await.expect("a folder");
        let bodies = BodyStore::open(db.clone(), objects, Secret::new([7; 32]), BodyStoreConfig::default());
        let store = MailStore::new(db.clone(), bodies.await.expect("opens"), MailStoreConfig::default());
        let accounts: Vec<_> = (1..=50).map(|id| (AccountId(id), DomainId(1))).collect();
        store.add_accounts(&accounts).await.expect("made");
        let version = async || db.begin().read_version().await.expect("reads");
        let one = RecentLogins::default();
        let other = RecentLogins::default();
        let ann = AccountId(1);
        let log_in = |source: IpAddr| {
            accounts
                .iter()
                .for_each(|(account, _)| one.record(*account, "imap", source, Credential::Password));
        };
        let count = async |node: &RecentLogins| node.list(&store, ann).await.expect("lists").len();

        let before = version().await;
        log_in(HOME.into());
        assert_eq!((count(&one).await, count(&other).await, version().await), (1, 0, before));
        one.store_pending(&store).await.expect("stored");
        assert_eq!((count(&one).await, count(&other).await), (1, 1));

        let before = version().await;
        log_in(HOME.into());
        log_in(HOME.to_ipv6_mapped().into());
        one.store_pending(&store).await.expect("stored");
        assert_eq!(version().await, before);

        other.record(ann, "smtp", HOME.into(), Credential::Token);
        let stop = CancellationToken::new();
        let mut running = other.worker(store.clone()).run(Shards::all(), stop.clone());
        assert!(futures::poll!(&mut running).is_pending());
        let history = other.history(AccountId(2), Duration::from_secs(60)).await.expect("reads");
        assert!(has_source(&history, HOME.to_ipv6_mapped().into()), "includes the other node's login");
        assert!(!has_source(&history, Ipv4Addr::new(192, 0, 2, 2).into()));
        stop.cancel();
        running.await;
        assert_eq!(count(&one).await, 2, "stored at the shutdown");
    }

    #[tokio::test]
    async fn removal_of_hints_spans_batches_and_keeps_logins() {
        let folder = tempfile::tempdir().expect("a folder");
        let db = Database::new(MemoryEngine::new());
        let objects = BodyStore::local_folder(folder.path()).await.expect("a folder");
        let bodies = BodyStore::open(db.clone(), objects, Secret::new([7; 32]), BodyStoreConfig::default());
        let store = MailStore::new(db, bodies.await.expect("opens"), MailStoreConfig::default());
        let accounts: Vec<_> = (1..=600).map(|id| (AccountId(id), DomainId(1))).collect();
        let logins = RecentLogins::new(true);
        for batch in accounts.chunks(50) {
            store.add_accounts(batch).await.expect("made");
        }
        for (account, _) in &accounts {
            logins.record_hint(*account, 7);
            logins.record(*account, "imap", HOME.into(), Credential::Password);
        }
        logins.store_pending(&store).await.expect("stored");
        let (removed, next) = store.remove_password_hints(None).await.expect("removes");
        assert!((1..accounts.len()).contains(&removed) && next.is_some(), "{removed} in one batch");
        let removal = RecentLogins::new(false).hint_removal(store.clone()).expect("hints are off");
        removal.run(Shards::all(), CancellationToken::new()).await;
        for (account, _) in accounts {
            let history = store.login_history(account).await.expect("reads");
            assert_eq!((history.password_hint, history.logins.len()), (None, 1));
        }
    }

    #[test]
    fn pending_logins_are_limited() {
        let logins = RecentLogins::default();
        for host in 0..=255 {
            logins.record(AccountId(0), "imap", Ipv4Addr::new(192, 0, 2, host).into(), Credential::Password);
        }
        for id in 1..2 * LOGIN_PENDING_ACCOUNTS as u64 {
            logins.record(AccountId(id), "imap", HOME.into(), Credential::Password);
        }
        let pending = &logins.0.lock().pending;
        assert_eq!((pending.len(), pending[&AccountId(0)].len()), (LOGIN_PENDING_ACCOUNTS, RECENT_LOGINS));
    }
}
