//! Fuzzes all stored formats and checks three properties. Any input decodes to a value or an error. A value
//! is unchanged by encoding and decoding. The memory that decoding takes is proportional to the input.
//!
//! Input: one octet that selects the decoder, then its input.

use bytes::Bytes;
use sterna_gateway_delivery::deliver::envelope::Envelope;
use sterna_gateway_message::Summary;
use sterna_storage_kv::fuzzing::{self, Check};
use sterna_storage_kv::record::Record;
use sterna_storage_transfer::fuzzing::all_checks;
use sterna_storage_types::Result;

use crate::{memory, wire};

/// Checks for the decoders outside the storage layer. The storage layer's checks are appended to this list,
/// and the first octet of the input is an index into the combined list.
const ABOVE: [Check; 2] = [envelope, summary];

/// Checks one input.
pub fn check(input: &[u8]) {
    let Some(([which], octets)) = wire::settings::<1>(input) else { return };
    let octets = Bytes::copy_from_slice(octets);
    let checks = [&ABOVE[..], &all_checks()].concat();
    let check = checks[usize::from(which) % checks.len()];
    // The largest decoded values take a few hundred octets of memory per stored octet. The fixed 512 KiB
    // cover one frame of an encrypted body. For a frame, the decoder allocates the length that the frame
    // declares, even if the input is shorter.
    let bound = 512 * octets.len() + (512 << 10);
    memory::bounded(bound, || fuzzing::check(check, &octets));
}

fn envelope(octets: &Bytes) -> Result<()> {
    let envelope = Envelope::decode(octets)?;
    assert_eq!(Envelope::decode(&envelope.encode()).expect("an encoded envelope decodes"), envelope);
    Ok(())
}

fn summary(octets: &Bytes) -> Result<()> {
    let summary = Summary::decode(octets)?;
    if let Some(again) = summary.encode() {
        assert_eq!(Summary::decode(&again).expect("an encoded summary decodes"), summary);
    }
    Ok(())
}
