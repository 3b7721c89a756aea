//! The trace and the audit log have tables of the same form. A [`Log`] lets one store work on either.

use bytes::Bytes;
use sterna_storage_kv::table::{Counter, Prefix, Row, Table};
use sterna_storage_kv::{KeyRange, Transaction};
use sterna_storage_types::{QueueId, Result, Timestamp};

use super::step::{StoredSteps, TermHash};
use super::tables::{self, Period};

/// Length of a period in hours.
pub const PERIOD_HOURS: usize = 4;
const PERIOD_MS: i64 = PERIOD_HOURS as i64 * 60 * 60 * 1000;

pub(super) fn period_of(id: QueueId) -> Period {
    period_at(id.time())
}

pub(super) fn period_at(time: Timestamp) -> Period {
    Period::try_from(time.as_millis().max(0) / PERIOD_MS).unwrap_or(Period::MAX)
}

type PeriodTable = Table<(Period,), Counter>;
type StepTable = Table<(Period, QueueId, Timestamp, u32), StoredSteps<'static>>;

/// Where steps are stored.
pub(crate) struct Log {
    pub(crate) periods: &'static PeriodTable,
    pub(crate) sizes: &'static PeriodTable,
    pub(crate) steps: &'static StepTable,
    pub(crate) terms: &'static Table<(Period, TermHash, QueueId), ()>,
    pub(super) scoped_sizes: &'static PeriodTable,
    pub(super) feed: &'static Table<(QueueId, Timestamp, u32), ()>,
}

/// The steps of messages.
pub(crate) static TRACE: Log = Log {
    periods: &tables::TRACE_PERIODS,
    sizes: &tables::TRACE_SIZES,
    steps: &tables::TRACE_STEPS,
    terms: &tables::TRACE_SEARCH_TERMS,
    scoped_sizes: &tables::TRACE_SCOPED_SIZES,
    feed: &tables::TRACE_FEED,
};

/// The changes that administrators and users have made.
pub(crate) static AUDIT: Log = Log {
    periods: &tables::AUDIT_PERIODS,
    sizes: &tables::AUDIT_SIZES,
    steps: &tables::AUDIT_STEPS,
    terms: &tables::AUDIT_SEARCH_TERMS,
    scoped_sizes: &tables::AUDIT_SCOPED_SIZES,
    feed: &tables::AUDIT_FEED,
};

impl Log {
    /// Begins the keys of a message's steps.
    pub(super) fn steps_of(&self, id: QueueId) -> Prefix<(Timestamp, u32), StoredSteps<'static>> {
        self.steps.of(period_of(id)).and(id)
    }

    /// Returns the key that says that a message has a term.
    pub(super) fn term(&self, hash: TermHash, id: QueueId) -> Bytes {
        self.terms.key(period_of(id), hash, id)
    }

    /// Returns the keys that list the messages of a period: those with a term, or else all. If `before` is in that
    /// period, the range ends there.
    pub(super) fn messages(
        &self,
        period: Period,
        term: Option<TermHash>,
        before: Option<QueueId>,
    ) -> KeyRange {
        match (term, before.filter(|before| period_of(*before) == period)) {
            (Some(hash), Some(before)) => self.terms.of(period).and(hash).before(before),
            (Some(hash), None) => self.terms.of(period).and(hash).range(),
            (None, Some(before)) => self.steps.of(period).before(before),
            (None, None) => self.steps.of(period).range(),
        }
    }

    /// Returns the message in a key of [`Self::messages`].
    pub(super) fn message_in(&self, term: Option<TermHash>, key: &[u8]) -> Result<QueueId> {
        Ok(if term.is_some() { self.terms.parse(key)?.2 } else { self.steps.parse(key)?.1 })
    }

    /// Returns the row that lists a key in the feed, if that is a key of steps.
    pub(super) fn in_feed(&self, key: &[u8]) -> Option<Row<()>> {
        self.steps.parse(key).ok().map(|(_, id, at, number)| self.feed.at(id, at, number))
    }

    /// Records that a transaction adds `octets` to a period. `now` is the time of the store clock.
    pub(super) fn grow(&self, tx: &mut Transaction, period: Period, now: Timestamp, octets: usize) {
        tx.max(self.periods.key(period), now.as_millis().max(0).cast_unsigned());
        for sizes in [self.sizes, self.scoped_sizes] {
            sizes.at(period).add(tx, i64::try_from(octets).unwrap_or(i64::MAX));
        }
    }
}
