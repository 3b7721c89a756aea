//! Encoding of stored values: a version octet, then the record in postcard format. Postcard is positional:
//! fields and variants may be renamed, but not reordered. `docs/develop/extending.md` describes how to add a
//! field.

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use sterna_storage_types::{Error, Result};

use super::record_fields;

/// A versioned record: a struct with named fields.
pub trait Record: Serialize + DeserializeOwned {
    /// First octet of the stored form.
    const VERSION: u8;

    /// Encodes the record.
    fn encode(&self) -> Bytes {
        let mut out = Vec::with_capacity(64);
        out.push(Self::VERSION);
        let out = postcard::to_extend(self, out).expect("a record in memory always encodes");
        out.into()
    }

    /// Returns whether a newer release wrote the record, in a version that this release cannot decode.
    fn is_newer(value: &[u8]) -> bool {
        value.first().is_some_and(|version| *version > Self::VERSION)
    }

    /// Decodes the content of a record of an older version. Every version that was released stays readable.
    fn decode_older(version: u8, _content: &[u8]) -> Result<Self> {
        Err(Error::Corrupt(format!("unknown record version {version}").into()))
    }

    /// Decodes a stored record. Fails with `Corrupt` if the record is malformed or has an unknown version.
    /// Trailing fields that did not exist when the record was written get their `#[serde(default)]`.
    fn decode(value: &[u8]) -> Result<Self> {
        match value.split_first() {
            Some((version, rest)) if *version == Self::VERSION => record_fields::read(rest)
                .map_err(|error| Error::Corrupt(format!("cannot decode a stored record: {error}").into())),
            Some((version, rest)) => Self::decode_older(*version, rest),
            None => Err(Error::Corrupt("empty record".into())),
        }
    }
}
