//! MD5-crypt (`$1$`) of `crypt(3)`, which was PostfixAdmin's default for many years. It is used only to
//! verify the password hashes of other servers.

use md5::{Digest as _, Md5};

const ROUNDS: usize = 1000;
/// The digits of `crypt(3)`.
pub(super) const DIGITS: &[u8; 64] = b"./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

/// Computes the hash, and returns its encoded form: the 22 characters that follow the salt in a `$1$` string.
pub(super) fn hash(magic: &str, password: &[u8], salt: &[u8]) -> Vec<u8> {
    let alternate = Md5::new().chain_update(password).chain_update(salt).chain_update(password).finalize();
    let mut first = Md5::new().chain_update(password).chain_update(magic).chain_update(salt);
    password.chunks(alternate.len()).for_each(|chunk| first.update(&alternate[..chunk.len()]));
    let mut bits = password.len();
    while bits > 0 {
        first.update([if bits & 1 == 1 { 0 } else { password[0] }]);
        bits >>= 1;
    }
    let mut digest = first.finalize();
    for round in 0..ROUNDS {
        let (front, back) = if round % 2 == 1 { (password, &digest[..]) } else { (&digest[..], password) };
        let next = Md5::new().chain_update(front);
        let next = if round % 3 == 0 { next } else { next.chain_update(salt) };
        let next = if round % 7 == 0 { next } else { next.chain_update(password) };
        digest = next.chain_update(back).finalize();
    }
    let groups: [&[usize]; 6] = [&[0, 6, 12], &[1, 7, 13], &[2, 8, 14], &[3, 9, 15], &[4, 10, 5], &[11]];
    let encode = |group: &[usize]| {
        let number = group.iter().fold(0, |number, at| number << 8 | usize::from(digest[*at]));
        (0..=group.len()).map(move |digit| DIGITS[number >> (6 * digit) & 63])
    };
    groups.into_iter().flat_map(encode).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_password_agrees_with_openssl() {
        assert_eq!(
            hash("$1$", b"correct horse battery staple, longer than 32", b"ab"),
            b".jqMZbD1HVgSYqjdKn49D."
        );
    }
}
