//! The generation of this node's data: a number that is stored in the folder of each Raft group, and in the
//! bucket or shared folder. The node raises the number at each start (before it takes part in a group), at
//! intervals while it runs, and when it stops. If the number in a folder is lower than the number in the
//! bucket, the folder is an old copy: it lacks log entries that this node has confirmed, and votes that this
//! node has cast.
//!
//! The folders are written before the bucket, so after a crash between these writes the folders have a higher
//! generation than the bucket.
//!
//! A damaged object in the bucket is written again only after the other nodes have judged the folders, and with a
//! number above the lost one.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::Context;
use sterna_gateway_net::log_rate_limit::LogRateLimit;
use sterna_node_config::{Config, body_storage};
use sterna_storage_bodies::Bucket;
use sterna_storage_kv::shards::{Outcome, Worker};
use sterna_storage_kv::{Database, damage};
use sterna_storage_raft::{Group, ReplicaFolder};
use sterna_storage_types::{Error, Result};
use tokio::sync::watch;

use crate::copies::old_copies::WAITING_LOG_INTERVAL;
use crate::groups::{CONFIG_GROUP, MAIL_GROUP, group_config};
use crate::pki::identity::Identity;
use crate::readiness::{Readiness, STORES_ANSWER_TIMEOUT};
use crate::stated_data::StatedData;

/// How often a node raises the generation of its data. The generation is a counter that is stored both in the
/// data folder and in the bucket, so that an old copy of the folder can be detected. Each increase takes two
/// requests to the bucket. If the folder of a running node is copied, the copy is recognized as old once this
/// interval has passed, or once the node has stopped.
const GENERATION_INTERVAL: Duration = Duration::from_secs(60);
/// Retry interval after startup, until the node has compared its generation with the generation that is
/// stored in the bucket.
const GENERATION_RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// How long a stopping node waits for the bucket to store the generation of the node's data.
const LAST_GENERATION_TIMEOUT: Duration = Duration::from_secs(3);
/// By how much `sterna cluster recover` raises the generation of lost nodes. Interrupted starts can raise the
/// generation in a node's folder above the one in the bucket, but never by this much.
const SKIPPED_GENERATIONS: u64 = 1 << 32;
/// By how much a node raises the highest generation that it knows if the one in the bucket is lost to damage. That
/// one may have been higher, but not by 127 years of counting. Incarnations repeat after this many generations
/// (`storage/raft/src/storage/identity.rs`), so the step does not disturb their order.
const UNKNOWN_GENERATIONS: u64 = 1 << 26;
/// Stands in for the damaged generation of a lost node. It exceeds what counting and skipping can reach.
const UNREACHED_GENERATION: u64 = 1 << 56;
/// The generation of an old copy that waits for its replacement. The count begins above it.
const KNOWN_OLD: u64 = 0;

/// The generation of this node's data.
pub(crate) struct Generation {
    identity: Identity,
    bucket: Bucket,
    folders: [ReplicaFolder; 2],
    /// The folders that did not exist at the start, each identified by its `ReplicaFolder::old_copy` path.
    /// Such a folder is created empty and has no generation yet, but it does not count as an old copy. This
    /// is safe even if the node has lost an earlier folder: the group has recorded the identity (incarnation)
    /// of that earlier folder, and does not let the node vote with the new one.
    created: Vec<PathBuf>,
    stated: StatedData,
    readiness: Readiness,
    /// The generation that this process last wrote to the folders; 0 before that.
    written: AtomicU64,
    /// Whether the folders' generations have been compared with the bucket's generation since the node
    /// started.
    is_compared: AtomicBool,
    /// Whether this process has added `UNKNOWN_GENERATIONS` in the folders. If each failed write to the bucket
    /// added them again, the folders would soon outrun `SKIPPED_GENERATIONS`.
    has_skipped: AtomicBool,
    /// Whether an old copy was found while the node was already running. That can happen if the bucket was
    /// unavailable at the start, or if the whole machine was reverted to an earlier state while it ran.
    is_outdated: watch::Sender<bool>,
}

