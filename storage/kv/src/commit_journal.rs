//! A commit journal lists the keys that each commit has written, without their values. A reader that copies the
//! current value of each listed key stays up to date without scanning the store.
//!
//! FoundationDB's engine always keeps a journal, in the engine's subspace. Other engines have one in the subspace
//! of migrations while an installation moves. Versionstamped keys are not listed.
//!
//! An engine's own journal has a second, short list with only the writes to the directory and the node list
//! (`docs/develop/decisions.md#foundationdb`).

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_types::{Error, Result, boxed};

use crate::bookmark::Bookmark;
use crate::engine::{ChunkLimit, CommitRequest, Engine, Mutation, Version, Versionstamp};
use crate::key::subspace;
use crate::range::KeyRange;
use crate::record::Record;
use crate::table::{Value, presets};
use crate::tables;

tables! {
    /// The keys that a commit has written, and the ranges that it has cleared, during a move. An engine's own journal
    /// has the same keys in the engine's subspace.
    pub(crate) MOVE_JOURNAL: Entry {
        key: [b"wj", stamp: Versionstamp, random: u8, part: u32],
        database: Each, stripe: Subspace, owner: Installation,
        ..presets::OF_DATABASE
    }
    /// The position before which entries were deleted.
    pub(crate) MOVE_JOURNAL_START: Bytes {
        key: [b"wJ"],
        database: Each, stripe: Subspace, owner: Installation,
        ..presets::OF_DATABASE
    }
}

const ENTRY: u8 = b'j';
/// Takes the place of [`ENTRY`] in the directory's journal.
const DIRECTORY_ENTRY: u8 = b'd';
const EXPIRED: u8 = b'J';
/// Size at which an entry continues under another key. With the longest range it is below `VALUE_OCTETS`.
const PART_OCTETS: usize = 64_000;
/// For how many versions FoundationDB's journal is kept: about an hour.
const KEPT_VERSIONS: u64 = 3_600_000_000;
/// For how many versions it is kept at most if the next backup needs it: enough for daily backups.
const BOOKMARK_VERSIONS: u64 = 30 * KEPT_VERSIONS;

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Entry {
    /// In ascending order.
    writes: Vec<Write>,
}

impl Record for Entry {
    const VERSION: u8 = 1;
}

#[derive(Serialize, Deserialize)]
struct Write {
    /// Number of leading octets that the key shares with the one before.
    shared: usize,
    rest: Vec<u8>,
    /// End of a cleared range; empty for a single key.
    end: Vec<u8>,
}

/// Where a reader continues.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct JournalPosition(Vec<u8>);

impl JournalPosition {
    /// Returns the position after all commits of this version.
    pub fn after(version: Version) -> Self {
        Self((version.0 + 1).to_be_bytes().to_vec())
    }
}

/// One step through a journal.
pub struct JournalPage {
    /// What was written, in ascending order.
    pub written: Vec<KeyRange>,
    /// Position of the next step.
    pub next: JournalPosition,
}

/// The journal of an engine; cheap to clone.
#[derive(Clone)]
pub struct CommitJournal {
    engine: Arc<dyn Engine>,
    subspace: u8,
    /// [`ENTRY`] or [`DIRECTORY_ENTRY`].
    kind: u8,
}

#[boxed]
impl CommitJournal {
    /// Returns the journal that an engine keeps by itself.
    pub(crate) fn of_engine(engine: Arc<dyn Engine>) -> Self {
        Self { engine, subspace: subspace::ENGINE, kind: ENTRY }
    }

    /// Returns the journal that is written during a move.
    pub(crate) fn of_move(engine: Arc<dyn Engine>) -> Self {
        Self { engine, subspace: subspace::MIGRATION, kind: ENTRY }
    }

    /// Returns the journal of the directory and the node list, which has the same positions. The journal of a
    /// move has no such part, and is returned whole.
    pub fn of_directory(self) -> Self {
        let kind = if self.subspace == subspace::ENGINE { DIRECTORY_ENTRY } else { ENTRY };
        Self { kind, ..self }
    }

    /// Returns the position after all commits that are acknowledged now.
    pub async fn end(&self) -> Result<JournalPosition> {
        Ok(JournalPosition::after(self.engine.read_version().await?))
    }

    /// Reads the next entries between two positions. Returns `None` if some of them have expired.
    pub async fn read(&self, from: &JournalPosition, end: &JournalPosition) -> Result<Option<JournalPage>> {
        let at = self.engine.read_version().await?;
        let range = KeyRange::new(self.key(from), self.key(end));
        let expired = [self.subspace, EXPIRED];
        let (expired, chunk) = futures::try_join!(
            self.engine.get(at, &expired),
            self.engine.range(at, range, ChunkLimit::FULL)
        )?;
        // Versions go back if the database is restored into another cluster.
        if from > end || expired.is_some_and(|expired| from.0 < expired) {
            return Ok(None);
        }
        let mut written = Vec::new();
        for (_, value) in &chunk.pairs {
            decode(value, &mut written)?;
        }
        sort(&mut written);
        let last = chunk.pairs.last().filter(|_| chunk.more);
        let next = last.map_or_else(|| end.clone(), |(key, _)| JournalPosition([&key[2..], &[0]].concat()));
        Ok(Some(JournalPage { written, next }))
    }

    /// Deletes the old entries of an engine's own journal.
    pub async fn expire(&self) -> Result<()> {
        let now = self.engine.read_version().await?;
        let bookmark = self.engine.get(now, &Bookmark::key()).await?;
        let bookmark = bookmark.and_then(|value| Bookmark::from_value(&value).ok());
        let expired = self.engine.get(now, &[self.subspace, EXPIRED]).await?;
        self.expire_before(now, first_kept(now, bookmark, &expired.unwrap_or_default())).await
    }

