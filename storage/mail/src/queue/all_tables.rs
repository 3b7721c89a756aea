//! The list of the tables of the queue.

use sterna_storage_kv::table::Tables;

use super::{entry, heartbeat, known_ids, node_settings, sent};

/// The tables of this folder.
pub(crate) static TABLES: Tables = Tables::Joined(&[
    &entry::TABLES,
    &heartbeat::TABLES,
    &known_ids::TABLES,
    &node_settings::TABLES,
    &sent::TABLES,
]);

#[cfg(test)]
mod tests {
    use sterna_storage_kv::testing::tables::assert_keys;
    use sterna_storage_types::{AccountId, BodyId, QueueId, Timestamp};

    use super::*;

    #[test]
    fn keys_are_those_of_released_versions() {
        let ann = AccountId(u64::from_be_bytes(*b"account1"));
        let id = QueueId(*b"queue_id__");
        let time = Timestamp::from_millis(i64::from_be_bytes(*b"the_time"));
        let run = entry::Incarnation(*b"incarnation_____");
        let group = u64::from_be_bytes(*b"group__1");
        let waiting = entry::Entry::new(id, time, BodyId([0; 16]), 0, Default::default());
        let keys: &[(_, &[u8])] = &[
            (entry::QUEUE_ENTRIES.key(id), b"Qqueue_id__"),
            (entry::QUEUE_PAYLOADS.key(id, 1), b"Qqueue_id__\0\0\0\x01"),
            (entry::EntryHeader::of(&waiting).index_key(id).expect("due"), b"D\x1fthe_timequeue_id__"),
            (entry::DUE_ENTRIES.key(1, Timestamp::from_millis(-1), id), b"D\x01\0\0\0\0\0\0\0\0queue_id__"),
            (entry::HELD_JUNK.key(time, id), b"D\xfdthe_timequeue_id__"),
            (entry::LIMITED_ENTRIES.key(ann, id), b"D\xfcaccount1queue_id__"),
            (
                entry::DESTINATION_ENTRIES.key(entry::DestinationId(*b"destination_____"), group, id),
                b"D\xfbdestination_____group__1queue_id__",
            ),
            (entry::WAKEUPS.key(1), b"D\xfe\x01"),
            (entry::CLAIMS.key(run, id), b"D\xffincarnation_____queue_id__"),
            (heartbeat::HEARTBEATS.key(run), b"Nincarnation_____"),
            (node_settings::NODE_SETTINGS.key(run), b"7incarnation_____"),
            (known_ids::KNOWN_QUEUE_IDS.key(id), b"lqqueue_id__"),
            (sent::SENDER_PERIODS.key(ann), b"saccount1"),
            (sent::SENDER_COUNTS.key(ann, time), b"saccount1the_time"),
            (sent::SCRIPT_PERIODS.key(ann), b"s\xff\xff\xff\xff\xff\xff\xff\xffsaccount1"),
            (sent::SCRIPT_COUNTS.key(ann, time), b"s\xff\xff\xff\xff\xff\xff\xff\xffsaccount1the_time"),
            (sent::GROUP_PERIODS.key(group), b"s\xff\xff\xff\xff\xff\xff\xff\xffggroup__1"),
            (sent::GROUP_COUNTS.key(group, time), b"s\xff\xff\xff\xff\xff\xff\xff\xffggroup__1the_time"),
            (sent::HOURLY_PERIODS.key(ann, 1), b"s\xff\xff\xff\xff\xff\xff\xff\xffhaccount1\x01"),
            (
                sent::HOURLY_COUNTS.key(ann, 1, time),
                b"s\xff\xff\xff\xff\xff\xff\xff\xffhaccount1\x01the_time",
            ),
            (sent::LIMIT_NOTICES.key(ann), b"s\xff\xff\xff\xff\xff\xff\xff\xffnaccount1"),
        ];
        assert_keys(&TABLES, keys);
    }
}
