//! Implements the transaction interface on a member of a Raft group. Reads are served locally, at versions
//! that the leader has confirmed, and commits go to the leader. While this member cannot serve requests
//! itself, it sends them to the other voters, just as a node without a replica does.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::BoxFuture;
use sterna_storage_kv::engine::{
    Answer, Answers, Call, CallHandler, CallReply, Chunk, ChunkLimit, CommitRequest, Committed, Distance,
    Engine, LocalReplica, PairScan, READ_BATCH, READ_BATCH_OCTETS, Read, Version, Watch,
};
use sterna_storage_kv::lsm::scrub::TreeFiles;
use sterna_storage_kv::range::KeyRange;
use sterna_storage_kv::store_health::StoreFiles;
use sterna_storage_kv::watches::watch_key;
use sterna_storage_types::{Error, Result, boxed};

use super::group::Group;
use super::rpc::message::{Request, Response, unexpected_response};
use super::storage::state_machine::AppliedProgress;
use crate::config::COMMIT_TIMEOUT;
use crate::read_index::ask_leader;
use crate::remote::READ_TIMEOUT;
use crate::rpc::router::WATCH_POLL_TIMEOUT;

/// How long a read waits for the local voter to catch up before it goes to other voters.
const LAG_TIMEOUT: Duration = Duration::from_secs(1);
/// After [`LAG_TIMEOUT`] has expired, further reads go directly to other voters for this long.
const LAG_REDIRECT_TIME: Duration = Duration::from_secs(5);
/// After this many changed keys, the change feed answers even if none of them is watched.
const GATHERED_CHANGES: usize = 16_384;

impl Group {
    pub(super) fn check_open(&self) -> Result<()> {
        if self.is_closed.load(Ordering::Acquire) { Err(Error::Closed) } else { Ok(()) }
    }

    /// Returns when this node last got a read version, which proves that it reached a leader with a quorum.
    pub fn confirmed_at(&self) -> Option<tokio::time::Instant> {
        *self.confirmed_at.lock()
    }

    fn note_confirmation(&self) {
        *self.confirmed_at.lock() = Some(tokio::time::Instant::now());
    }

    /// Returns whether this member lagged recently. If so, reads go to other voters.
    pub(super) fn lags(&self) -> bool {
        self.redirect_until.lock().is_some_and(|until| until > Instant::now())
    }

    /// Waits until this member's applied progress satisfies `is_enough`. Returns `None` after a timeout,
    /// which means that this member lags. Reads then go to other voters for `LAG_REDIRECT_TIME`.
    pub(super) async fn wait_applied(
        &self,
        is_enough: impl FnMut(&AppliedProgress) -> bool,
    ) -> Option<AppliedProgress> {
        let mut progress = self.state.progress.subscribe();
        let has_others = self.remote.knows_voters();
        let timeouts = if has_others { LAG_TIMEOUT } else { READ_TIMEOUT };
        let reached = tokio::time::timeout(timeouts, progress.wait_for(is_enough)).await;
        let reached = reached.ok().and_then(|reached| reached.ok().map(|progress| *progress));
        let lags_until = (reached.is_none() && has_others).then(|| Instant::now() + LAG_REDIRECT_TIME);
        *self.redirect_until.lock() = lags_until;
        reached
    }

    /// Waits until the version is applied here; false if this member lags.
    pub(super) async fn wait_for_version(&self, Version(version): Version) -> bool {
        self.state.store().latest_version() >= version
            || self.wait_applied(|progress| progress.version >= version).await.is_some()
    }

    /// Like [`Self::wait_for_version`], for a read. The leader may be delaying the notice of that commit, and sends it
    /// once this member asks for the read index.
    async fn catch_up_for_read(&self, at: Version) -> bool {
        let ask = async {
            let (this, route) = (self.this.clone(), self.route.clone());
            // The wait for the version decides the outcome.
            let _ = self.reads.call(move || ask_leader(this.clone(), route.clone())).await;
            std::future::pending::<bool>().await
        };
        tokio::select! {
            biased;
            is_applied = self.wait_for_version(at) => is_applied,
            never = ask => never,
        }
    }

    /// Reads a key on this member only. Returns `None` if it lags, or meets damage.
    pub(super) async fn get_local(&self, at: Version, key: &[u8]) -> Result<Option<Option<Bytes>>> {
        if self.catch_up_for_read(at).await {
            self.unless_damaged(self.state.store().get(at, key))
        } else {
            Ok(None)
        }
    }

    /// Reads a range on this member only. Returns `None` if it lags, or meets damage.
    pub(super) async fn range_local(
        &self,
        at: Version,
        range: &KeyRange,
        limit: ChunkLimit,
    ) -> Result<Option<Chunk>> {
        if self.catch_up_for_read(at).await {
            self.unless_damaged(self.state.store().range(at, range, limit))
        } else {
            Ok(None)
        }
    }

