//! The values of tables: versioned records, and a few plain forms.

use bytes::Bytes;
use sterna_storage_types::{Error, Result};

use crate::atomic;
use crate::record::Record;

/// What a table stores under each key. Every [`Record`] is a value.
pub trait Value: Sized + 'static {
    /// Returns the stored form.
    fn to_value(&self) -> Bytes;

    /// Decodes the stored form. Fails with `Corrupt` if it is malformed.
    fn from_value(value: &Bytes) -> Result<Self>;
}

impl<R: Record + 'static> Value for R {
    fn to_value(&self) -> Bytes {
        self.encode()
    }

    fn from_value(value: &Bytes) -> Result<Self> {
        Self::decode(value)
    }
}

/// An empty value: the key says all. A later release may store something, which this one ignores.
impl Value for () {
    fn to_value(&self) -> Bytes {
        Bytes::new()
    }

    fn from_value(_: &Bytes) -> Result<Self> {
        Ok(())
    }
}

/// Octets that the table does not interpret, such as a piece of a long value or another key.
impl Value for Bytes {
    fn to_value(&self) -> Bytes {
        self.clone()
    }

    fn from_value(value: &Bytes) -> Result<Self> {
        Ok(value.clone())
    }
}

/// A big-endian number.
impl Value for u64 {
    fn to_value(&self) -> Bytes {
        Bytes::copy_from_slice(&self.to_be_bytes())
    }

    fn from_value(value: &Bytes) -> Result<Self> {
        let octets = value[..].try_into().map_err(|_| Error::Corrupt("malformed stored number".into()))?;
        Ok(Self::from_be_bytes(octets))
    }
}

/// A little-endian number, on which atomic operations work.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counter(pub u64);

impl Value for Counter {
    fn to_value(&self) -> Bytes {
        Bytes::copy_from_slice(&self.0.to_le_bytes())
    }

    fn from_value(value: &Bytes) -> Result<Self> {
        Ok(Self(atomic::number(value)))
    }
}
