//! The list of the tables of the index of accounts.

use sterna_storage_kv::table::Tables;

use super::{build, entry, keys};

/// The tables of this folder.
pub(crate) static TABLES: Tables = Tables::Joined(&[&build::TABLES, &entry::TABLES, &keys::TABLES]);

#[cfg(test)]
mod tests {
    use sterna_storage_kv::testing::tables::assert_keys;
    use sterna_storage_types::{AccountId, DomainId};

    use super::*;
    use crate::account_index::model::Class;

    #[test]
    fn keys_are_those_of_released_versions() {
        let ann = AccountId(u64::from_be_bytes(*b"account1"));
        let home = DomainId(u64::from_be_bytes(*b"domain_1"));
        let sorted = keys::listed(keys::SERVER, Class(3), 2, &keys::number_position(1, ann));
        let searched = keys::listed(home, Class(3), keys::TERMS, &keys::text_position("a\0n", ann));
        let keys: &[(_, &[u8])] = &[
            (entry::INDEXED_ACCOUNTS.key(ann), b"zeaccount1"),
            (sorted, b"zo\x08\0\0\0\0\0\0\0\0\x03\x02\0\0\0\0\0\0\0\x01account1"),
            (searched, b"zo\x2cdomain_1\x03\0a\0\xffn\0account1"),
            (keys::ACCOUNT_COUNTS.key(home, keys::STORAGE), b"zndomain_1\xff"),
            (keys::COLLECTED_MARKS.key(ann), b"zwaccount1"),
            (keys::BUILD_MARKS.key(ann), b"zbaccount1"),
            (build::INDEX_BUILD.key(), b"zs"),
        ];
        assert_keys(&TABLES, keys);
    }
}
