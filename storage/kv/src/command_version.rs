//! One read version for all transactions of a client's command (`docs/develop/decisions.md#round-trips`).
//!
//! A command must see every commit that was acknowledged before it began. Any read version or commit that
//! this node has requested since then includes those commits. A transaction of the command therefore reads at
//! the newest version that the node knows, without asking for another one.

use std::cell::Cell;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::engine::Version;
use crate::leader_call::KnownReads;

/// Longest time for which a version is used for new transactions. An engine that is short of memory keeps a
/// version for only half a second.
const REUSE_TIME: Duration = Duration::from_millis(400);

tokio::task_local! {
    static COMMAND: Command;
}

/// The command that the running task executes.
struct Command {
    /// Identifies the database. Transactions of other databases are not affected.
    newest: Arc<NewestVersion>,
    /// The command's transactions must see all commits that were acknowledged before this time.
    since: Cell<Option<Instant>>,
    /// Set if the version that the local replica had at `since` suffices instead.
    follows_replica: Cell<bool>,
}

/// The newest version that the transactions of a database have seen.
#[derive(Default)]
pub(crate) struct NewestVersion {
    seen: Mutex<Option<SeenVersion>>,
    pub(crate) known: Arc<KnownReads>,
}

#[derive(Clone, Copy)]
pub(crate) struct SeenVersion {
    pub(crate) version: Version,
    /// The version includes all commits that were acknowledged before this time.
    pub(crate) requested: Instant,
    received: Instant,
}

impl NewestVersion {
    /// Runs `work` as one command, which sees all commits before `since`. With `None`, any recent version will do.
    pub(crate) fn command<F: Future>(
        self: &Arc<Self>,
        since: Option<Instant>,
        work: F,
    ) -> impl Future<Output = F::Output> + use<F> {
        let follows_replica = Cell::new(false);
        COMMAND.scope(Command { newest: self.clone(), since: Cell::new(since), follows_replica }, work)
    }

    /// Runs `work` as one command, which sees at least this version of the local replica. With `None`, it sees all
    /// commits until now.
    pub(crate) fn command_at<F: Future>(
        self: &Arc<Self>,
        replica: Option<Version>,
        work: F,
    ) -> impl Future<Output = F::Output> + use<F> {
        let since = Cell::new(Some(Instant::now()));
        let follows_replica = Cell::new(replica.is_some_and(|version| self.raise(version)));
        COMMAND.scope(Command { newest: self.clone(), since, follows_replica }, work)
    }

    /// Makes a version of the local replica the newest one, so that other commands find the records of whatever
    /// is read at it. Returns false if no version or a higher one is known.
    pub(crate) fn raise(&self, version: Version) -> bool {
        let mut newest = self.seen.lock();
        let Some(known) = newest.as_mut().filter(|known| known.version <= version) else { return false };
        known.version = version;
        known.received = Instant::now();
        true
    }

    /// Records a new read version, or the version of a commit.
    pub(crate) fn record(&self, version: Version, requested: Instant) {
        let mut newest = self.seen.lock();
        let mut seen = SeenVersion { version, requested, received: Instant::now() };
        // Answers to concurrent requests arrive in any order. An answer to a later request counts even if it
        // is lower, because versions go back after a data loss.
        if let Some(known) = newest.filter(|known| requested <= known.received) {
            seen = if known.version >= version { known } else { seen };
            seen.requested = requested.max(known.requested);
        }
        *newest = Some(seen);
    }

    /// Returns whether a command is running, and needs a new version for its next transaction.
    pub(crate) fn is_awaited(self: &Arc<Self>) -> bool {
        COMMAND.try_with(|command| Arc::ptr_eq(&command.newest, self)).unwrap_or(false)
            && self.reusable().is_none()
    }

