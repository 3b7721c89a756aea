//! Encrypts secrets with the cluster key before they are stored, so that a stolen copy of the store does not
//! reveal them.

use aws_lc_rs::aead::{AES_256_GCM, Aad, NONCE_LEN, Nonce, RandomizedNonceKey};
use zeroize::Zeroizing;

use super::Secret;

fn key(cluster_key: &Secret<[u8; 32]>) -> RandomizedNonceKey {
    RandomizedNonceKey::new(&AES_256_GCM, cluster_key.expose()).expect("32 octets are an AES-256 key")
}

/// Encrypts a secret. Returns the random nonce, then ciphertext and tag. `context` says what the secret is
/// for. The context is authenticated, but not stored.
pub fn seal(cluster_key: &Secret<[u8; 32]>, context: &[u8], secret: &[u8]) -> Vec<u8> {
    let mut octets = secret.to_vec();
    let nonce = key(cluster_key).seal_in_place_append_tag(Aad::from(context), &mut octets);
    let nonce = nonce.expect("a secret is shorter than AES-GCM's limit");
    [&nonce.as_ref()[..], &octets].concat()
}

/// Decrypts a secret. Returns `None` if it was altered, or encrypted with another cluster key or for another
/// context.
pub fn open(cluster_key: &Secret<[u8; 32]>, context: &[u8], sealed: &[u8]) -> Option<Secret<Vec<u8>>> {
    let (nonce, sealed) = sealed.split_first_chunk::<NONCE_LEN>()?;
    let mut octets = Zeroizing::new(sealed.to_vec());
    let opened = key(cluster_key).open_in_place(Nonce::from(nonce), Aad::from(context), &mut octets).ok()?;
    Some(Secret::new(opened.to_vec()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sealed_secret_opens_only_with_key_and_context() {
        let key = Secret::new([1; 32]);
        let other = Secret::new([2; 32]);
        let sealed = seal(&key, b"one", b"secret");
        assert_eq!(open(&key, b"one", &sealed).expect("opens").expose(), b"secret");
        assert!(open(&other, b"one", &sealed).is_none() && open(&key, b"two", &sealed).is_none());
        assert!(open(&key, b"one", &sealed[..8]).is_none() && open(&key, b"one", &sealed[..20]).is_none());
    }
}
