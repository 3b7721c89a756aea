//! The body and the signature of a request, as Standard Webhooks 1.0.0 defines them.

use aws_lc_rs::hmac;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Serialize;
use serde_json::json;
use sterna_storage_types::calendar::{DateTime, Day};
use sterna_storage_types::{Secret, Timestamp};

/// Returns the JSON of an event.
pub(super) fn body(kind: &str, at: Timestamp, data: &impl Serialize) -> String {
    let DateTime { day: Day { year, month, day }, hour, minute, second } = DateTime::from_timestamp(at);
    let millis = at.as_millis().rem_euclid(1000);
    let timestamp = format!("{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}.{millis:03}Z");
    json!({ "type": kind, "timestamp": timestamp, "data": data }).to_string()
}

/// Returns a secret in the form that receivers expect.
pub fn secret_text(secret: &Secret<Vec<u8>>) -> String {
    format!("whsec_{}", STANDARD.encode(secret.expose()))
}

/// Returns the headers that identify and sign a request which is sent now.
pub(super) fn headers(secret: &Secret<Vec<u8>>, event: [u8; 16], body: &str) -> [(&'static str, String); 3] {
    let id = format!("msg_{:032x}", u128::from_be_bytes(event));
    let now = Timestamp::now().as_secs();
    let key = hmac::Key::new(hmac::HMAC_SHA256, secret.expose());
    let signature = STANDARD.encode(hmac::sign(&key, format!("{id}.{now}.{body}").as_bytes()));
    [
        ("webhook-id", id),
        ("webhook-timestamp", now.to_string()),
        ("webhook-signature", format!("v1,{signature}")),
    ]
}
