//! Object identifiers (RFC 8474). EMAILID and MAILBOXID are computed from stored data.

use data_encoding::HEXLOWER;
pub use sterna_gateway_message::mailbox_id as mailbox;
use sterna_storage_mail::mailstore::MessageMetadata;

/// Returns the EMAILID. A copy of a message has the same id as the original. Messages that differ in any
/// immutable property have different ids. For example, when one mail is delivered to two recipients, the two
/// messages share a body, but have different ids because their local headers differ. The local header
/// consists of the fields that delivery prepends for each recipient.
pub fn email(record: &MessageMetadata, local_header: &[u8]) -> String {
    format!("M{}", HEXLOWER.encode(&email_octets(record, local_header)))
}

/// Returns the EMAILID before it is encoded as hexadecimal digits. It consists of the id of the body and a
/// hash of the other immutable properties.
pub fn email_octets(record: &MessageMetadata, local_header: &[u8]) -> [u8; 24] {
    let mut hash = blake3::Hasher::new();
    hash.update(&record.internal_date.as_millis().to_be_bytes()).update(local_header);
    let mut octets = [0; 24];
    octets[..16].copy_from_slice(&record.body.0);
    octets[16..].copy_from_slice(&hash.finalize().as_bytes()[..8]);
    octets
}

/// Returns the THREADID of a Thread in the index of Emails.
pub fn thread(id: u64) -> String {
    format!("T{id:016x}")
}

/// Parses the output of [`thread`].
pub fn parse_thread(text: &str) -> Option<u64> {
    u64::from_str_radix(text.strip_prefix('T')?, 16).ok().filter(|id| thread(*id) == text)
}

/// Returns the start of the EMAILID: the part that can be computed from the record, without the local header.
pub(crate) fn prefix(record: &MessageMetadata) -> String {
    format!("M{}", HEXLOWER.encode(&record.body.0))
}
