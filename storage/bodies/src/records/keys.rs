//! Builds and parses the keys of the body store.

use bytes::Bytes;
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::shards::Shard;
use sterna_storage_kv::{KeyRange, KeyReader, KeyWriter};
use sterna_storage_types::{AccountId, BodyId, DomainId, Result, Timestamp};

use super::body::{Owner, SegmentId};
use super::object_name::ObjectName;

/// Kinds of keys in the `b` subspace. `auxiliary::key_arrival` uses `r`.
const CANDIDATE: u8 = b'c';
const CLUSTER_CHECK: u8 = b'k';
const DOMAIN_KEY: u8 = b'd';
const CLUSTER_ID: u8 = b'i';
const DELETABLE: u8 = b'e';
const MULTIPART: u8 = b'm';
const AWAY: u8 = b'l';
const LEASE: u8 = b'h';
const PIECE: u8 = b'p';
const PLACED: u8 = b'o';
const STAGED: u8 = b's';
const STANDBY: u8 = b'y';
const STANDBY_COPY: u8 = b'a';
const UNREFERENCED: u8 = b'u';
const WASTE: u8 = b'w';

fn own(part: u8) -> KeyWriter {
    KeyWriter::new(subspace::BODY_PIECE).u8(part)
}

/// `B body`: location, wrapped key and frame lengths of a body.
pub(crate) fn body(id: BodyId) -> Bytes {
    KeyWriter::new(subspace::BODY).fixed(&id.0).finish()
}

pub(crate) fn bodies() -> KeyRange {
    KeyRange::prefix(&[subspace::BODY])
}

/// Returns the body id in a `B` key.
pub(crate) fn body_of(key: &[u8]) -> Result<BodyId> {
    KeyReader::new(key, subspace::BODY)?.fixed().map(BodyId)
}

/// `R body owner`: a reference.
pub(crate) fn reference(id: BodyId, owner: Owner) -> Bytes {
    let mut key = Vec::with_capacity(41);
    key.push(subspace::REFERENCE);
    key.extend_from_slice(&id.0);
    key.extend_from_slice(&owner.encode());
    key.into()
}

pub(crate) fn references(id: BodyId) -> KeyRange {
    KeyRange::prefix(&KeyWriter::new(subspace::REFERENCE).fixed(&id.0).finish())
}

/// Returns the key range of the references that one account's messages hold on a body. Expunged messages are
/// not included.
pub(crate) fn references_of_messages(id: BodyId, account: AccountId) -> KeyRange {
    let key = KeyWriter::new(subspace::REFERENCE).fixed(&id.0).u8(Owner::MESSAGE).u64(account.0);
    KeyRange::prefix(&key.finish())
}

pub(crate) fn all_references() -> KeyRange {
    KeyRange::prefix(&[subspace::REFERENCE])
}

/// Returns the key range of the references of one kind of owner, such as [`Owner::MESSAGE`].
pub(crate) fn references_of_kind(id: BodyId, kind: u8) -> KeyRange {
    KeyRange::prefix(&KeyWriter::new(subspace::REFERENCE).fixed(&id.0).u8(kind).finish())
}

/// Returns the body id and the owner in an `R` key.
pub(crate) fn reference_of(key: &[u8]) -> Result<(BodyId, Owner)> {
    let mut reader = KeyReader::new(key, subspace::REFERENCE)?;
    let body = BodyId(reader.fixed()?);
    Owner::decode(&mut reader.rest()).map(|owner| (body, owner))
}

/// `b p body number`: a piece of a body that is stored in the metadata.
pub(crate) fn piece(id: BodyId, number: u32) -> Bytes {
    own(PIECE).fixed(&id.0).u32(number).finish()
}

pub(crate) fn pieces(id: BodyId) -> KeyRange {
    KeyRange::prefix(&own(PIECE).fixed(&id.0).finish())
}

/// `b s body`: the body is staged and not yet packed. The value is the number of its sealed octets, followed
/// by the shard of its account if it has one.
pub(crate) fn staged(id: BodyId) -> Bytes {
    own(STAGED).fixed(&id.0).finish()
}

