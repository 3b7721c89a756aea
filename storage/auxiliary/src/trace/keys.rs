//! Keys of the trace and the audit log. Each key begins with its kind and the number of a four-hour period.
//! A period can therefore be deleted by clearing key ranges.

use bytes::Bytes;
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::{KeyRange, KeyReader, KeyWriter};
use sterna_storage_types::{QueueId, Result, Timestamp};

use super::step::TermHash;

/// When steps were last added to a period, by the store clock.
const WRITTEN: u8 = 0;
/// Octets in a period.
const SIZE: u8 = 1;
/// Steps, by message.
const STEPS: u8 = 2;
/// Index from search terms to messages.
const TERM: u8 = 3;

/// Length of a period in hours.
pub const PERIOD_HOURS: usize = 4;
const PERIOD_MS: i64 = PERIOD_HOURS as i64 * 60 * 60 * 1000;

/// Number of a period since 1970.
pub(super) type Period = u32;

pub(super) fn period_of(id: QueueId) -> Period {
    period_at(id.time())
}

pub(super) fn period_at(time: Timestamp) -> Period {
    Period::try_from(time.as_millis().max(0) / PERIOD_MS).unwrap_or(Period::MAX)
}

/// Where steps are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Log {
    /// Steps of messages.
    Trace,
    /// Changes made by administrators and users.
    Audit,
}

impl Log {
    fn subspace(self) -> u8 {
        match self {
            Self::Trace => subspace::TRACE,
            Self::Audit => subspace::AUDIT,
        }
    }

    fn key(self, kind: u8, period: Period) -> KeyWriter {
        KeyWriter::new(self.subspace()).u8(kind).u32(period)
    }
}

pub(super) fn written(log: Log, period: Period) -> Bytes {
    log.key(WRITTEN, period).finish()
}

pub(super) fn size(log: Log, period: Period) -> Bytes {
    log.key(SIZE, period).finish()
}

/// Returns the range that contains the [`written`] keys of all periods.
pub(super) fn all_written(log: Log) -> KeyRange {
    KeyRange::prefix(&KeyWriter::new(log.subspace()).u8(WRITTEN).finish())
}

/// Reads the period from a [`written`] key.
pub(super) fn period_in(log: Log, key: &[u8]) -> Result<Period> {
    let mut reader = KeyReader::new(key, log.subspace())?;
    reader.u8()?;
    reader.u32()
}

/// Returns the key for a group of steps. `at` keeps the groups in order, and `number` keeps the key distinct
/// from those of other nodes.
pub(super) fn steps(log: Log, id: QueueId, at: Timestamp, number: u32) -> Bytes {
    let at = at.as_millis().max(0).cast_unsigned();
    log.key(STEPS, period_of(id)).fixed(&id.0).u64(at).u32(number).finish()
}

pub(super) fn steps_of(log: Log, id: QueueId) -> KeyRange {
    KeyRange::prefix(&log.key(STEPS, period_of(id)).fixed(&id.0).finish())
}

pub(super) fn steps_in(log: Log, period: Period) -> KeyRange {
    KeyRange::prefix(&log.key(STEPS, period).finish())
}

/// Reads the message's queue id from a [`steps`] key.
pub(super) fn message_in_steps(log: Log, key: &[u8]) -> Result<QueueId> {
    let mut reader = KeyReader::new(key, log.subspace())?;
    reader.u8()?;
    reader.u32()?;
    Ok(QueueId(reader.fixed()?))
}

pub(super) fn term(log: Log, hash: TermHash, id: QueueId) -> Bytes {
    log.key(TERM, period_of(id)).fixed(&hash).fixed(&id.0).finish()
}

pub(super) fn messages_with(log: Log, hash: TermHash, period: Period) -> KeyRange {
    KeyRange::prefix(&log.key(TERM, period).fixed(&hash).finish())
}

/// Returns the key that counts the octets of a period that were written with all terms that scopes need.
/// Earlier releases add only to [`size`]. The key is among [`terms_in`], so that they delete it too.
pub(super) fn scoped_size(log: Log, period: Period) -> Bytes {
    log.key(TERM, period).finish()
}

pub(super) fn terms_in(log: Log, period: Period) -> KeyRange {
    KeyRange::prefix(&log.key(TERM, period).finish())
}

/// Reads the message's queue id from the key of a search term.
pub(super) fn message_in_term(log: Log, key: &[u8]) -> Result<QueueId> {
    let mut reader = KeyReader::new(key, log.subspace())?;
    reader.u8()?;
    reader.u32()?;
    reader.fixed::<8>()?;
    Ok(QueueId(reader.fixed()?))
}

/// Returns the keys of all webhooks. While there is one, new steps are listed in the feed.
pub(crate) fn subscribers() -> KeyRange {
    KeyRange::prefix(&[subspace::WEBHOOK, b'h'])
}

fn feed_prefix(log: Log) -> [u8; 3] {
    [subspace::WEBHOOK, b'f', log.subspace()]
}

/// Returns the key that lists a key in the feed, if that is a [`steps`] key.
pub(super) fn in_feed(log: Log, key: &[u8]) -> Option<Bytes> {
    let [_, STEPS, _, _, _, _, message_and_rest @ ..] = key else { return None };
    Some([&feed_prefix(log)[..], message_and_rest].concat().into())
}

/// Returns the feed's keys of the messages after `after`.
pub(super) fn feed(log: Log, after: Option<QueueId>) -> KeyRange {
    let whole = KeyRange::prefix(&feed_prefix(log));
    let Some(after) = after else { return whole };
    KeyRange::new(KeyRange::prefix(&[&feed_prefix(log)[..], &after.0].concat()).end, whole.end)
}

/// Reads the message's queue id from an [`in_feed`] key.
pub(super) fn message_in_feed(key: &[u8]) -> Result<QueueId> {
    let mut reader = KeyReader::new(key, subspace::WEBHOOK)?;
    reader.fixed::<2>()?;
    Ok(QueueId(reader.fixed()?))
}
