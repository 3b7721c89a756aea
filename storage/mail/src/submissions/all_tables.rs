//! The list of the tables of submissions.

use sterna_storage_kv::table::Tables;

use super::{records, scheduled};

/// The tables of this folder.
pub(crate) static TABLES: Tables = Tables::Joined(&[&records::TABLES, &scheduled::TABLES]);

#[cfg(test)]
mod tests {
    use sterna_storage_kv::testing::tables::assert_keys;
    use sterna_storage_types::{AccountId, QueueId};

    use super::*;

    #[test]
    fn keys_are_those_of_released_versions() {
        let ann = AccountId(u64::from_be_bytes(*b"account1"));
        let id = QueueId(*b"queue_id__");
        let keys: &[(_, &[u8])] = &[
            (records::SUBMISSION_TOTALS.key(ann), b"maccount1\x04"),
            (records::SUBMISSIONS.key(ann, id), b"maccount1\x05queue_id__"),
            (records::ENVELOPES.key(ann, id, 1), b"maccount1\x06queue_id__\0\0\0\x01"),
            (records::DELIVERY_STATUSES.key(ann, id, 1), b"maccount1\x07queue_id__\0\0\0\x01"),
            (records::SUBMISSION_CHANGES.key(ann, 1), b"maccount1\x08\0\0\0\0\0\0\0\x01"),
            (scheduled::SCHEDULED_ENTRIES.key(ann, id), b"maccount1\x09queue_id__"),
        ];
        assert_keys(&TABLES, keys);
    }
}
