//! Runs the work of a command at the leader, in one call (`docs/develop/decisions.md#round-trips`).
//!
//! The reply has a read version, and the reads that the leader has made at it in the caller's place. The caller then
//! runs its ordinary code, and its transactions find their answers in memory. Any other read goes to a voter.

use std::cell::RefCell;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;
use sterna_storage_types::{Error, Result};

use crate::engine::{Answer, RANGE_CHUNK_OCTETS, READ_BATCH, Read, RecordedReads, Version};

/// Size at which the reads of a reply end, in octets.
pub const REPLY_OCTETS: usize = RANGE_CHUNK_OCTETS;
/// Size at which a node forgets the reads of earlier replies, in octets.
const KNOWN_OCTETS: usize = 4 << 20;
/// How long the reads of replies are used. After a data loss, a version can return with other contents.
const KNOWN_TIME: Duration = Duration::from_millis(400);
/// Memory for a read without its keys and values, in octets.
const OVERHEAD_OCTETS: usize = 128;

/// Encodes a request or a result.
pub fn encode<T: Serialize>(value: &T) -> Result<Bytes> {
    postcard::to_stdvec(value).map(Bytes::from).map_err(invalid)
}

/// Decodes a request or a result.
pub fn decode<T: DeserializeOwned>(octets: &[u8]) -> Result<T> {
    postcard::from_bytes(octets).map_err(invalid)
}

fn invalid(error: postcard::Error) -> Error {
    Error::Invalid(format!("call to the leader: {error}").into())
}

fn octets_of(read: &Read, answer: &Answer) -> usize {
    let keys = match read {
        Read::Key(key) => key.len(),
        Read::Range(range, _) => range.octets(),
    };
    OVERHEAD_OCTETS + keys + answer.octets()
}

tokio::task_local! {
    static RECORDING: RefCell<Recording>;
}

/// The reads that the running task has made for a reply.
struct Recording {
    /// Identifies the database.
    database: Arc<KnownReads>,
    recorded: RecordedReads,
    octets: usize,
}

fn with_recording<T>(database: &Arc<KnownReads>, act: impl FnOnce(&mut Recording) -> T) -> Option<T> {
    let acted = RECORDING.try_with(|recording| {
        let mut recording = recording.borrow_mut();
        Arc::ptr_eq(&recording.database, database).then(|| act(&mut recording))
    });
    acted.ok().flatten()
}

/// Runs `work` at this version, and returns its reads.
pub(crate) async fn record(database: Arc<KnownReads>, at: Version, work: BoxFuture<'_, ()>) -> RecordedReads {
    let recording = Recording { database, recorded: RecordedReads { at, reads: Vec::new() }, octets: 0 };
    let recorded = async {
        work.await;
        RECORDING.with(|recording| std::mem::take(&mut recording.borrow_mut().recorded))
    };
    RECORDING.scope(RefCell::new(recording), recorded).await
}

/// Returns the version at which the running task records its reads, if it does.
pub(crate) fn recorded_version(database: &Arc<KnownReads>) -> Option<Version> {
    with_recording(database, |recording| recording.recorded.at)
}

/// Adds a read to the reply, if the running task records one. Fails if the reply is full, which ends the work.
pub(crate) fn note_read(database: &Arc<KnownReads>, made: impl FnOnce() -> (Read, Answer)) -> Result<()> {
    let is_full = with_recording(database, |recording| {
        let (read, answer) = made();
        recording.octets += octets_of(&read, &answer);
        let is_full = recording.octets > REPLY_OCTETS || recording.recorded.reads.len() == READ_BATCH;
        if !is_full {
            recording.recorded.reads.push((read, answer));
        }
        is_full
    });
    if is_full == Some(true) { Err(Error::TooLarge("reads of a call".into())) } else { Ok(()) }
}

/// The reads of the latest replies, all at one version.
#[derive(Default)]
pub(crate) struct KnownReads(Mutex<Option<ReadsAtVersion>>);

struct ReadsAtVersion {
    at: Version,
    since: Instant,
    answers: HashMap<Read, Answer>,
    octets: usize,
}

impl KnownReads {
    /// Keeps the reads of a reply, unless those of a later version have just arrived.
    pub(crate) fn keep(&self, RecordedReads { at, reads }: RecordedReads) {
        let mut known = self.0.lock();
        known.take_if(|known| {
            known.at < at || known.octets > KNOWN_OCTETS || known.since.elapsed() > KNOWN_TIME / 2
        });
        let empty = || ReadsAtVersion { at, since: Instant::now(), answers: HashMap::new(), octets: 0 };
        let known = known.get_or_insert_with(empty);
        if known.at == at {
            known.octets += reads.iter().map(|(read, answer)| octets_of(read, answer)).sum::<usize>();
            known.answers.extend(reads);
        }
    }

    pub(crate) fn answer(&self, at: Version, read: &Read) -> Option<Answer> {
        let known = self.0.lock();
        let known = known.as_ref().filter(|known| known.since.elapsed() < KNOWN_TIME)?;
        let is_same_version = known.at == at;
        known.answers.get(read).filter(|_| is_same_version).cloned()
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_types::OperationId;

    use super::*;
    use crate::testing::voter::VoterEngine;
    use crate::{Database, MemoryEngine};

    async fn set(database: &Database, value: &'static str) {
        let mut tx = database.begin();
        tx.set("key", value);
        tx.commit().await.expect("commits");
    }

    #[tokio::test]
    async fn recorded_reads_have_one_version_and_a_limit() {
        let database = Database::new(VoterEngine::new(MemoryEngine::new()));
        set(&database, "old").await;
        let work = async {
            set(&database, "new").await;
            for _ in 0..READ_BATCH {
                assert_eq!(database.begin().get(b"key").await.expect("reads").expect("set"), "old");
            }
            assert!(matches!(database.begin().get(b"key").await, Err(Error::TooLarge(_))));
        };
        let recorded = database.record_reads(Box::pin(work)).await.expect("records");
        assert_eq!(recorded.reads.len(), READ_BATCH);
    }

    #[test]
    fn known_read_serves_only_its_version() {
        let known = KnownReads::default();
        let read = Read::Key("key".into());
        known.keep(RecordedReads { at: Version(5), reads: vec![(read.clone(), Answer::Value(None))] });
        assert!(known.answer(Version(4), &read).is_none() && known.answer(Version(6), &read).is_none());
        known.keep(RecordedReads { at: Version(6), reads: Vec::new() });
        assert!(known.answer(Version(6), &read).is_none());
    }

    #[tokio::test]
    async fn settled_operation_is_never_applied() {
        let database = Database::new(MemoryEngine::new());
        let [early, late] = [OperationId::random(), OperationId::random()];
        assert_eq!(database.run_once(early, async |_| Ok(Some(7_u32))).await.expect("runs"), Some(7));
        assert_eq!(database.settle::<u32>(early).await.expect("settles"), Some(7));
        assert_eq!(database.settle::<u32>(late).await.expect("settles"), None);
        assert_eq!(database.run_once(late, async |_| Ok(Some(7_u32))).await.expect("runs"), None);
    }
}
