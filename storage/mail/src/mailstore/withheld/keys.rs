//! Keys of the subspace `q`. Queue ids and body ids begin with their time, so old keys form one range.

use bytes::Bytes;
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::{KeyRange, KeyReader, KeyWriter};
use sterna_storage_types::{BodyId, DomainId, Error, QueueId, Result, Timestamp};

const BODY: u8 = b'b';
const COPY: u8 = b'c';
const EXPIRY: u8 = b'e';
const RECALLED: u8 = b'r';
const MESSAGE: u8 = b'w';

fn own(kind: u8) -> KeyWriter {
    KeyWriter::new(subspace::WITHHELD).u8(kind)
}

/// `q b queue-id domain body`: copies of the message in the domain have this body. The value is empty, or the
/// time of a late arrival.
pub(super) fn body(id: QueueId, domain: DomainId, body: BodyId) -> Bytes {
    own(BODY).fixed(&id.0).u64(domain.0).fixed(&body.0).finish()
}

pub(super) fn bodies(id: QueueId) -> KeyRange {
    KeyRange::prefix(&own(BODY).fixed(&id.0).finish())
}

/// `q c body domain new-body`: a user has copied a message to another domain, where it has a new body. Or a
/// merge has added a message that has `body` in a former primary region.
pub(super) fn copy(old: BodyId, domain: DomainId, new: BodyId) -> Bytes {
    own(COPY).fixed(&old.0).u64(domain.0).fixed(&new.0).finish()
}

pub(super) fn copies(old: BodyId) -> KeyRange {
    KeyRange::prefix(&own(COPY).fixed(&old.0).finish())
}

/// Reads the end of a [`body`] or [`copy`] key.
pub(super) fn read_body(key: &[u8]) -> Result<(DomainId, BodyId)> {
    let (front, body) = key.split_last_chunk().ok_or_else(too_short)?;
    let domain = front.last_chunk().ok_or_else(too_short)?;
    Ok((DomainId(u64::from_be_bytes(*domain)), BodyId(*body)))
}

/// Returns the [`body`] keys of the messages that were accepted before `time`.
pub(super) fn accepted_before(time: Timestamp) -> KeyRange {
    KeyRange::new(own(BODY).finish(), own(BODY).fixed(&QueueId::new(time).0).finish())
}

/// Returns the [`copy`] keys of the bodies that were written before `time`.
pub(super) fn copies_before(time: Timestamp) -> KeyRange {
    KeyRange::new(own(COPY).finish(), own(COPY).fixed(&BodyId::new(time).0).finish())
}

/// `q r body`: the body was recalled. This key never expires.
pub(super) fn recalled(body: BodyId) -> Bytes {
    own(RECALLED).fixed(&body.0).finish()
}

/// Returns all [`body`] keys, and all [`copy`] keys.
pub(super) fn all_arrivals() -> [KeyRange; 2] {
    [BODY, COPY].map(|kind| KeyRange::prefix(&own(kind).finish()))
}

/// `q w domain kind queue-id`: a message that is withheld in the domain.
pub(super) fn message(domain: DomainId, kind: u8, id: QueueId) -> Bytes {
    own(MESSAGE).u64(domain.0).u8(kind).fixed(&id.0).finish()
}

pub(super) fn messages(domain: DomainId, kind: u8) -> KeyRange {
    KeyRange::prefix(&own(MESSAGE).u64(domain.0).u8(kind).finish())
}

pub(super) fn all_messages() -> KeyRange {
    KeyRange::prefix(&own(MESSAGE).finish())
}

/// Reads the domain and the kind from a [`message`] key.
pub(super) fn read_list(key: &[u8]) -> Result<(DomainId, u8)> {
    let mut reader = KeyReader::new(key, subspace::WITHHELD)?;
    reader.u8()?;
    Ok((DomainId(reader.u64()?), reader.u8()?))
}

/// Reads the queue id from a [`message`] key.
pub(super) fn read_message(key: &[u8]) -> Result<QueueId> {
    key.last_chunk().copied().map(QueueId).ok_or_else(too_short)
}

/// `q e day message-key`: the [`message`] key expires on that day.
pub(super) fn expiry(day: u32, message: &[u8]) -> Bytes {
    [&own(EXPIRY).u32(day).finish()[..], message].concat().into()
}

pub(super) fn expired_before(day: u32) -> KeyRange {
    KeyRange::new(own(EXPIRY).finish(), own(EXPIRY).u32(day).finish())
}

/// Returns the [`message`] key in an [`expiry`] key.
pub(super) fn expiring_message(key: &Bytes) -> Bytes {
    key.slice(key.len().min(2 + size_of::<u32>())..)
}

fn too_short() -> Error {
    Error::Corrupt("key of withheld mail is too short".into())
}