impl Generation {
    /// Opens the bucket and the folders of the groups. Sends no request to the bucket. The groups must not be
    /// open yet.
    pub(crate) async fn open(
        config: &Config,
        identity: Identity,
        stated: StatedData,
        readiness: Readiness,
    ) -> anyhow::Result<Self> {
        let bucket = body_storage::open(config, false).await.context("opening the bodies")?;
        let folders = [CONFIG_GROUP, MAIL_GROUP]
            .map(|name| ReplicaFolder::of(&group_config(config, name, identity.node)));
        for folder in &folders {
            folder.resume().context("opening the folders of the Raft groups")?;
        }
        Ok(Self::new(identity, bucket, folders, stated, readiness))
    }

    fn new(
        identity: Identity,
        bucket: Bucket,
        folders: [ReplicaFolder; 2],
        stated: StatedData,
        readiness: Readiness,
    ) -> Self {
        let is_compared = AtomicBool::new(false);
        let is_outdated = watch::Sender::new(false);
        let created = folders.iter().filter(|folder| !folder.exists()).map(ReplicaFolder::old_copy).collect();
        Self {
            identity,
            bucket,
            folders,
            created,
            stated,
            readiness,
            written: AtomicU64::new(0),
            is_compared,
            has_skipped: AtomicBool::new(false),
            is_outdated,
        }
    }

    /// Replaces folders that are old copies by empty ones, and raises the generation. Must be called before
    /// the groups are opened.
    ///
    /// Awaits `introduction`, which connects to the other nodes. The generation that they remember for this node
    /// counts only if the bucket is unavailable. If it reveals an old copy, the call waits for the bucket.
    /// Otherwise `worker` compares the folders with the bucket later.
    pub(crate) async fn begin(&self, introduction: impl Future<Output = ()>) -> Result<()> {
        let witnessed = self.witnessed().await;
        introduction.await;
        let has_answer = witnessed.is_ok();
        let expected = witnessed.unwrap_or_else(|error| {
            // Meaning: the node starts without this check.
            // Remedy: check the bucket.
            tracing::warn!(%error, "bucket unavailable, will check later whether the data folder is an old copy");
            self.stated.remembered()
        });
        let is_marked = self.folders.iter().any(|folder| matches!(folder.generation(), Ok(Some(KNOWN_OLD))));
        // There is nothing to compare with at the first start with this release or with this bucket.
        let Some(expected) = expected.or(is_marked.then_some(KNOWN_OLD + 1)) else { return Ok(()) };
        let folders = self.folders.clone();
        let known = blocking(move || generations(&folders, None)).await?;
        if known.iter().any(|(_, generation)| is_old(*generation, Some(expected))) {
            return self.replace_old_copies(known, expected).await;
        }
        let next = next_generation(&known, Some(expected));
        write(known, next).await?;
        self.note_written(next);
        if has_answer {
            self.is_compared.store(true, Ordering::Release);
            if let Err(error) = self.witness(next).await {
                // Meaning: an old copy of the data folder may be harder to recognize.
                // Remedy: nothing, unless it repeats.
                tracing::warn!(%error, "cannot save the generation of this node's data, trying again later");
            }
        }
        Ok(())
    }

    /// Replaces the old copies by empty folders, and raises the generation. A group accepts a new folder only if
    /// its generation is higher than that of each earlier replacement. The other nodes may have missed one, so the
    /// generation is read from the bucket, and saved there before a folder gets it. A damaged object counts as a
    /// generation far above `expected`.
    async fn replace_old_copies(
        &self,
        known: Vec<(ReplicaFolder, Option<u64>)>,
        expected: u64,
    ) -> Result<()> {
        // The other nodes may forget their number before the bucket answers.
        let found =
            known.iter().filter(|(_, generation)| is_old(*generation, Some(expected))).cloned().collect();
        write(found, KNOWN_OLD).await?;
        let witnessed = self.await_bucket(|| self.witnessed_or_above(expected)).await;
        let expected = witnessed.map_or(expected, |witnessed| witnessed.max(expected));
        let next = next_generation(&known, Some(expected));
        let (old, current): (Vec<_>, Vec<_>) =
            known.into_iter().partition(|(_, generation)| is_old(*generation, Some(expected)));
        write(current, next).await?;
        self.await_bucket(|| self.witness(next)).await;
        for (folder, generation) in old {
            // Meaning: a snapshot or backup of the data folder was put back.
            // Remedy: nothing, provided that the other nodes are running: they [copy their
            // state](docs/operate/recovery.md#old-copies-of-a-data-folder) to this one.
            tracing::error!(
                folder = %folder.old_copy().display(), ?generation, expected,
                "old copy of this node's data found and moved aside: the other nodes have to copy their state to this one. \
                 If all nodes have old copies and no other region was promoted, run `sterna cluster recover` on one of them"
            );
            blocking(move || folder.replace_at(next)).await?;
        }
        self.note_written(next);
        self.is_compared.store(true, Ordering::Release);
        Ok(())
    }

