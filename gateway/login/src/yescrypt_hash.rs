//! yescrypt (`$y$`) and scrypt (`$7$`) in the forms of `crypt(5)`. They are used only to verify the password
//! hashes of other servers.

use aws_lc_rs::constant_time;
use yescrypt::{Mode, Params};

use super::md5_crypt::DIGITS;

/// Maximum memory that a hash may fill, in octets, summed over its lanes. The default of libxcrypt is 16 MiB.
const YESCRYPT_MEMORY_OCTETS: u128 = 256 << 20;
/// Maximum block size (`r`) and lanes (`p`). Both need memory beside the large table.
const YESCRYPT_FACTOR: u32 = 64;

/// A hash that can be verified at an acceptable cost.
pub(super) struct YescryptHash {
    params: Params,
    salt: Vec<u8>,
    hash: [u8; 32],
}

impl YescryptHash {
    /// Parses `parameters$salt$hash`.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let (params, rest) = text.split_once('$')?;
        let (salt, hash) = rest.split_once('$')?;
        // libxcrypt writes three digits: mode, N and r. More could hold an unlimited time factor.
        (params.len() == 3).then_some(())?;
        Self::new(params.parse().ok()?, octets(salt)?, hash)
    }

    /// Parses one digit for the logarithm of N, five each for r and p, and `salt$hash`.
    pub(super) fn parse_scrypt(text: &str) -> Option<Self> {
        let (settings, hash) = text.split_once('$')?;
        let (digits, salt) = settings.as_bytes().split_at_checked(11)?;
        let blocks = 1 << number(&digits[..1])?;
        let params = Params::new(Mode::Classic, blocks, number(&digits[1..6])?, number(&digits[6..])?);
        Self::new(params.ok()?, salt.to_vec(), hash)
    }

    fn new(params: Params, salt: Vec<u8>, hash: &str) -> Option<Self> {
        let is_usable = [params.r(), params.p()].iter().all(|factor| (1..=YESCRYPT_FACTOR).contains(factor))
            && params.n() >= 4
            && 128 * u128::from(params.n()) * u128::from(params.r() * params.p()) <= YESCRYPT_MEMORY_OCTETS;
        is_usable.then_some(Self { params, salt, hash: octets(hash)?.try_into().ok()? })
    }

    /// Returns whether the password matches this hash.
    pub(super) fn is_right(&self, password: &str) -> bool {
        let mut computed = [0; 32];
        yescrypt::yescrypt(password.as_bytes(), &self.salt, &self.params, &mut computed).is_ok()
            && constant_time::verify_slices_are_equal(&computed, &self.hash).is_ok()
    }
}

/// Reads up to five digits, the least significant one first.
fn number(digits: &[u8]) -> Option<u32> {
    let value = |digit: &u8| u32::try_from(DIGITS.iter().position(|one| one == digit)?).ok();
    digits.iter().rev().try_fold(0, |number, digit| Some(number << 6 | value(digit)?))
}

fn octets(text: &str) -> Option<Vec<u8>> {
    let mut octets = Vec::new();
    for group in text.as_bytes().chunks(4) {
        octets.extend_from_slice(&number(group)?.to_le_bytes()[..group.len() - 1]);
    }
    Some(octets)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn costly_and_truncated_hashes_are_rejected() {
        let hash = ".".repeat(43);
        for (params, is_usable) in
            [("jDT", true), ("jET", false), ("jjT", false), ("j9T/j", false), ("", false)]
        {
            assert_eq!(
                YescryptHash::parse(&format!("{params}$salt${hash}")).is_some(),
                is_usable,
                "{params}"
            );
        }
        for (params, is_usable) in [("CU..../....", true), ("zzzzzzzzzzz", false), ("CU.........", false)] {
            assert_eq!(
                YescryptHash::parse_scrypt(&format!("{params}salt${hash}")).is_some(),
                is_usable,
                "{params}"
            );
        }
        assert!(YescryptHash::parse("j9T$salt$..").is_none());
    }
}
