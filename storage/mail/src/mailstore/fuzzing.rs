//! Fuzz checks for the stored forms of the mail store. The order of `CHECKS` is part of the fuzz corpus, so
//! add new checks only at the end.

use bytes::Bytes;
use sterna_storage_kv::fuzzing::{Check, assert_round_trip, record};
use sterna_storage_types::Result;

use super::Counters;
use super::checkpoint::{self, CheckpointHeader};
use super::commands::logins::LoginHistory;
use super::commands::push::PushSubscriptions;
use super::email_records::records::{
    Cursor, EmailRecord, FurtherCopy, Head, LogRecord, SeenChange, ThreadRecord,
};
use super::records::change_log;
use super::records::deferred_task::DeferredTask;
use super::records::flag_ranges::FlagRanges;
use super::records::hold::{HoldSummary, LegalHolds};
use super::records::import::ImportRecord;
use super::records::keywords::KeywordTable;
use super::records::mailbox::{
    CountersRecord, MailAccountRecord, MailboxRecord, SUBSCRIPTIONS, UidReservation,
};
use super::records::message::{self, ExpungedMessage, StoredMessage};
use super::records::metadata::MetadataRecord;
use super::records::own_seen::{OwnSeenState, SeenBlock};
use super::search_index::header_format::decode_directory;
use super::search_index::records::{OriginRecord, PartRecord, ScheduledRecord};
use super::sharing::acl::AclRecord;
use super::sharing::notifications::ShareNotification;
use super::snapshots::chunk::Columns;
use super::snapshots::flag_sets::FlagSetTable;
use super::word_tables::pattern::SearchPattern;
use super::word_tables::table_merger::TableMerger;
use super::word_tables::word_table::WordTable;

/// Checks of this module's decoders.
pub const CHECKS: &[Check] = &[
    record::<MailAccountRecord>,
    record::<MailboxRecord>,
    record::<UidReservation>,
    record::<CountersRecord>,
    record::<Counters>,
    message,
    expunged,
    summary,
    changes,
    keywords,
    work,
    names,
    record::<CheckpointHeader>,
    checkpoint_block,
    record::<ImportRecord>,
    record::<AclRecord>,
    record::<OwnSeenState>,
    record::<SeenBlock>,
    record::<MetadataRecord>,
];

/// Checks of the search index.
pub const INDEX_CHECKS: &[Check] = &[record::<PartRecord>, record::<ScheduledRecord>, word_table];

/// Check of the origins of copies.
pub const ORIGIN_CHECKS: &[Check] = &[record::<OriginRecord>];

/// Fuzz checks for the stored forms of identities, and of the known states of lists.
pub const IDENTITY_CHECKS: &[Check] =
    &[record::<super::StoredIdentity>, record::<crate::account_objects::KnownStates>];
/// Checks of the index of Emails.
pub const EMAIL_CHECKS: &[Check] = &[
    record::<Head>,
    record::<Cursor>,
    record::<EmailRecord>,
    record::<FurtherCopy>,
    record::<ThreadRecord>,
    record::<SeenChange>,
    record::<LogRecord>,
];
/// Check of the notifications about shares.
pub const SHARE_CHECKS: &[Check] = &[record::<ShareNotification>];

/// Checks of the legal holds.
pub const HOLD_CHECKS: &[Check] = &[record::<HoldSummary>, record::<LegalHolds>];

/// Check of recalled and quarantined messages.
pub const WITHHELD_CHECKS: &[Check] = &[record::<super::WithheldMessage>];

/// Checks of recent logins and push subscriptions.
pub const DEVICE_CHECKS: &[Check] = &[record::<LoginHistory>, record::<PushSubscriptions>];

/// Check of the flags of ranges.
pub const RANGE_CHECKS: &[Check] =
    &[|octets| assert_round_trip(octets, |octets| Ok(FlagRanges::decode(octets)?.encode()))];

