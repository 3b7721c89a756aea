//! The one spelling that an address has in keys.

use sterna_storage_kv::table::Part;
use sterna_storage_kv::{KeyReader, KeyWriter};
use sterna_storage_types::{Address, Result};

/// Case-folds a local part for comparison, since mail systems ignore case in practice.
pub(crate) fn folded(local_part: &str) -> String {
    local_part.to_lowercase()
}

/// Returns the canonical form of an address, which is the same for all its spellings.
pub(crate) fn canonical_address(address: &Address) -> String {
    format!("{}@{}", folded(address.local_part()), address.domain())
}

/// The case-folded local part of an address, as a part of a key.
pub(crate) struct LocalPart;

impl Part for LocalPart {
    type Given<'a> = &'a Address;
    type Parsed = String;
    const OCTETS: Option<usize> = None;

    fn write(key: KeyWriter, address: &Address) -> KeyWriter {
        key.text(&folded(address.local_part()))
    }

    fn read(key: &mut KeyReader<'_>) -> Result<String> {
        key.text()
    }
}