    /// Deletes the entries before `kept`. `now` is a new read version.
    pub async fn expire_before(&self, now: Version, kept: JournalPosition) -> Result<()> {
        let expired = [self.subspace, EXPIRED];
        let mut mutations = vec![Mutation::ClearRange(entries_before([self.subspace, ENTRY], &kept))];
        if self.subspace == subspace::ENGINE {
            mutations.push(Mutation::ClearRange(entries_before([self.subspace, DIRECTORY_ENTRY], &kept)));
        }
        mutations.push(Mutation::Set(Bytes::copy_from_slice(&expired), kept.0.into()));
        let commit = CommitRequest {
            read_version: Some(now),
            read_conflicts: vec![KeyRange::key(&expired)],
            write_conflicts: Vec::new(),
            mutations,
        };
        self.engine.commit(commit).await.map(drop)
    }

    fn key(&self, position: &JournalPosition) -> Bytes {
        entries_before([self.subspace, self.kind], position).end
    }
}

/// Returns the position from which an engine's own journal is kept. The entries before `expired` are gone, so a
/// bookmark before that position must not make them count as present. It keeps the others: the backup that then
/// reads everything may take hours, and the one after it needs the entries since its start.
fn first_kept(now: Version, bookmark: Option<Bookmark>, expired: &[u8]) -> JournalPosition {
    let usual = JournalPosition::after(Version(now.0.saturating_sub(KEPT_VERSIONS)));
    let needed = bookmark
        .filter(|bookmark| now.0.saturating_sub(bookmark.version) <= BOOKMARK_VERSIONS)
        .map(|bookmark| JournalPosition::after(Version(bookmark.version)))
        .map(|needed| needed.max(JournalPosition(expired.to_vec())));
    needed.filter(|needed| *needed < usual).unwrap_or(usual)
}

/// Returns the keys of the entries before a position, in the journal of a move.
pub fn move_entries_before(position: &JournalPosition) -> KeyRange {
    entries_before([subspace::MIGRATION, ENTRY], position)
}

fn entries_before(prefix: [u8; 2], position: &JournalPosition) -> KeyRange {
    KeyRange::new(prefix.to_vec(), [&prefix[..], &position.0[..]].concat())
}

/// Adds the journal entries to a commit. Writes to the journal's own subspace are left out.
pub(crate) fn append(subspace: u8, commit: &mut CommitRequest) {
    let written = commit.mutations.iter().filter_map(Mutation::write_range);
    let mut written: Vec<_> = written.filter(|range| range.begin.first() != Some(&subspace)).collect();
    sort(&mut written);
    append_parts([subspace, ENTRY], &written, commit);
    if subspace == subspace::ENGINE {
        let directory = KeyRange::new(&[subspace::CLUSTER][..], &[subspace::DIRECTORY + 1][..]);
        written.retain(|range| range.overlaps(&directory));
        append_parts([subspace, DIRECTORY_ENTRY], &written, commit);
    }
}

fn append_parts(prefix: [u8; 2], mut left: &[KeyRange], commit: &mut CommitRequest) {
    let mut part = 0;
    while !left.is_empty() {
        let mut key = Vec::from(MOVE_JOURNAL.key(Versionstamp::default(), rand::random(), part));
        key[..2].copy_from_slice(&prefix);
        commit.mutations.push(Mutation::SetVersionstampedKey {
            key: key.into(),
            offset: 2,
            value: encode_part(&mut left),
        });
        part += 1;
    }
}

fn sort(written: &mut Vec<KeyRange>) {
    written.sort_unstable_by(|one, other| (&one.begin, &one.end).cmp(&(&other.begin, &other.end)));
    written.dedup();
}

/// Encodes the first ranges, and removes them from `left`.
fn encode_part(left: &mut &[KeyRange]) -> Bytes {
    let mut entry = Entry::default();
    let mut octets = 0;
    let mut previous: &[u8] = &[];
    while octets < PART_OCTETS
        && let Some(range) = left.split_off_first()
    {
        let shared = range.begin.iter().zip(previous).take_while(|(one, other)| one == other).count();
        let rest = range.begin[shared..].to_vec();
        let end = if range.as_key().is_some() { Vec::new() } else { range.end.to_vec() };
        octets += rest.len() + end.len() + 6;
        entry.writes.push(Write { shared, rest, end });
        previous = &range.begin;
    }
    entry.encode()
}

fn decode(value: &[u8], written: &mut Vec<KeyRange>) -> Result<()> {
    let mut key = Vec::new();
    for Write { shared, rest, end } in Entry::decode(value)?.writes {
        if shared > key.len() {
            return Err(Error::Corrupt("malformed journal entry".into()));
        }
        key.truncate(shared);
        key.extend(rest);
        written.push(if end.is_empty() { KeyRange::key(&key) } else { KeyRange::new(key.clone(), end) });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn journal_is_kept_for_recent_bookmark() {
        let hour = |hour: u64| JournalPosition::after(Version(hour * KEPT_VERSIONS));
        let kept = |bookmark: u64, expired: u64| {
            let bookmark = Bookmark { id: [0; 16], version: bookmark * KEPT_VERSIONS };
            first_kept(Version(100 * KEPT_VERSIONS), Some(bookmark), &hour(expired).0)
        };
        assert_eq!(kept(100, 98), hour(99));
        assert_eq!(kept(76, 76), hour(76));
        assert_eq!(kept(60, 60), hour(99), "backups have stopped");
        assert_eq!(kept(97, 98), hour(98), "deleted entries do not return");
        assert_eq!(kept(90, 92), hour(92), "a long backup has begun after the gap");
    }
}
