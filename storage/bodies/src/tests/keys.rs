//! The keys are a stored format.

use bytes::Bytes;
use sterna_storage_kv::KeyRange;
use sterna_storage_kv::table::Value;
use sterna_storage_kv::testing::tables::assert_keys;
use sterna_storage_types::{AccountId, BodyId, DomainId, MailboxId, MailboxKey, QueueId, Timestamp, Uid};

use crate::records::body::SegmentId;
use crate::records::staged_record::StagedRecord;
use crate::records::tables::*;
use crate::{ObjectName, Owner, object_named_by};

// The ids are legible in the expected keys.
const BODY: BodyId = BodyId(*b"body____________");
const SEGMENT: SegmentId = SegmentId(*b"segment_________");
const HOME: DomainId = DomainId(u64::from_be_bytes(*b"domain_1"));
const ANN: AccountId = AccountId(u64::from_be_bytes(*b"account1"));
const INBOX: MailboxKey = MailboxKey { account: ANN, mailbox: MailboxId(u64::from_be_bytes(*b"mailbox1")) };
const QUEUED: Owner = Owner::Queue(QueueId(*b"queue_id__"));

#[test]
fn keys_are_those_of_released_versions() {
    let uid = Uid::new(7).expect("not 0");
    let since = Timestamp::from_millis(i64::from_be_bytes(*b"the_time"));
    let reference = |owner| REFERENCES.key(BODY, owner);
    let keys: &[(_, &[u8])] = &[
        (BODIES.key(BODY), b"Bbody____________"),
        (
            reference(Owner::Message { mailbox: INBOX, uid }),
            b"Rbody____________\x01account1mailbox1\0\0\0\x07",
        ),
        (
            reference(Owner::Expunged { mailbox: INBOX, uid }),
            b"Rbody____________\x02account1mailbox1\0\0\0\x07",
        ),
        (reference(QUEUED), b"Rbody____________\x03queue_id__"),
        (
            reference(Owner::SearchIndex { mailbox: INBOX, uid }),
            b"Rbody____________\x04account1mailbox1\0\0\0\x07",
        ),
        (BODY_PIECES.key(BODY, 1), b"bpbody____________\0\0\0\x01"),
        (STAGED_BODIES.key(BODY), b"bsbody____________"),
        (FALLBACK_OCTETS.key(BODY), b"blbody____________"),
        (GC_CANDIDATES.key(BODY), b"bcbody____________"),
        (GC_CANDIDATES_BY_SHARD.key(7, BODY), b"bb\x07body____________"),
        (SEGMENTS.key(SEGMENT), b"Ssegment_________"),
        (SEGMENT_BODIES.key(SEGMENT, BODY), b"Ssegment_________body____________"),
        (GARBAGE_OCTETS.key(SEGMENT), b"bwsegment_________"),
        (PENDING_OBJECTS.key(ObjectName::Body(BODY)), b"U\0body____________"),
        (MULTIPART_UPLOADS.key(ObjectName::Segment(SEGMENT)), b"bm\x01segment_________"),
        (UNREFERENCED_OBJECTS.key(ObjectName::DomainKey(HOME)), b"bu\x02domain_1"),
        (UNREFERENCED_BY_TIME.key(since, ObjectName::Body(BODY)), b"bethe_time\0body____________"),
        (DOMAIN_KEYS.key(HOME), b"bddomain_1"),
        (KEY_CHECK_VALUE.key(), b"bk"),
        (BUCKET_OWNER.key(), b"bi"),
        (BUCKET_MARKED.key(), b"bo"),
        (BODY_SCRUB.key(), b"kDc"),
        (RESTORE_STATE.key(), b"bBs"),
        (UNCOPIED_OBJECTS.key(7, ObjectName::Body(BODY)), b"bBu\x07\0body____________"),
        (RESTORED_OBJECTS.key(), b"bBc"),
        (PACKING_LEASE.key(), b"bh"),
        (COPYING_STANDBYS.key(1), b"by\0\0\0\0\0\0\0\x01"),
        (SEGMENT_COPIES.key(SEGMENT, 1), b"basegment_________\0\0\0\0\0\0\0\x01"),
        (SMALL_SEGMENTS.key(ANN, SEGMENT), b"bRmaccount1segment_________"),
        (REPACKED_OCTETS.key(since), b"bRothe_time"),
        (
            REPLACED_OBJECTS.key(since, SEGMENT, ObjectName::Body(BODY)),
            b"bRfthe_timesegment_________\0body____________",
        ),
        (LAST_REPACK.key(), b"bRt"),
        (BODY_SWEEP.key(), b"bRw"),
        (ORPHAN_SEARCH.key(), b"bRx"),
        (ORPHANS.key(ObjectName::Body(BODY)), b"bRy\0body____________"),
    ];
    assert_keys(&crate::TABLES, keys);
}

#[test]
fn references_are_selected_by_kind_and_account() {
    let starting = |start| REFERENCES.of(BODY).starting(start);
    assert_eq!(starting((Owner::QUEUE, None)), KeyRange::prefix(b"Rbody____________\x03"));
    assert_eq!(starting((Owner::MESSAGE, Some(ANN))), KeyRange::prefix(b"Rbody____________\x01account1"));
}

#[test]
fn staged_record_has_shard_only_for_account() {
    assert_eq!(&StagedRecord::new(5, QUEUED).to_value()[..], b"\0\0\0\0\0\0\0\x05");
    let stored = b"\0\0\0\0\0\0\0\x05\x09";
    assert_eq!(&StagedRecord::decode(stored).to_value()[..], stored);
}

#[test]
fn object_name_round_trips_in_key() {
    for name in [ObjectName::Body(BODY), ObjectName::Segment(SEGMENT), ObjectName::DomainKey(HOME)] {
        assert_eq!(ObjectName::of_key(&name.key()).expect("decodes"), name);
    }
}

#[test]
fn damaged_key_hides_no_object() {
    let named = |key: &[u8]| object_named_by(key, &Bytes::new());
    assert_eq!(named(&SEGMENTS.key(SEGMENT)).expect("a segment"), Some((ObjectName::Segment(SEGMENT), None)));
    assert_eq!(named(&SEGMENT_BODIES.key(SEGMENT, BODY)).expect("one of its bodies"), None);
    assert!(named(b"Sshort").is_err() && named(b"Bshort").is_err());
}
