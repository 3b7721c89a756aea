//! JSON objects with a field `checksum`, because a changed digit leaves JSON valid. An object without the field, as
//! up to Sterna 1.0, is accepted.

use aws_lc_rs::digest::{SHA256, digest};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Serialize;
use serde::de::{DeserializeOwned, Error as _};
use serde_json::{Error, Result, Value};

const CHECKSUM: &str = "checksum";

/// Encodes a value, with a checksum if it is an object.
pub(crate) fn encode(value: &impl Serialize) -> Result<Vec<u8>> {
    let mut value = serde_json::to_value(value)?;
    if value.is_object() {
        value[CHECKSUM] = checksum(value.clone());
    }
    serde_json::to_vec_pretty(&value)
}

/// Decodes a value. Fails if it has a wrong checksum.
pub(crate) fn decode<T: DeserializeOwned>(text: &[u8]) -> Result<T> {
    let mut value: Value = serde_json::from_slice(text)?;
    let stated = value.as_object_mut().and_then(|object| object.remove(CHECKSUM));
    if stated.is_some_and(|stated| stated != checksum(value)) {
        return Err(Error::custom("the checksum is wrong: see docs/operate/damage.md"));
    }
    serde_json::from_slice(text)
}

/// Returns whether a text is damage to `spare`, and no correction by an operator.
pub(crate) fn is_damaged<T: DeserializeOwned>(found: &[u8], spare: &[u8]) -> bool {
    let has_checksum =
        |text| serde_json::from_slice::<Value>(text).is_ok_and(|it| it.get(CHECKSUM).is_some());
    // Removing the field makes the text shorter, unlike damage to its name.
    decode::<T>(found).is_err() || (found.len() == spare.len() && has_checksum(spare) && !has_checksum(found))
}

fn checksum(mut value: Value) -> Value {
    // Operators edit the addresses of nodes. A wrong one does no harm, because nodes prove their identity.
    if let Some(addresses) = value.get_mut("addresses").and_then(Value::as_object_mut) {
        addresses.values_mut().for_each(|address| *address = Value::Null);
    }
    value.sort_all_objects();
    STANDARD.encode(&digest(&SHA256, value.to_string().as_bytes()).as_ref()[..9]).into()
}