    /// Repeats a request to the bucket until it succeeds.
    async fn await_bucket<T, F: Future<Output = Result<T>>>(&self, request: impl Fn() -> F) -> T {
        let said = LogRateLimit::new(WAITING_LOG_INTERVAL);
        loop {
            let error = match request().await {
                Ok(answer) => return answer,
                Err(error) => error,
            };
            if said.allow(Instant::now()).is_some() {
                // Meaning: the node cannot replace the copy without the bucket or shared folder.
                // Remedy: check the bucket.
                tracing::warn!(%error, "old copy of this node's data found, waiting for the bucket");
            }
            self.readiness.set_blocked("old copy of this node's data found, waiting for the bucket");
            tokio::time::sleep(GENERATION_RETRY_INTERVAL).await;
        }
    }

    /// Returns the worker that raises the generation at intervals. If the folders could not be compared with the
    /// bucket at the start, this comparison is made before the generation is first raised. A damaged object
    /// is written again once the voters of all `groups` have confirmed this node's data.
    pub(crate) fn worker(self: Arc<Self>, groups: Vec<Arc<Group>>) -> Worker {
        Worker::calling("generation", GENERATION_INTERVAL, (self, groups), |(generation, groups), _| {
            Box::pin(async move { Ok(generation.try_to_raise(groups).await) })
        })
    }

    async fn try_to_raise(&self, groups: &[Arc<Group>]) -> Outcome {
        let mut raised = self.raise().await;
        if matches!(raised, Err(Error::Corrupt(_))) && is_confirmed(groups).await {
            raised = self.rewrite_damaged().await;
        }
        if let Err(error) = raised {
            tracing::debug!(%error, "cannot raise the generation of this node's data, trying again later");
        }
        match self.is_compared.load(Ordering::Acquire) {
            true => Outcome::CAUGHT_UP,
            false => Outcome::BEHIND.next_in(GENERATION_RETRY_INTERVAL),
        }
    }

    /// Raises the generation once more after the groups are closed, so that every copy of the folders made so
    /// far counts as an old copy.
    pub(crate) async fn end(&self) {
        if !self.is_compared.load(Ordering::Acquire) {
            return;
        }
        let raised = tokio::time::timeout(LAST_GENERATION_TIMEOUT, self.raise()).await;
        if !matches!(raised, Ok(Ok(()))) {
            tracing::info!("cannot save the generation of this node's data: the bucket does not answer");
        }
    }

    /// Resolves if the data folder turns out to be an old copy while the node runs. The next start replaces
    /// the copy.
    pub(crate) async fn wait_outdated(&self) {
        // This cannot fail, because `self` owns the sender.
        let _ = self.is_outdated.subscribe().wait_for(|is_outdated| *is_outdated).await;
    }

    async fn raise(&self) -> Result<()> {
        let witnessed = self.witnessed_if_owned().await?;
        self.raise_above(witnessed, 0).await
    }

    /// Like [`Self::raise`], with the generation that the other nodes remember in place of a damaged object.
    async fn rewrite_damaged(&self) -> Result<()> {
        ensure_damaged(&self.bucket, self.identity).await?;
        let is_above = self.is_compared.load(Ordering::Acquire) || self.has_skipped.load(Ordering::Acquire);
        self.raise_above(self.stated.remembered(), if is_above { 0 } else { UNKNOWN_GENERATIONS }).await?;
        if !*self.is_outdated.borrow() {
            // Meaning: the bucket or shared folder has damaged a small object, and the node has repaired it.
            // Remedy: nothing, unless it repeats.
            tracing::warn!("damaged object with the generation of this node's data written again");
        }
        Ok(())
    }

