//! The records of an import that follows its source. They are rows of `IMPORTS`, so that nodes of former releases
//! delete, move and forget them with the others. The first half of each id is a hash that groups related rows, and
//! the second half orders them.

use sterna_storage_kv::{KeyRange, RangeOptions, Transaction};
use sterna_storage_types::{AccountId, BodyId, ImportId, MailboxId, Result, Timestamp};

use super::import::{Followed, IMPORTS, ImportRecord, LocalCopy};
use crate::mailstore::import_step::{FollowedFolder, Link, LinkName, Place};
use crate::mailstore::mailbox_name::MailboxName;

/// Messages with the same text among which an import looks for the copy of a message.
///
/// Past the limit: if an account has more identical messages, a move at the source can double the further ones.
pub(in crate::mailstore) const IMPORT_IDENTICAL_COPIES: usize = 256;

/// Hashes parts, each after its length. Former releases have computed their ids in this way.
fn hash(parts: &[&[u8]]) -> ImportId {
    let mut hasher = blake3::Hasher::new();
    for part in parts {
        hasher.update(&(part.len() as u64).to_le_bytes());
        hasher.update(part);
    }
    ImportId(*hasher.finalize().as_bytes().first_chunk().expect("the hash has 32 octets"))
}

/// Returns the second half of an id.
pub(in crate::mailstore) fn number(id: ImportId) -> u64 {
    u128::from_be_bytes(id.0) as u64
}

/// Returns whether the position of a link is a UID. Any other is a hash of a file's name or text.
pub(in crate::mailstore) fn is_uid(position: u64) -> bool {
    u32::try_from(position).is_ok()
}

/// The arrival times from one message to another, in the form of a counter. The default has none.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(in crate::mailstore) struct Dates(pub(in crate::mailstore) u64);

impl Dates {
    /// Returns the shortest span that has these times and another.
    pub(in crate::mailstore) fn with(self, date: Timestamp) -> Self {
        let second = date.as_secs().clamp(1, u32::MAX.into()).unsigned_abs();
        let first = if self.0 == 0 { second } else { second.min(self.0 >> 32) };
        Self((first << 32) | second.max(self.0 & u64::from(u32::MAX)))
    }

    pub(in crate::mailstore) fn contains(self, date: Timestamp) -> bool {
        self.with(date) == self
    }
}

/// Returns the id of the [`Dates`] that imports of a folder from one path have covered.
pub(in crate::mailstore) fn covered_id(folder: u64, origin: u64) -> ImportId {
    hash(&[b"covered", &folder.to_be_bytes(), &origin.to_be_bytes()])
}

/// Returns the id of what they had covered when the hash of one of their messages was last erased.
pub(in crate::mailstore) fn erased_id(folder: u64, origin: u64) -> ImportId {
    hash(&[b"erased", &folder.to_be_bytes(), &origin.to_be_bytes()])
}

/// Returns the id of a counter that is 1 once a record of an import without links has expired.
pub(in crate::mailstore) fn former_erased_id() -> ImportId {
    hash(&[b"former erased"])
}

/// Rows that are read together.
#[derive(Clone, Copy)]
pub(in crate::mailstore) struct Group(u64);

impl Group {
    fn new(kind: &str, name: &[u8]) -> Self {
        Self(number(hash(&[kind.as_bytes(), name])))
    }

    /// The folders of a source, by their ids.
    pub(in crate::mailstore) fn folders(source: u64) -> Self {
        Self::new("folders", &source.to_be_bytes())
    }

    /// The links of a folder, by their positions.
    pub(in crate::mailstore) fn links(folder: u64) -> Self {
        Self::new("links", &folder.to_be_bytes())
    }

    /// The octets that were downloaded from a source, by the hours of the store clock.
    pub(in crate::mailstore) fn downloads(source: u64) -> Self {
        Self::new("downloads", &source.to_be_bytes())
    }

    /// The copies with one text.
    pub(in crate::mailstore) fn copies(content: ImportId) -> Self {
        Self::new("copies", &content.0)
    }

    /// The messages with one envelope that have not been read yet.
    pub(in crate::mailstore) fn unhashed(envelope: ImportId) -> Self {
        Self::new("unhashed", &envelope.0)
    }

    pub(in crate::mailstore) fn at(self, number: u64) -> ImportId {
        ImportId(((u128::from(self.0) << 64) | u128::from(number)).to_be_bytes())
    }

    /// Returns the id of the row for a message of the account.
    pub(in crate::mailstore) fn for_place(self, place: Place) -> ImportId {
        self.at(number(hash(&[&place.mailbox.0.to_be_bytes(), &place.uid.get().to_be_bytes()])))
    }

    pub(in crate::mailstore) fn between(self, account: AccountId, first: u64, last: u64) -> KeyRange {
        IMPORTS.of(account).between(self.at(first), self.at(last))
    }

    pub(in crate::mailstore) fn all(self, account: AccountId) -> KeyRange {
        self.between(account, 0, u64::MAX)
    }
}

pub(in crate::mailstore) fn link_id(name: LinkName) -> ImportId {
    Group::links(name.folder).at(name.position)
}

/// Returns the id of the number of a source's last pass.
pub(in crate::mailstore) fn pass_id(source: u64) -> ImportId {
    hash(&[b"pass", &source.to_be_bytes()])
}

/// Returns the id of the random number with which that pass has begun.
pub(in crate::mailstore) fn token_id(source: u64) -> ImportId {
    hash(&[b"token", &source.to_be_bytes()])
}