/// Decodes the value of a `b s` key.
pub(crate) fn staged_octets(value: &[u8]) -> u64 {
    value.first_chunk().map_or(0, |octets| u64::from_be_bytes(*octets))
}

/// Encodes the value of a `b s` key.
pub(crate) fn staged_value(octets: u64, owner: Owner) -> Vec<u8> {
    let shard = owner.mailbox().map(|mailbox| Shard::of_account(mailbox.account).0);
    octets.to_be_bytes().into_iter().chain(shard).collect()
}

/// Returns the shard of a `b s` key.
pub(crate) fn staged_shard(key: &[u8], value: &[u8]) -> Shard {
    value.get(size_of::<u64>()).map_or_else(|| Shard::of_id(key), |shard| Shard(*shard))
}

pub(crate) fn all_staged() -> KeyRange {
    KeyRange::prefix(&[subspace::BODY_PIECE, STAGED])
}

/// Returns the body id in a `b s` or `b c` key.
pub(crate) fn read_body_id(key: &[u8]) -> Result<BodyId> {
    let mut reader = KeyReader::new(key, subspace::BODY_PIECE)?;
    reader.u8()?;
    reader.fixed().map(BodyId)
}

/// `b c body`: the body lost a reference. Garbage collection checks whether any reference is left.
pub(crate) fn gc_candidate(id: BodyId) -> Bytes {
    own(CANDIDATE).fixed(&id.0).finish()
}

pub(crate) fn candidates() -> KeyRange {
    KeyRange::prefix(&[subspace::BODY_PIECE, CANDIDATE])
}

/// `b l body`: size of a long body that is stored in the metadata because the object store was unavailable.
pub(crate) fn fallback_octets(id: BodyId) -> Bytes {
    own(AWAY).fixed(&id.0).finish()
}

pub(crate) fn all_away() -> KeyRange {
    KeyRange::prefix(&[subspace::BODY_PIECE, AWAY])
}

/// `b d domain`: wrapped keys of a domain.
pub(crate) fn domain_key(domain: DomainId) -> Bytes {
    own(DOMAIN_KEY).u64(domain.0).finish()
}

pub(crate) fn domain_keys() -> KeyRange {
    KeyRange::prefix(&[subspace::BODY_PIECE, DOMAIN_KEY])
}

/// `b k`: a wrapped key that is stored only to detect a wrong cluster key.
pub(crate) fn key_check_value() -> Bytes {
    own(CLUSTER_CHECK).finish()
}

/// `b i`: random id of this cluster. The ownership marker of the cluster's bucket contains this id.
pub(crate) fn cluster_id() -> Bytes {
    own(CLUSTER_ID).finish()
}

/// `b o`: exists once the ownership marker has been written to a bucket.
pub fn bucket_marked() -> Bytes {
    own(PLACED).finish()
}

/// `b m object`: id of the object's multipart upload, while the object is pending.
pub(crate) fn multipart(name: ObjectName) -> Bytes {
    name.append_to(own(MULTIPART)).finish()
}

/// `b u object`: the object has no references, and will be deleted after the deletion delay.
pub(crate) fn unreferenced(name: ObjectName) -> Bytes {
    name.append_to(own(UNREFERENCED)).finish()
}

/// Returns the object of a `b u` key, or `None` if it is another key.
pub(crate) fn read_unreferenced(key: &[u8]) -> Option<ObjectName> {
    let mut reader = KeyReader::new(key, subspace::BODY_PIECE).ok()?;
    (reader.u8().ok()? == UNREFERENCED).then(|| ObjectName::read(reader).ok())?
}

/// `b e since object`: index of the unreferenced objects, ordered by the time at which they lost their last
/// reference.
pub(crate) fn unreferenced_since(since: Timestamp, name: ObjectName) -> Bytes {
    name.append_to(own(DELETABLE).u64(index_millis(since))).finish()
}