    /// Raises the generation by `skipped` more than usual, unless `witnessed` reveals an old copy.
    async fn raise_above(&self, witnessed: Option<u64>, skipped: u64) -> Result<()> {
        let folders = self.folders.clone();
        let written = Some(self.written.load(Ordering::Acquire)).filter(|written| *written > 0);
        let known = blocking(move || generations(&folders, written)).await?;
        let is_created = |folder: &ReplicaFolder| self.created.contains(&folder.old_copy());
        let is_old_copy = |(folder, generation): &(ReplicaFolder, Option<u64>)| {
            is_old(*generation, witnessed) && !(generation.is_none() && is_created(folder))
        };
        if known.iter().any(is_old_copy) {
            self.is_outdated.send_replace(true);
            return Ok(());
        }
        // Otherwise a start without the bucket could take current folders for an old copy.
        let next = next_generation(&known, witnessed.max(self.stated.remembered()));
        let next = next.saturating_add(skipped).min(ReplicaFolder::CURRENT - 1);
        write(known, next).await?;
        self.has_skipped.fetch_or(skipped > 0, Ordering::AcqRel);
        self.note_written(next);
        self.witness(next).await?;
        self.is_compared.store(true, Ordering::Release);
        Ok(())
    }

    fn note_written(&self, generation: u64) {
        self.written.store(generation, Ordering::Release);
        self.stated.set_generation(generation);
    }

    async fn witnessed(&self) -> Result<Option<u64>> {
        self.bucket.generation(self.identity.cluster.0, self.identity.node.0).await
    }

    async fn witnessed_if_owned(&self) -> Result<Option<u64>> {
        let witnessed = self.witnessed().await?;
        if witnessed.is_none() {
            ensure_owned(&self.bucket).await?;
        }
        Ok(witnessed)
    }

    /// Like [`Self::witnessed_if_owned`], but returns a generation far above `known` for a damaged object.
    async fn witnessed_or_above(&self, known: u64) -> Result<Option<u64>> {
        match self.witnessed_if_owned().await {
            Err(Error::Corrupt(_)) => {
                ensure_damaged(&self.bucket, self.identity).await?;
                Ok(Some(known.saturating_add(UNKNOWN_GENERATIONS)))
            }
            read => read,
        }
    }

    async fn witness(&self, generation: u64) -> Result<()> {
        self.bucket.set_generation(self.identity.cluster.0, self.identity.node.0, generation).await
    }
}

/// Keeps lost nodes from taking part in a group if they start again. Adds `SKIPPED_GENERATIONS` to each
/// node's generation in the bucket. The generation in the node's folders is then lower, so they count as old
/// copies. Tries all nodes, and then returns the first error.
pub(crate) async fn give_up(bucket: &Bucket, lost: &[Identity]) -> Result<()> {
    ensure_owned(bucket).await?;
    let marks: Vec<_> = lost.iter().map(|identity| mark_lost(bucket, *identity)).collect();
    futures::future::join_all(marks).await.into_iter().collect()
}

async fn mark_lost(bucket: &Bucket, identity: Identity) -> Result<()> {
    let Identity { cluster, node } = identity;
    let known = match bucket.generation(cluster.0, node.0).await {
        Err(Error::Corrupt(_)) => {
            ensure_damaged(bucket, identity).await?;
            UNREACHED_GENERATION
        }
        read => read?.unwrap_or(0),
    };
    bucket.set_generation(cluster.0, node.0, known.saturating_add(SKIPPED_GENERATIONS)).await
}

/// Returns whether each group has a quorum, and this node's replica has all that the quorum has committed. A
/// group's only voter cannot confirm itself.
async fn is_confirmed(groups: &[Arc<Group>]) -> bool {
    for group in groups {
        let database = Database::new(group.clone());
        let mut transaction = database.begin();
        let asked = tokio::time::timeout(STORES_ANSWER_TIMEOUT, transaction.read_version()).await;
        let Ok(Ok(committed)) = asked else { return false };
        let status = group.status();
        let has_other_voter =
            status.members.iter().any(|member| member.is_voter && member.node != status.node);
        let is_current = group.takes_part() && has_other_voter && status.version >= committed;
        if group.is_member() && !is_current {
            return false;
        }
    }
    true
}

