//! How a server proves that it knows the admin token, and how tokens are compared.

use aws_lc_rs::{constant_time, hmac};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sterna_storage_types::Secret;

/// Compares two tokens in constant time. The timing reveals only whether their lengths are equal.
pub fn constant_time_eq(a: &[u8], b: &[u8]) -> bool {
    constant_time::verify_slices_are_equal(a, b).is_ok()
}

/// Returns the HMAC of a nonce with the token as the key. The HMAC proves that the server knows the token,
/// but does not reveal the token.
///
/// The command line checks this proof before it sends the token. Otherwise any local user could obtain the
/// token by listening on the server's port while the server is stopped.
pub fn proof(token: &Secret<String>, nonce: &str) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA256, token.expose().as_bytes());
    URL_SAFE_NO_PAD.encode(hmac::sign(&key, format!("sterna admin API {nonce}").as_bytes()))
}
