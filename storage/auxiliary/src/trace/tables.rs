//! The tables of the trace and the audit log. Their keys begin with the number of a four-hour period, so a period
//! is deleted by clearing ranges. Entries name accounts by address, and outlast them until their period expires.

use sterna_storage_kv::table::{Counter, Fates, presets};
use sterna_storage_kv::{fates, tables};
use sterna_storage_types::{QueueId, Timestamp};

use super::step::{StoredSteps, TermHash};

/// Number of a period since 1970.
pub(super) type Period = u32;

const MERGED: Fates = fates! { merge: By("TraceStore::merge_from"), ..presets::INTERNAL };
const FEED: Fates = fates! { merge: Dropped("webhooks get no events for merged steps"), ..presets::INTERNAL };

tables! {
    /// When steps were last added to a period of the trace, by the store clock.
    pub(crate) TRACE_PERIODS: Counter {
        key: [b"T\0", period: Period],
        database: Mail, stripe: Kind, owner: Installation,
        ..presets::follows("TRACE_STEPS")
    }
    /// The octets in a period.
    pub(crate) TRACE_SIZES: Counter {
        key: [b"T\x01", period: Period],
        database: Mail, stripe: Kind, owner: Installation,
        ..presets::follows("TRACE_STEPS")
    }
    /// Some steps of a message. `at` keeps them in order, and `number` keeps the key distinct from other nodes' keys.
    pub(crate) TRACE_STEPS: StoredSteps<'static> {
        key: [b"T\x02", period: Period, id: QueueId, at: Timestamp, number: u32],
        database: Mail, stripe: Part("id"), owner: Installation,
        ..MERGED
    }
    /// The messages by their search terms.
    pub(crate) TRACE_SEARCH_TERMS: () {
        key: [b"T\x03", period: Period, hash: TermHash, id: QueueId],
        database: Mail, stripe: Part("id"), owner: Installation,
        ..MERGED
    }
    /// The octets of a period that were written with all terms that scopes need. Earlier releases add only to
    /// [`TRACE_SIZES`]. The key is among those of the terms, so that they delete it too.
    pub(crate) TRACE_SCOPED_SIZES: Counter {
        key: [b"T\x03", period: Period],
        database: Mail, stripe: Offset(23), owner: Installation,
        ..presets::follows("TRACE_STEPS")
    }
    /// The keys of [`TRACE_STEPS`] that webhooks have not seen yet. They are listed only while a webhook exists.
    pub(crate) TRACE_FEED: () {
        key: [b"OfT", id: QueueId, at: Timestamp, number: u32],
        database: Mail, stripe: Part("id"), owner: Installation,
        ..FEED
    }
    /// When steps were last added to a period of the audit log, by the store clock.
    pub(crate) AUDIT_PERIODS: Counter {
        key: [b"H\0", period: Period],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::follows("AUDIT_STEPS")
    }
    /// The octets in a period.
    pub(crate) AUDIT_SIZES: Counter {
        key: [b"H\x01", period: Period],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::follows("AUDIT_STEPS")
    }
    /// A change that an administrator or a user has made, stored like the steps of a message.
    pub(crate) AUDIT_STEPS: StoredSteps<'static> {
        key: [b"H\x02", period: Period, id: QueueId, at: Timestamp, number: u32],
        database: Mail, stripe: Subspace, owner: Installation,
        ..MERGED
    }
    /// The changes by their search terms.
    pub(crate) AUDIT_SEARCH_TERMS: () {
        key: [b"H\x03", period: Period, hash: TermHash, id: QueueId],
        database: Mail, stripe: Subspace, owner: Installation,
        ..MERGED
    }
    /// Like [`TRACE_SCOPED_SIZES`].
    pub(crate) AUDIT_SCOPED_SIZES: Counter {
        key: [b"H\x03", period: Period],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::follows("AUDIT_STEPS")
    }
    /// The keys of [`AUDIT_STEPS`] that webhooks have not seen yet. They are listed only while a webhook exists.
    pub(crate) AUDIT_FEED: () {
        key: [b"OfH", id: QueueId, at: Timestamp, number: u32],
        database: Mail, stripe: Part("id"), owner: Installation,
        ..FEED
    }
}