/// Fails unless the node's object is damaged in the bucket itself. One that was damaged in transit must stay,
/// because it may reveal an old copy, or mark a lost node.
async fn ensure_damaged(bucket: &Bucket, identity: Identity) -> Result<()> {
    if bucket.is_generation_damaged(identity.cluster.0, identity.node.0).await? {
        return Ok(());
    }
    Err(Error::Unavailable(format!("cannot read the generation of node {} reliably", identity.node).into()))
}

/// Fails if the bucket has no ownership marker. If the bucket is a shared folder, a missing marker can mean
/// that the folder is not mounted.
async fn ensure_owned(bucket: &Bucket) -> Result<()> {
    let lacks = || Error::Unavailable(format!("{} has no ownership marker", bucket.name()).into());
    bucket.owner().await?.map(drop).ok_or_else(lacks)
}

/// Returns the existing folders with their generations. Both get the same one, so that of the other folder stands in for
/// a damaged file, or else the one that this process has `written`. Without either, a replica that the other voters can
/// rebuild has none, like an old copy.
fn generations(folders: &[ReplicaFolder], written: Option<u64>) -> Result<Vec<(ReplicaFolder, Option<u64>)>> {
    let sound = folders.iter().filter_map(|folder| folder.generation().ok().flatten());
    let other = sound.min().filter(|generation| *generation != ReplicaFolder::CURRENT).or(written);
    let generation = |folder: &ReplicaFolder| match folder.generation() {
        Err(error) if damage::is_damaged_content(&error) && (other.is_some() || folder.is_rebuildable()) => {
            Ok(other)
        }
        read => read,
    };
    let existing = folders.iter().filter(|folder| folder.exists());
    existing.map(|folder| Ok((folder.clone(), generation(folder)?))).collect()
}

fn is_old(generation: Option<u64>, witnessed: Option<u64>) -> bool {
    generation < witnessed
}

fn next_generation(known: &[(ReplicaFolder, Option<u64>)], witnessed: Option<u64>) -> u64 {
    let known = known.iter().filter_map(|(_, generation)| *generation);
    let highest = known.filter(|generation| *generation != ReplicaFolder::CURRENT).chain(witnessed).max();
    highest.map_or(1, |highest| highest.saturating_add(1).min(ReplicaFolder::CURRENT - 1))
}

