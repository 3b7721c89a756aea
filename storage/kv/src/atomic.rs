//! Atomic operations on stored numbers. Engines use this code. Transactions also use it when they read their
//! own writes.

use bytes::Bytes;

/// An operation on the 64-bit little-endian number stored under a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Atomic {
    /// Wrapping addition; an absent key counts as 0.
    Add(i64),
    /// Unsigned maximum; an absent key is set to the operand.
    Max(u64),
    /// Unsigned minimum; an absent key is set to the operand.
    Min(u64),
}

impl Atomic {
    /// Returns the new value. A stored value of another length is first truncated or zero-padded to eight
    /// octets, as in FoundationDB.
    pub(crate) fn apply(self, base: Option<&[u8]>) -> Bytes {
        let present = base.map(number);
        let result = match self {
            Self::Add(delta) => present.unwrap_or(0).wrapping_add_signed(delta),
            Self::Max(operand) => present.map_or(operand, |value| value.max(operand)),
            Self::Min(operand) => present.map_or(operand, |value| value.min(operand)),
        };
        Bytes::copy_from_slice(&result.to_le_bytes())
    }
}

/// Decodes a stored value as the number on which atomic operations work.
pub fn number(value: &[u8]) -> u64 {
    let mut octets = [0; 8];
    let length = value.len().min(8);
    octets[..length].copy_from_slice(&value[..length]);
    u64::from_le_bytes(octets)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn atomic_operations_handle_absent_and_odd_values() {
        let add = |base: Option<&[u8]>, delta| number(&Atomic::Add(delta).apply(base));
        assert_eq!(add(None, -1), u64::MAX);
        assert_eq!(add(Some(&[5]), 2), 7);
        assert_eq!(add(Some(&[1, 0, 0, 0, 0, 0, 0, 0, 9]), 1), 2);
        assert_eq!(number(&Atomic::Min(7).apply(None)), 7);
        assert_eq!(number(&Atomic::Min(7).apply(Some(&[3]))), 3);
        assert_eq!(number(&Atomic::Max(7).apply(Some(&[3]))), 7);
    }
}
