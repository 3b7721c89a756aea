//! Prefix of all keys of a Sterna cluster: the configured name, encoded as a string of FoundationDB's tuple
//! layer. With this encoding the key ranges of two clusters never overlap, and FoundationDB's tools can
//! display the prefix.

use bytes::Bytes;
use sterna_storage_types::{Error, Result};

use super::config::{FOUNDATIONDB_PREFIX_OCTETS, check_prefix};
use crate::key::subspace;
use crate::range::KeyRange;
use crate::validation::KEY_OCTETS;

const STRING: u8 = 0x02;
const STRING_END: u8 = 0x00;

/// FoundationDB's key limit of 10,000 octets includes the prefix and anything that is appended to a key: the
/// four-octet offset of a versionstamp, or the zero octet that turns a key into the end of a range.
const _: () = assert!(KEY_OCTETS + FOUNDATIONDB_PREFIX_OCTETS + 4 + 4 < 10_000);

/// Prefix of all keys.
#[derive(Debug, Clone)]
pub(super) struct KeyPrefix(Bytes);

impl KeyPrefix {
    /// Creates the prefix for a name that [`check_prefix`] allows.
    pub(super) fn new(name: &str) -> Result<Self> {
        check_prefix(name)?;
        let mut prefix = vec![STRING];
        prefix.extend_from_slice(name.as_bytes());
        prefix.push(STRING_END);
        Ok(Self(prefix.into()))
    }

    /// Returns the prefix of a stripe. The stripes follow all keys of a database without stripes.
    pub(super) fn stripe(&self, stripe: u8) -> Self {
        Self(self.key(&[subspace::ENGINE, stripe]).into())
    }

    /// Adds the prefix to a key.
    pub(super) fn key(&self, key: &[u8]) -> Vec<u8> {
        [&self.0, key].concat()
    }

    /// Adds the prefix to both bounds of a range.
    pub(super) fn range(&self, range: &KeyRange) -> (Vec<u8>, Vec<u8>) {
        (self.key(&range.begin), self.key(&range.end))
    }

    /// Removes the prefix from a key.
    pub(super) fn strip(&self, key: &[u8]) -> Result<Bytes> {
        let own = key.strip_prefix(&self.0[..]).map(Bytes::copy_from_slice);
        own.ok_or_else(|| Error::Corrupt("FoundationDB returned a key outside the configured prefix".into()))
    }

    /// Returns the length of the prefix in octets.
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefixes_with_common_beginning_share_no_keys() {
        let short = KeyPrefix::new("mail").expect("valid");
        let long = KeyPrefix::new("mail2").expect("valid");
        assert_eq!(&short.key(b"A")[..], b"\x02mail\0A");
        let all = KeyRange::new(short.key(b""), short.key(b"\xff"));
        assert!(all.contains(&short.key(b"2")) && !all.contains(&long.key(b"A")));
        assert_eq!(&short.strip(b"\x02mail\0A").expect("has the prefix")[..], b"A");
        assert!(short.strip(&long.key(b"A")).is_err());
        for wrong in ["", "Mail", "a/b", "a\0b", &"a".repeat(FOUNDATIONDB_PREFIX_OCTETS + 1)] {
            assert!(matches!(KeyPrefix::new(wrong), Err(Error::Invalid(_))), "{wrong}");
        }
    }
}