async fn write(folders: Vec<(ReplicaFolder, Option<u64>)>, generation: u64) -> Result<()> {
    blocking(move || folders.iter().try_for_each(|(folder, _)| folder.set_generation(generation))).await
}

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> Result<T> + Send + 'static) -> Result<T> {
    tokio::task::spawn_blocking(work).await.unwrap_or(Err(Error::Closed))
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use sterna_storage_bodies::BodyStore;
    use sterna_storage_raft::cluster::ClusterId;
    use sterna_storage_raft::{GroupConfig, NodeId};

    use super::*;
    use crate::lifecycle::offline::NoTransport;

    struct Data {
        folder: tempfile::TempDir,
        bucket: Bucket,
        groups: [GroupConfig; 2],
    }

    impl Data {
        async fn new() -> Self {
            let folder = tempfile::tempdir().expect("a folder");
            let bodies = BodyStore::local_folder(&folder.path().join("bodies")).await.expect("opens");
            let bucket = Bucket::shared_folder(bodies, "the folder".into());
            bucket.reserve([7; 16]).await.expect("marks");
            let groups =
                ["config", "mail"].map(|name| GroupConfig::new(name, folder.path().join(name), NodeId(3)));
            for group in &groups {
                let opened = Group::open(group.clone(), std::sync::Arc::new(NoTransport)).await;
                opened.expect("opens").close().await;
            }
            Self { folder, bucket, groups }
        }

        fn folders(&self) -> [ReplicaFolder; 2] {
            self.groups.each_ref().map(ReplicaFolder::of)
        }

        /// Creates the `Generation` as a starting process does.
        fn start(&self) -> Generation {
            let identity = Identity { cluster: ClusterId([7; 16]), node: NodeId(3) };
            Generation::new(
                identity,
                self.bucket.clone(),
                self.folders(),
                StatedData::default(),
                Readiness::default(),
            )
        }

        fn old_copies(&self) -> [bool; 2] {
            self.folders().map(|folder| folder.old_copy().exists())
        }

        async fn witnessed(&self) -> Option<u64> {
            self.start().witnessed().await.expect("reads")
        }

        async fn mail_incarnation(&self) -> u64 {
            let group = Group::open(self.groups[1].clone(), Arc::new(NoTransport)).await.expect("opens");
            group.close().await;
            group.incarnation()
        }

        /// Makes reads of the bucket's generation fail, until it is written again. The marker is damaged too, as
        /// behind a proxy that damages everything.
        fn break_bucket(&self) {
            self.damage_object();
            std::fs::write(self.folder.path().join("bodies/cluster"), "x").expect("writes");
        }

        fn damage_object(&self) {
            let files = std::fs::read_dir(self.folder.path().join("bodies")).expect("lists");
            let mut paths = files.flatten().map(|file| file.path());
            let path = paths.find(|path| path.to_string_lossy().ends_with("-3")).expect("a generation");
            std::fs::write(path, "x").expect("writes");
        }
    }

    /// Lets another node report that it remembers this generation of the node's data.
    fn remind(generation: &Generation, remembered: u64) {
        let earlier = StatedData::default();
        earlier.set_generation(remembered);
        let other = StatedData::default();
        other.heard(NodeId(3), earlier.statement_to(NodeId(1)));
        generation.stated.heard(NodeId(1), other.statement_to(NodeId(3)));
    }

    /// Raising the generation writes two folders and then the bucket. It may be interrupted after any of
    /// these steps.
    #[tokio::test]
    async fn interrupted_raise_leaves_no_old_copy() {
        let data = Data::new().await;
        for steps in 0..=3 {
            let generation = data.start();
            generation.begin(ready(())).await.expect("begins");
            assert_eq!(data.old_copies(), [false, false], "after {steps} steps");
            generation.raise().await.expect("raises");
            let next = data.witnessed().await.expect("written") + 1;
            data.folders().iter().take(steps).for_each(|folder| folder.set_generation(next).expect("writes"));
            if steps == 3 {
                generation.witness(next).await.expect("writes");
            }
        }
        data.start().begin(ready(())).await.expect("begins");
        assert_eq!(data.old_copies(), [false, false]);
    }

    #[tokio::test]
    async fn damaged_generation_comes_from_other_folder() {
        let data = Data::new().await;
        data.start().raise().await.expect("raises");
        let damage =
            |group: &GroupConfig| std::fs::write(group.path.join("generation"), "x").expect("writes");
        damage(&data.groups[1]);
        data.start().begin(ready(())).await.expect("begins");
        assert_eq!(data.folders()[1].generation().expect("reads"), data.witnessed().await);
        data.groups.iter().for_each(damage);
        data.start().begin(ready(())).await.expect_err("both are damaged");
        assert_eq!(data.old_copies(), [false, false]);
    }

    #[tokio::test]
    async fn voter_survives_damage_to_both_generations() {
        let data = Data::new().await;
        let write_both = |name: &str, content: &[u8]| {
            data.groups
                .iter()
                .for_each(|group| std::fs::write(group.path.join(name), content).expect("writes"));
        };
        let running = data.start();
        running.raise().await.expect("raises");
        write_both("generation", b"x");
        running.raise().await.expect("remembers the generation");
        data.start().begin(ready(())).await.expect("begins");
        assert_eq!(data.old_copies(), [false, false]);
        // The file `voters` has the same form as `generation`.
        for (folder, group) in data.folders().iter().zip(&data.groups) {
            folder.set_generation(3).expect("writes");
            std::fs::copy(group.path.join("generation"), group.path.join("voters")).expect("copies");
        }
        write_both("generation", b"x");
        data.start().begin(ready(())).await.expect("begins");
        assert_eq!(data.old_copies(), [true, true]);
    }

    #[tokio::test]
    async fn count_in_new_bucket_makes_no_old_copy() {
        let data = Data::new().await;
        // The folders have no number. The node runs without reaching the other node, and crashes.
        data.folders()
            .iter()
            .for_each(|folder| folder.set_generation(ReplicaFolder::CURRENT).expect("writes"));
        data.start().raise().await.expect("raises");

        let generation = data.start();
        let introduction = async { remind(&generation, 500) };
        generation.begin(introduction).await.expect("begins");
        assert_eq!(data.old_copies(), [false, false]);
        generation.raise().await.expect("raises");
        assert_eq!(data.witnessed().await, Some(501));
    }

    /// The group accepts a folder only if its incarnation is higher than that of the last one.
    #[tokio::test]
    async fn copy_put_back_again_succeeds_last_folder() {
        let data = Data::new().await;
        let [_, folder] = data.folders();
        data.start().raise().await.expect("raises");
        let mut last = data.mail_incarnation().await;
        data.start().raise().await.expect("raises");
        folder.set_generation(1).expect("writes");
        for round in 0..12 {
            data.start().begin(ready(())).await.expect("begins");
            let next = data.mail_incarnation().await;
            assert!((1..=1 << 48).contains(&next.wrapping_sub(last)), "round {round}: {next} after {last}");
            last = next;
            folder.restore_old_copy().expect("puts back");
        }
    }

    #[tokio::test]
    async fn copy_found_without_bucket_succeeds_last_folder() {
        let data = Data::new().await;
        let [_, folder] = data.folders();
        for _ in 0..5 {
            data.start().raise().await.expect("raises");
        }
        folder.set_generation(1).expect("writes");
        data.start().begin(ready(())).await.expect("begins");
        let last = data.mail_incarnation().await;
        let witnessed = data.witnessed().await.expect("written");

        folder.restore_old_copy().expect("puts back");
        folder.set_generation(1).expect("writes");
        data.break_bucket();
        let generation = data.start();
        // The other node has missed the rebuild. The bucket returns after the first request has failed.
        let introduction = async {
            remind(&generation, 2);
            generation.witness(witnessed).await.expect("writes");
        };
        generation.begin(introduction).await.expect("begins");
        assert_eq!(data.old_copies(), [false, true]);
        let next = data.mail_incarnation().await;
        assert!((1..=1 << 48).contains(&next.wrapping_sub(last)), "{next} after {last}");
    }

    #[tokio::test]
    async fn copy_stays_old_after_interrupted_wait() {
        let data = Data::new().await;
        data.start().raise().await.expect("raises");
        data.break_bucket();
        // The node has also run without the bucket, which only the other node knows. Later, that one is down.
        for remembered in [Some(2), None] {
            let generation = data.start();
            if let Some(remembered) = remembered {
                remind(&generation, remembered);
            }
            tokio::select! {
                begun = generation.begin(ready(())) => panic!("begun without the bucket: {begun:?}"),
                () = generation.readiness.wait_blocked() => {}
            }
        }
        data.start().witness(1).await.expect("writes");
        data.start().begin(ready(())).await.expect("begins");
        assert_eq!(data.old_copies(), [true, true]);
    }

    #[tokio::test]
    async fn replaced_folders_keep_count_in_new_bucket() {
        let data = Data::new().await;
        for folder in data.folders() {
            folder.set_generation(500).expect("writes");
            folder.replace().expect("replaces");
        }
        data.start().raise().await.expect("raises");
        assert_eq!(data.witnessed().await, Some(501));
        data.folders().iter().for_each(|folder| folder.delete_old_copy().expect("deletes"));

        data.break_bucket();
        let generation = data.start();
        generation.begin(async { remind(&generation, 500) }).await.expect("begins");
        assert_eq!(data.old_copies(), [false, false]);
    }

    #[tokio::test]
    async fn damaged_object_stays_without_confirmation() {
        let data = Data::new().await;
        data.start().raise().await.expect("raises");
        data.damage_object();
        let generation = data.start();
        generation.begin(ready(())).await.expect("begins");
        let group = Group::open(data.groups[1].clone(), Arc::new(NoTransport)).await.expect("opens");
        let groups = [group];
        let _ = generation.try_to_raise(&groups).await;
        groups[0].close().await;
        generation.end().await;
        generation.witnessed().await.expect_err("still damaged");
    }

    #[tokio::test]
    async fn rewritten_object_exceeds_lost_generation() {
        let data = Data::new().await;
        data.start().raise().await.expect("raises");
        // The folders are an old copy that no node reveals, and that has caught up.
        data.start().witness(500_000).await.expect("writes");
        data.damage_object();
        let generation = data.start();
        generation.rewrite_damaged().await.expect("writes");
        let first = data.witnessed().await.expect("written");
        assert!(first > 500_000, "{first}");
        data.damage_object();
        generation.rewrite_damaged().await.expect("writes");
        assert_eq!(data.witnessed().await, Some(first + 1));
    }

    #[tokio::test]
    async fn revealed_copy_leaves_damaged_object() {
        let data = Data::new().await;
        data.start().raise().await.expect("raises");
        data.damage_object();
        let generation = data.start();
        remind(&generation, 2);
        generation.rewrite_damaged().await.expect("compares");
        assert!(*generation.is_outdated.borrow());
        generation.witnessed().await.expect_err("still damaged");
    }

    #[tokio::test]
    async fn revealed_copy_is_replaced_despite_damaged_object() {
        let data = Data::new().await;
        let [_, folder] = data.folders();
        for _ in 0..5 {
            data.start().raise().await.expect("raises");
        }
        folder.set_generation(1).expect("writes");
        data.start().begin(ready(())).await.expect("begins");
        let last = data.mail_incarnation().await;
        let remembered = data.witnessed().await.expect("written");

        folder.restore_old_copy().expect("puts back");
        folder.set_generation(1).expect("writes");
        data.start().witness(500_000).await.expect("writes");
        data.damage_object();
        let generation = data.start();
        remind(&generation, remembered);
        tokio::select! {
            begun = generation.begin(ready(())) => begun.expect("begins"),
            () = generation.readiness.wait_blocked() => panic!("waits for the bucket"),
        }
        assert_eq!(data.old_copies(), [true, true], "the lost number may have revealed both");
        assert!(data.witnessed().await > Some(500_000));
        let next = data.mail_incarnation().await;
        assert!((1..=1 << 48).contains(&next.wrapping_sub(last)), "{next} after {last}");
    }

    #[tokio::test]
    async fn damage_in_transit_overwrites_nothing() {
        let data = Data::new().await;
        let generation = data.start();
        generation.raise().await.expect("raises");
        generation.rewrite_damaged().await.expect_err("the second read is sound");
        assert_eq!(data.witnessed().await, Some(1));
        data.break_bucket();
        generation.rewrite_damaged().await.expect_err("the marker is damaged too");
        mark_lost(&data.bucket, generation.identity).await.expect_err("the marker is damaged too");
        generation.witnessed().await.expect_err("not written");
    }

    #[tokio::test]
    async fn folder_behind_bucket_is_replaced() {
        let data = Data::new().await;
        data.start().raise().await.expect("raises");
        let copied = data.folders()[1].generation().expect("reads").expect("written");
        data.start().begin(ready(())).await.expect("begins");
        data.folders()[1].set_generation(copied).expect("writes");
        data.start().begin(ready(())).await.expect("begins");
        assert_eq!(data.old_copies(), [false, true]);
        data.start().begin(ready(())).await.expect("begins");
        assert_eq!(data.old_copies(), [false, true], "the empty folder is current");
        let lost = Identity { cluster: ClusterId([7; 16]), node: NodeId(3) };
        give_up(&data.bucket, &[lost]).await.expect("writes");
        data.folders()[0].set_generation(ReplicaFolder::CURRENT).expect("writes");
        data.start().begin(ready(())).await.expect("begins");
        assert_eq!(data.old_copies(), [false, true], "an operator has accepted the first folder");
        let generation = data.start();
        give_up(&data.bucket, &[lost]).await.expect("writes");
        generation.raise().await.expect("compares");
        generation.wait_outdated().await;
    }
}
