//! The list of the cluster's tables.

use sterna_storage_kv::table::Tables;

use super::{records, regions};

/// The tables of this crate.
pub static TABLES: Tables = Tables::Joined(&[&records::TABLES, &regions::TABLES]);

#[cfg(test)]
mod tests {
    use sterna_storage_kv::testing::tables::assert_keys;

    use super::*;
    use crate::NodeId;

    #[test]
    fn keys_are_those_of_released_versions() {
        let node = NodeId(1);
        let hash = *b"0123456789abcdefghijklmnopqrstuv";
        assert_keys(
            &TABLES,
            &[
                (records::CLUSTER.key(), b"c\x01"),
                (records::LAST_NODE.key(), b"c\x02"),
                (records::NODES.key(node), b"c\x03\0\0\0\0\0\0\0\x01"),
                (records::JOIN_TOKENS.key(hash), b"c\x040123456789abcdefghijklmnopqrstuv"),
                (records::NODES_REVISION.key(), b"c\x05"),
                (records::PRIMARY_REGION.key(), b"c\x06"),
                (records::DEPOSITED_KEY.key(), b"c\x07"),
                (records::FRONTENDS_LEASE.key(), b"c\x08"),
                (records::KEY_HOLDERS.key(node), b"c\x09\0\0\0\0\0\0\0\x01"),
                (regions::REGIONS.key(), &[b'c', 20]),
                (regions::ABILITIES.key(node), &[b'c', 21, 0, 0, 0, 0, 0, 0, 0, 1]),
                (regions::NAMED_STANDBYS.key(), &[b'c', 22]),
            ],
        );
    }
}