    /// Answers a batch of reads on this member only. Returns `None` if it lags, or meets damage.
    pub(super) async fn read_local(&self, at: Option<Version>, reads: &[Read]) -> Result<Option<Answers>> {
        let at = match at {
            Some(at) => self.catch_up_for_read(at).await.then_some(at),
            None => self.read_version_local().await?,
        };
        let Some(at) = at else { return Ok(None) };
        let store = self.state.store();
        let mut answers = Vec::new();
        let mut octets = 0;
        for read in reads.iter().take(READ_BATCH) {
            read.check()?;
            let answer = match read {
                Read::Key(key) => store.get(at, key).map(Answer::Value),
                Read::Range(range, limit) => store.range(at, range, limit.bounded()).map(Answer::Chunk),
            };
            let Some(answer) = self.unless_damaged(answer)? else { return Ok(None) };
            octets += answer.octets();
            answers.push(answer);
            if octets >= READ_BATCH_OCTETS {
                break;
            }
            tokio::task::coop::consume_budget().await;
        }
        Ok(Some(Answers { at, answers }))
    }

    /// Begins a scan on this member only. Returns `None` if it does not serve, lags, or has damage.
    pub(super) async fn scan_local(&self) -> Result<Option<PairScan>> {
        let is_usable = self.is_serving() && !self.lags() && !self.avoids_own_files();
        if !is_usable || self.read_version_local().await?.is_none() {
            return Ok(None);
        }
        let reserve = self.state.trees.reserve_octets;
        Ok(Some(Box::new(self.state.store().full_scan()?.with_reserve(reserve))))
    }

    /// Waits for changes after a version, and returns the response of the change feed. Returns `None` if this
    /// member lags, so that the reader moves to another one.
    pub(super) async fn changes_local(
        &self,
        after: Version,
        watched: Option<&BTreeSet<u32>>,
    ) -> Result<Option<Response>> {
        if self.lags() {
            return Ok(None);
        }
        let mut has_stopped = self.state.has_stopped.subscribe();
        let is_quiet = tokio::select! {
            () = self.wait_for_changes(after, watched) => false,
            _ = has_stopped.wait_for(|has_stopped| *has_stopped) => return Ok(None),
            () = tokio::time::sleep(WATCH_POLL_TIMEOUT) => true,
        };
        // A member that is cut off from the leader sees no changes either.
        if is_quiet {
            match self.read_version_local().await? {
                None => return Ok(None),
                // Versions go back after a data loss.
                Some(version) if version < after => return Ok(Some(Response::Changes(None))),
                Some(_) => {}
            }
        }
        let changes = self.state.changes.lock().after(after).map(|changes| changes.cloned().collect());
        Ok(Some(Response::Changes(changes)))
    }

    /// Waits for a change after a version. With `watched`, only such keys count, until many changes have gathered
    /// or some are unknown.
    async fn wait_for_changes(&self, after: Version, watched: Option<&BTreeSet<u32>>) {
        let mut progress = self.state.progress.subscribe();
        let mut checked = after;
        let mut gathered = 0;
        while progress.wait_for(|progress| progress.version > checked.0).await.is_ok() {
            let Some(watched) = watched else { return };
            let recent = self.state.changes.lock();
            let Some(changes) = recent.after(checked) else { return };
            for changed in changes {
                gathered += 1 + changed.fingerprints.len() + changed.cleared.len();
                if gathered >= GATHERED_CHANGES || changed.may_touch(watched) {
                    return;
                }
            }
            if recent.newest() <= checked {
                return;
            }
            checked = recent.newest();
        }
    }

    /// Gets the read index from the leader, waits until this member has applied the log up to that index, and
    /// returns the resulting read version. Returns `None` if this member lags.
    pub(super) fn read_version_local(&self) -> BoxFuture<'_, Result<Option<Version>>> {
        let route = self.route.clone();
        let this = self.this.clone();
        let round = move || ask_leader(this.clone(), route.clone());
        Box::pin(async move {
            let next = self.reads.call(round).await;
            if matches!(next, Err(Error::Unavailable(_))) && self.remote.knows_voters() {
                // There may be a new leader that the other voters know of but this node does not.
                *self.redirect_until.lock() = Some(Instant::now() + LAG_REDIRECT_TIME);
            }
            let next = next?;
            let reached = self.wait_applied(|progress| progress.next >= next).await;
            if reached.is_some() {
                self.note_confirmation();
            }
            Ok(reached.map(|progress| Version(progress.version)))
        })
    }
}