/// Returns the `b e` keys of the objects that lost their last reference at or before `latest`.
pub(crate) fn unreferenced_until(latest: Timestamp) -> KeyRange {
    let key = |millis| own(DELETABLE).u64(millis).finish();
    KeyRange::new(key(0), key(index_millis(latest) + 1))
}

/// Returns time and object of a `b e` key.
pub(crate) fn read_unreferenced_since(key: &[u8]) -> Result<(Timestamp, ObjectName)> {
    let mut reader = KeyReader::new(key, subspace::BODY_PIECE)?;
    reader.u8()?;
    let since = Timestamp::from_millis(reader.u64()? as i64);
    ObjectName::read(reader).map(|name| (since, name))
}

fn index_millis(time: Timestamp) -> u64 {
    time.as_millis().max(0) as u64
}

/// `b w segment`: octets of bodies that were deleted from a segment since garbage collection has checked it.
pub(crate) fn garbage_octets(segment: SegmentId) -> Bytes {
    own(WASTE).fixed(&segment.0).finish()
}

pub(crate) fn all_waste() -> KeyRange {
    KeyRange::prefix(&[subspace::BODY_PIECE, WASTE])
}

/// Returns the segment of a `b w` key.
pub(crate) fn read_segment_id(key: &[u8]) -> Result<SegmentId> {
    read_body_id(key).map(|id| SegmentId(id.0))
}

/// `b h`: lease under which earlier releases pack and collect garbage.
pub(crate) fn lease() -> Bytes {
    own(LEASE).finish()
}

/// `b y node`: this node is a standby that copies segments. The value is the time of its last announcement.
pub(crate) fn standby(node: u64) -> Bytes {
    own(STANDBY).u64(node).finish()
}

pub(crate) fn standbys() -> KeyRange {
    KeyRange::prefix(&[subspace::BODY_PIECE, STANDBY])
}

/// Returns the node of a `b y` key.
pub(crate) fn standby_of(key: &[u8]) -> Result<u64> {
    let mut reader = KeyReader::new(key, subspace::BODY_PIECE)?;
    reader.u8()?;
    reader.u64()
}

/// `b a segment node`: this standby has copied a segment that is being uploaded.
pub(crate) fn copied_segment(segment: SegmentId, node: u64) -> Bytes {
    own(STANDBY_COPY).fixed(&segment.0).u64(node).finish()
}

/// Returns the key range with all standbys' confirmations that they have copied this segment.
pub(crate) fn copies_of_segment(segment: SegmentId) -> KeyRange {
    KeyRange::prefix(&own(STANDBY_COPY).fixed(&segment.0).finish())
}

/// Returns the key ranges that a migration does not copy. They contain only the lease for packing and garbage
/// collection, which matters only to the nodes that are running now.
pub fn not_migrated() -> [KeyRange; 1] {
    [KeyRange::prefix(&lease())]
}

/// All `S` keys: segments and the bodies in them.
pub(crate) fn segments() -> KeyRange {
    KeyRange::prefix(&[subspace::SEGMENT])
}

/// `S segment`: the length of the segment's object, and the total length of the bodies in it.
pub(crate) fn segment(segment: SegmentId) -> Bytes {
    KeyWriter::new(subspace::SEGMENT).fixed(&segment.0).finish()
}

/// `S segment body`: the body is in this segment. The value is the number of its sealed octets.
pub(crate) fn segment_body(segment: SegmentId, id: BodyId) -> Bytes {
    KeyWriter::new(subspace::SEGMENT).fixed(&segment.0).fixed(&id.0).finish()
}

/// Returns the key range that lists the bodies of a segment. It excludes the segment's own record.
pub(crate) fn segment_bodies(segment: SegmentId) -> KeyRange {
    let all = KeyRange::prefix(&self::segment(segment));
    KeyRange::new(KeyRange::key(&all.begin).end, all.end)
}

/// Returns the body id in an `S segment body` key.
pub(crate) fn segment_body_of(key: &[u8]) -> Result<BodyId> {
    let mut reader = KeyReader::new(key, subspace::SEGMENT)?;
    reader.fixed::<16>()?;
    reader.fixed().map(BodyId)
}