fn word_table(octets: &Bytes) -> Result<()> {
    // The directory of a part's headers. Only a panic fails the check.
    let _ = decode_directory(octets, 0, &|_| true);
    let table = WordTable::decode(octets)?;
    for needle in ["", "a", " b", "a b", "中文本"] {
        // Damaged postings return an error, which is acceptable. Only a panic fails the check.
        let _ = table.find(&SearchPattern::new(needle));
    }
    let mut merger = TableMerger::default();
    merger.push(table.into(), |uid| uid.get() % 3 > 0);
    if let Ok(merged) = merger.finish() {
        WordTable::decode(&merged.concat().into()).expect("a merged table is valid");
    }
    Ok(())
}

fn message(octets: &Bytes) -> Result<()> {
    let message = StoredMessage::decode(octets)?;
    let head = StoredMessage::decode_flags_and_modseq(octets).expect("a valid record has a valid head");
    assert_eq!(head, (message.flags.clone(), message.modseq));
    assert_round_trip(octets, |octets| Ok(StoredMessage::decode(octets)?.encode()))
}

fn expunged(octets: &Bytes) -> Result<()> {
    assert_round_trip(octets, |octets| Ok(ExpungedMessage::decode(octets)?.encode()))
}

fn summary(octets: &Bytes) -> Result<()> {
    assert_round_trip(octets, |octets| {
        let (prefix, summary) = message::decode_summary(octets)?;
        Ok(message::encode_summary(&prefix, &summary))
    })
}

fn changes(octets: &Bytes) -> Result<()> {
    let changes = change_log::decode(octets)?;
    assert!(changes.iter().all(|run| 0 < run.first && run.first <= run.last));
    assert!(changes.windows(2).all(|pair| pair[0].last < pair[1].first));
    let again = change_log::encode(&changes);
    let read: Vec<_> = again.iter().flat_map(|part| change_log::decode(part).expect("decodes")).collect();
    assert_eq!(read, changes);
    Ok(())
}

fn keywords(octets: &Bytes) -> Result<()> {
    assert_round_trip(octets, |octets| Ok(KeywordTable::decode(octets)?.encode().into()))
}

fn work(octets: &Bytes) -> Result<()> {
    assert_round_trip(octets, |octets| Ok(DeferredTask::decode(octets)?.key()))
}

fn names(octets: &Bytes) -> Result<()> {
    let account = sterna_storage_types::AccountId(7);
    assert_round_trip(octets, |octets| Ok(SUBSCRIPTIONS.key(account, &SUBSCRIPTIONS.parse(octets)?.1)))
}

/// Checks a checkpoint block. The first input octet is the block's number, and the rest is its value.
fn checkpoint_block(octets: &Bytes) -> Result<()> {
    let Some((part, value)) = octets.split_first() else { return Ok(()) };
    let part = u32::from(*part);
    let keywords = KeywordTable::default();
    let mut table = FlagSetTable::default();
    let Some(runs) = checkpoint::decode(value, part, &mut table, &keywords)? else { return Ok(()) };
    let columns = Columns::from_runs(&runs);
    let uids = checkpoint::block_uids(part);
    assert!(columns.uids.is_sorted_by(|one, next| one < next));
    assert!(columns.uids.iter().all(|uid| uids.contains(uid)));
    assert_eq!((columns.modseqs.len(), columns.flags.len()), (columns.uids.len(), columns.uids.len()));
    let again = checkpoint::encode(&columns, part, &table);
    let runs = checkpoint::decode(&again, part, &mut table, &keywords).expect("decodes");
    let read = Columns::from_runs(&runs.expect("a block with columns"));
    assert!(read.uids == columns.uids && read.modseqs == columns.modseqs && read.flags == columns.flags);
    Ok(())
}

#[cfg(test)]
mod tests {
    use sterna_storage_kv::fuzzing::check;

    use super::*;
    use crate::mailstore::records::keywords::KEYWORDS_PER_MAILBOX;

    #[test]
    fn invalid_stored_names_and_keywords_are_corrupt() {
        let name = Bytes::from_static(b"f\0\0\0\0\0\0\0\x07\x01a//b\0");
        check(names, &name);
        let too_many: String = (0..=KEYWORDS_PER_MAILBOX).map(|number| format!("k{number} ")).collect();
        check(keywords, &[&[1], too_many.as_bytes()].concat().into());
    }
}