    /// Returns the version for a transaction of the running command, if no new one is needed.
    pub(crate) fn reusable(self: &Arc<Self>) -> Option<SeenVersion> {
        let needs = |command: &Command| {
            Arc::ptr_eq(&command.newest, self).then(|| (command.since.get(), command.follows_replica.get()))
        };
        let (since, follows_replica) = COMMAND.try_with(needs).ok()??;
        if let Some(requested) = since.filter(|since| follows_replica && since.elapsed() < REUSE_TIME) {
            return self.seen.lock().map(|seen| SeenVersion { requested, ..seen });
        }
        self.seen.lock().filter(|seen| Some(seen.requested) > since && seen.requested.elapsed() < REUSE_TIME)
    }
}

/// Makes the running command's next transaction see all commits until now, such as one that it has
/// conflicted with.
pub(crate) fn renew() {
    // Outside of a command, each transaction gets a new version anyway.
    let _ = COMMAND.try_with(|command| {
        command.since.set(Some(Instant::now()));
        command.follows_replica.set(false);
    });
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::testing::distant::DistantEngine;
    use crate::testing::voter::VoterEngine;
    use crate::{Database, MemoryEngine};

    async fn set(database: &Database, value: &'static str) {
        let mut tx = database.begin();
        tx.set("key", value);
        tx.commit().await.expect("commits");
    }

    async fn get(database: &Database) -> Bytes {
        database.begin().get(b"key").await.expect("reads").expect("set")
    }

    #[tokio::test]
    async fn command_sees_earlier_own_and_conflicting_commits() {
        let engine = DistantEngine::new();
        let here = Database::new(engine.clone());
        let other_node = Database::new(engine);
        set(&here, "old").await;
        set(&other_node, "earlier").await;
        let command = async {
            assert_eq!(get(&here).await, "earlier");
            set(&here, "own").await;
            assert_eq!(get(&here).await, "own");

            set(&other_node, "seen by another task").await;
            let clone = here.clone();
            let seen = tokio::spawn(async move { get(&clone).await }).await.expect("joins");
            assert_eq!(get(&here).await, seen);

            let mut tx = here.begin();
            tx.get(b"key").await.expect("reads");
            tx.set("key", "lost");
            set(&other_node, "conflicting").await;
            assert!(tx.commit().await.is_err());
            assert_eq!(get(&here).await, "conflicting");
        };
        here.command(command).await;
    }

    #[tokio::test]
    async fn replica_version_serves_only_its_own_command() {
        let newest = Arc::new(NewestVersion::default());
        let reused = || async { newest.reusable().map(|seen| seen.version) };
        assert_eq!(newest.command_at(Some(Version(5)), reused()).await, None);
        let earlier = Instant::now();
        newest.record(Version(3), earlier);
        assert_eq!(newest.command_at(Some(Version(2)), reused()).await, None);
        assert_eq!(newest.command_at(Some(Version(5)), reused()).await, Some(Version(5)));
        assert_eq!(newest.command(Some(Instant::now()), reused()).await, None);
        newest.record(Version(4), earlier);
        assert_eq!(newest.seen.lock().map(|seen| seen.version), Some(Version(5)));
        let conflicting = async {
            renew();
            reused().await
        };
        assert_eq!(newest.command_at(Some(Version(6)), conflicting).await, None);
    }

    #[tokio::test]
    async fn optimistic_work_starts_at_replica() {
        let store = MemoryEngine::new();
        let here = Database::new(VoterEngine::new(store.clone()));
        set(&here, "old").await;
        set(&Database::new(store), "applied").await;
        assert_eq!(here.optimistic(get(&here)).await, "applied");
    }

    #[test]
    fn only_later_request_lowers_version() {
        let newest = NewestVersion::default();
        let version = || newest.seen.lock().map(|seen| seen.version);
        let requested = Instant::now();
        newest.record(Version(7), requested);
        newest.record(Version(6), requested);
        assert_eq!(version(), Some(Version(7)));
        newest.record(Version(2), Instant::now() + Duration::from_nanos(1));
        assert_eq!(version(), Some(Version(2)));
    }
}