#[boxed]
impl Engine for Group {
    async fn read_version(&self) -> Result<Version> {
        self.check_open()?;
        if self.is_serving()
            && !self.lags()
            && let Some(version) = self.read_version_local().await?
        {
            return Ok(version);
        }
        let version = self.remote.read_version().await?;
        self.note_confirmation();
        Ok(version)
    }

    async fn get(&self, at: Version, key: &[u8]) -> Result<Option<Bytes>> {
        self.check_open()?;
        if self.is_serving()
            && !self.lags()
            && let Some(value) = self.get_local(at, key).await?
        {
            return Ok(value);
        }
        self.remote.get(at, key).await
    }

    async fn range(&self, at: Version, range: KeyRange, limit: ChunkLimit) -> Result<Chunk> {
        self.check_open()?;
        if self.is_serving()
            && !self.lags()
            && let Some(chunk) = self.range_local(at, &range, limit).await?
        {
            return Ok(chunk);
        }
        self.remote.range(at, range, limit).await
    }

    async fn read(&self, at: Option<Version>, reads: &[Read]) -> Result<Answers> {
        self.check_open()?;
        if self.distance() == Distance::Replica
            && let Some(answers) = self.read_local(at, reads).await?
        {
            return Ok(answers);
        }
        let answers = self.remote.read(at, reads).await?;
        if at.is_none() {
            self.note_confirmation();
        }
        Ok(answers)
    }

    fn distance(&self) -> Distance {
        if self.is_serving() && !self.lags() { Distance::Replica } else { Distance::Remote }
    }

    fn replica_version(&self) -> Option<Version> {
        let is_applying = self.distance() == Distance::Replica && !*self.state.has_stopped.borrow();
        is_applying.then(|| Version(self.state.store().latest_version()))
    }

    fn has_change_feed(&self) -> bool {
        !self.is_serving()
    }

    async fn commit(&self, commit: CommitRequest) -> Result<Committed> {
        self.check_open()?;
        if !self.takes_part() {
            return self.remote.commit(commit).await;
        }
        match self.route.call_leader(&Request::Commit(commit), COMMIT_TIMEOUT).await? {
            Response::Committed(committed) => {
                // Wait until the commit is applied here, so that watches and local reads on this node see it.
                if !self.wait_for_version(committed.version).await {
                    tracing::debug!("a commit is not visible here yet");
                }
                Ok(committed)
            }
            _ => Err(unexpected_response()),
        }
    }

    fn takes_calls(&self) -> bool {
        self.remote.takes_calls()
    }

    async fn call_leader(&self, call: Call) -> Result<Option<CallReply>> {
        self.check_open()?;
        if !self.takes_part() {
            return self.remote.call_leader(call).await;
        }
        let reply = self.remote.call_through(&self.route, call).await?;
        let at = reply.as_ref().and_then(|reply| reply.recorded.as_ref()).map(|recorded| recorded.at);
        if let Some(at) = at
            && !self.lags()
            && !self.wait_for_version(at).await
        {
            tracing::debug!("the version of a call is not visible here yet");
        }
        Ok(reply)
    }

    fn serve_calls(&self, handler: Arc<dyn CallHandler>) {
        *self.call_handler.lock() = Some(handler);
    }

    fn watch(&self, key: Bytes, at: Version) -> Watch {
        if !self.is_serving() {
            return self.remote.watch(key, at);
        }
        let state = self.state.clone();
        let mut is_over = self.state.has_stopped.subscribe();
        let watch = watch_key(&self.state.watches, move || state.store(), key, at);
        Box::pin(async move {
            tokio::select! {
                outcome = watch => outcome,
                _ = is_over.wait_for(|is_over| *is_over) => Ok(()),
            }
        })
    }

    fn watch_table(&self, prefix: Bytes) -> Option<Watch> {
        if !self.is_serving() {
            return self.remote.watch_table(prefix);
        }
        // A replica that lags or has stopped would not complete the watch in time.
        self.replica_version().and_then(|_| self.state.watches.watch_table(prefix))
    }

    fn transaction_lifetime(&self) -> Duration {
        self.config.transaction_life
    }

    fn local_replica(&self) -> Option<Arc<dyn LocalReplica>> {
        let here = self.this.upgrade()?;
        if here.check_readable().is_ok() { Some(here) } else { None }
    }

    async fn full_scan(&self) -> Result<Option<PairScan>> {
        self.check_open()?;
        if let Some(scan) = self.scan_local().await? {
            return Ok(Some(scan));
        }
        self.remote.full_scan().await
    }

    fn files(&self) -> Option<Arc<dyn StoreFiles>> {
        let state = Arc::downgrade(&self.state);
        Some(TreeFiles::of(
            &self.state.store(),
            move || Some(state.upgrade()?.store()),
            self.log.small_file_scrub(),
        ))
    }

    async fn close(&self) {
        Group::close(self).await;
    }
}