/// Returns the id of the first UID of a mailbox that is not indexed.
pub(in crate::mailstore) fn indexed_id(mailbox: MailboxId) -> ImportId {
    hash(&[b"indexed", &mailbox.0.to_be_bytes()])
}

/// Returns the id of a row that leads from a body to its `content`.
pub(in crate::mailstore) fn body_id(body: BodyId) -> ImportId {
    hash(&[b"body", &body.0])
}

/// Returns the id of a row that leads from another hash, or from an id of the source, to a `content`.
pub(in crate::mailstore) fn alias_id(alias: ImportId) -> ImportId {
    hash(&[b"alias", &alias.0])
}

/// Returns the id under which former releases have recorded a copy. `occurrence` counts the earlier messages of the
/// folder with the same text.
pub(in crate::mailstore) fn former_copy_id(
    mailbox: &MailboxName,
    content: ImportId,
    occurrence: u32,
) -> ImportId {
    hash(&[b"copy", mailbox.as_str().as_bytes(), &content.0, &occurrence.to_le_bytes()])
}

/// The rows of one account.
#[derive(Clone, Copy)]
pub(in crate::mailstore) struct Rows(pub(in crate::mailstore) AccountId);

impl Rows {
    pub(in crate::mailstore) async fn read(
        self,
        tx: &mut Transaction,
        id: ImportId,
    ) -> Result<Option<ImportRecord>> {
        IMPORTS.at(self.0, id).get(tx).await
    }

    async fn followed(self, tx: &mut Transaction, id: ImportId) -> Result<Option<Followed>> {
        Ok(self.read(tx, id).await?.and_then(|record| record.followed))
    }

    /// Returns the number in a row, or 0.
    pub(in crate::mailstore) async fn counter(self, tx: &mut Transaction, id: ImportId) -> Result<u64> {
        Ok(match self.followed(tx, id).await? {
            Some(Followed::Counter(number)) => number,
            _ => 0,
        })
    }

    pub(in crate::mailstore) async fn folder(
        self,
        tx: &mut Transaction,
        source: u64,
        id: u64,
    ) -> Result<Option<FollowedFolder>> {
        Ok(match self.followed(tx, Group::folders(source).at(id)).await? {
            Some(Followed::Folder(folder)) => Some(folder),
            _ => None,
        })
    }

    pub(in crate::mailstore) async fn link(self, tx: &mut Transaction, id: ImportId) -> Result<Option<Link>> {
        Ok(match self.followed(tx, id).await? {
            Some(Followed::Link(link)) => Some(link),
            _ => None,
        })
    }

    pub(in crate::mailstore) async fn copy(
        self,
        tx: &mut Transaction,
        id: ImportId,
    ) -> Result<Option<CopyRow>> {
        Ok(self.read(tx, id).await?.and_then(|record| CopyRow::of(id, record)))
    }

    /// Returns the copies with this text.
    pub(in crate::mailstore) async fn copies(
        self,
        tx: &mut Transaction,
        content: ImportId,
    ) -> Result<Vec<CopyRow>> {
        let options = RangeOptions { limit: Some(IMPORT_IDENTICAL_COPIES), ..RangeOptions::default() };
        let pairs = tx.range(Group::copies(content).all(self.0), options).collect().await?;
        let rows =
            IMPORTS.entries(&pairs)?.into_iter().filter_map(|((_, id), record)| CopyRow::of(id, record));
        Ok(rows.filter(|row| row.content == content).collect())
    }

    pub(in crate::mailstore) fn write(self, tx: &mut Transaction, id: ImportId, followed: Followed) {
        let record = ImportRecord { followed: Some(followed), ..ImportRecord::new(ImportId([0; 16])) };
        IMPORTS.at(self.0, id).set(tx, &record);
    }

    pub(in crate::mailstore) fn write_copy(self, tx: &mut Transaction, row: &CopyRow) {
        let followed = Some(Followed::Copy(row.copy.clone()));
        IMPORTS.at(self.0, row.id).set(tx, &ImportRecord { followed, ..ImportRecord::new(row.content) });
    }

    /// Writes a row that leads to a text.
    pub(in crate::mailstore) fn point(self, tx: &mut Transaction, id: ImportId, content: ImportId) {
        IMPORTS.at(self.0, id).set(tx, &ImportRecord::new(content));
    }

    pub(in crate::mailstore) fn clear(self, tx: &mut Transaction, id: ImportId) {
        IMPORTS.at(self.0, id).clear(tx);
    }
}

/// The record of a copy, with its id and the hash of its text.
#[derive(Debug, Clone)]
pub(in crate::mailstore) struct CopyRow {
    pub(in crate::mailstore) id: ImportId,
    pub(in crate::mailstore) content: ImportId,
    pub(in crate::mailstore) copy: LocalCopy,
}

impl CopyRow {
    fn of(id: ImportId, record: ImportRecord) -> Option<Self> {
        match record.followed {
            Some(Followed::Copy(copy)) => Some(Self { id, content: record.content, copy }),
            _ => None,
        }
    }

    /// Returns the row for a message that has no links yet.
    pub(in crate::mailstore) fn new(content: ImportId, place: Place, is_imported: bool) -> Self {
        let copy = LocalCopy { place: Some(place), is_imported, links: Vec::new() };
        Self { id: Group::copies(content).for_place(place), content, copy }
    }

    /// Returns a link to a message that a real folder of the source still lists, and that is not leaving.
    pub(in crate::mailstore) fn original(&self, source: u64) -> Option<LinkName> {
        self.copy
            .links
            .iter()
            .copied()
            .find(|name| name.source == source && name.is_listed && !name.is_virtual && !name.is_leaving)
    }
}
