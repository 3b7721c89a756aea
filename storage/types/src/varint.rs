//! Numbers of variable length (LEB128): seven bits in each octet, the least significant first.

/// Appends a number.
#[inline]
pub fn put(out: &mut Vec<u8>, mut value: u64) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

/// Takes a number from the start of `octets`. Returns `None` if it does not end within ten octets.
#[inline]
pub fn take(octets: &mut &[u8]) -> Option<u64> {
    let mut value = 0;
    for shift in (0..64).step_by(7) {
        let octet = *octets.split_off_first()?;
        value |= u64::from(octet & 0x7f) << shift;
        if octet < 0x80 {
            return Some(value);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_keep_their_stored_form() {
        let largest = [[0xff; 9].as_slice(), &[1]].concat();
        for (value, stored) in [(0, vec![0]), (127, vec![127]), (300, vec![0xac, 2]), (u64::MAX, largest)] {
            let mut out = Vec::new();
            put(&mut out, value);
            assert_eq!(out, stored);
            out.push(9);
            let mut rest = &out[..];
            assert_eq!(take(&mut rest), Some(value));
            assert_eq!(rest, [9]);
            assert_eq!(take(&mut &stored[..stored.len() - 1]), None);
        }
        assert_eq!(take(&mut &[[0x80; 10].as_slice(), &[0]].concat()[..]), None);
    }
}
