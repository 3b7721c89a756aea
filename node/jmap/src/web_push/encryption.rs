//! Encrypts a push message for the client's keys (RFC 8291), as one record of `aes128gcm` (RFC 8188).

use aws_lc_rs::aead::{AES_128_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use aws_lc_rs::agreement::{ECDH_P256, PrivateKey, UnparsedPublicKey, agree};
use aws_lc_rs::hmac;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

/// Maximum length of a message before encryption. The header, padding delimiter and authentication tag bring
/// the total to 4096 octets, which every push service accepts.
pub(crate) const PLAINTEXT_OCTETS: usize = 3993;
const RECORD_OCTETS: u32 = 4096;
/// Length of a P-256 point in uncompressed form.
const PUBLIC_KEY_OCTETS: u8 = 65;
/// Padding delimiter that follows the plaintext of the last record.
const DELIMITER: u8 = 2;

/// The client's public key and authentication secret.
pub(super) type Keys = (Vec<u8>, [u8; 16]);

/// Decodes the public key and the secret from base64url, with or without padding. Returns `None` if they
/// cannot be used to encrypt messages.
pub(crate) fn parse_keys(public_key: &str, secret: &str) -> Option<Keys> {
    let decode = |text: &str| URL_SAFE_NO_PAD.decode(text.trim_end_matches('=')).ok();
    let keys: Keys = (decode(public_key)?, decode(secret)?.try_into().ok()?);
    (keys.0.len() == usize::from(PUBLIC_KEY_OCTETS) && encrypt(&keys, b"").is_some()).then_some(keys)
}

/// Encrypts a message and returns the request body. Returns `None` if the public key is not on the curve.
pub(super) fn encrypt(keys: &Keys, message: &[u8]) -> Option<Vec<u8>> {
    encrypt_with(&PrivateKey::generate(&ECDH_P256).ok()?, rand::random(), keys, message)
}

/// Encrypts with a given key and salt. `own_key` and `salt` must be used for only one message.
fn encrypt_with(
    own_key: &PrivateKey,
    salt: [u8; 16],
    (client_key, secret): &Keys,
    message: &[u8],
) -> Option<Vec<u8>> {
    let mac =
        |key: &[u8], parts: &[&[u8]]| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), &parts.concat());
    let public_key = own_key.compute_public_key().ok()?;
    // Two rounds of HKDF, each with one block of output (RFC 8291 §3.4).
    let combined = agree(own_key, UnparsedPublicKey::new(&ECDH_P256, client_key), (), |shared| {
        Ok(mac(secret, &[shared]))
    });
    let input = mac(combined.ok()?.as_ref(), &[b"WebPush: info\0", client_key, public_key.as_ref(), &[1]]);
    let extracted = mac(&salt, &[input.as_ref()]);
    let key = mac(extracted.as_ref(), &[b"Content-Encoding: aes128gcm\0\x01"]);
    let nonce = mac(extracted.as_ref(), &[b"Content-Encoding: nonce\0\x01"]);
    let key = LessSafeKey::new(UnboundKey::new(&AES_128_GCM, &key.as_ref()[..16]).ok()?);
    let nonce = Nonce::try_assume_unique_for_key(&nonce.as_ref()[..12]).ok()?;
    let mut record = [message, &[DELIMITER]].concat();
    key.seal_in_place_append_tag(nonce, Aad::empty(), &mut record).ok()?;
    Some(
        [&salt[..], &RECORD_OCTETS.to_be_bytes(), &[PUBLIC_KEY_OCTETS], public_key.as_ref(), &record]
            .concat(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    // The example of RFC 8291 §5.
    const CLIENT_KEY: &str =
        "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4";
    const SECRET: &str = "BTBZMqHH6r4Tts7J_aSIgg";

    #[test]
    fn encryption_matches_example_of_rfc_8291() {
        let decode = |text: &str| URL_SAFE_NO_PAD.decode(text).expect("base64url");
        let own_key =
            PrivateKey::from_private_key(&ECDH_P256, &decode("yfWPiYE-n46HLnH0KqZOF1fJJU3MYrct3AELtAQ-oRw"));
        let salt = decode("DGv6ra1nlYgDCS1FRnbzlw").try_into().expect("16 octets");
        let keys = parse_keys(CLIENT_KEY, SECRET).expect("valid");
        let body =
            encrypt_with(&own_key.expect("valid"), salt, &keys, b"When I grow up, I want to be a watermelon");
        let expected = "DGv6ra1nlYgDCS1FRnbzlwAAEABBBP4z9KsN6nGRTbVYI_c7VJSPQTBtkgcy27mlmlMoZIIgDll6e3vCYLocInmYWAmS6Tlz\
                        AC8wEqKK6PBru3jl7A_yl95bQpu6cVPTpK4Mqgkf1CXztLVBSt2Ks3oZwbuwXPXLWyouBWLVWGNWQexSgSxsj_Qulcy4a-fN";
        assert_eq!(body, Some(decode(expected)));
        assert_eq!(encrypt(&keys, &[0; PLAINTEXT_OCTETS]).map(|body| body.len()), Some(4096));
        assert_ne!(encrypt(&keys, b""), encrypt(&keys, b""));
    }

    #[test]
    fn invalid_push_keys_are_rejected() {
        assert!(parse_keys(&format!("{CLIENT_KEY}="), &format!("{SECRET}==")).is_some());
        let off_curve = CLIENT_KEY.replace("BCVx", "BCVy");
        for (key, secret) in
            [(&*off_curve, SECRET), (SECRET, SECRET), (CLIENT_KEY, "AAAA"), ("", ""), ("*", SECRET)]
        {
            assert_eq!(parse_keys(key, secret), None, "{key} {secret}");
        }
    }
}
