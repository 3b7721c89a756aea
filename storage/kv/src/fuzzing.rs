//! Helpers for the fuzz checks of each module.

use bytes::Bytes;
use sterna_storage_types::{Error, Result};

use crate::record::Record;
use crate::table::Tables;

/// A check decodes arbitrary octets. It either returns an error or asserts the invariants of the decoded
/// value.
pub type Check = fn(&Bytes) -> Result<()>;

/// Runs one check. The only error that invalid octets may cause is `Corrupt`.
pub fn check(check: Check, octets: &Bytes) {
    let outcome = check(octets);
    assert!(matches!(outcome, Ok(()) | Err(Error::Corrupt(_))), "{outcome:?}");
}

/// Asserts that decoding and encoding round-trip. `again` decodes octets and encodes the result.
pub fn assert_round_trip(octets: &Bytes, again: impl Fn(&Bytes) -> Result<Bytes>) -> Result<()> {
    let stored = again(octets)?;
    assert_eq!(again(&stored).expect("the re-encoded value decodes"), stored);
    Ok(())
}

/// Like [`assert_round_trip`], for a [`Record`].
pub fn record<R: Record>(octets: &Bytes) -> Result<()> {
    assert_round_trip(octets, |octets| Ok(R::decode(octets)?.encode()))
}

/// Decodes the octets as the rest of a key and as a value of one table, which their last two octets select.
pub fn any_table(tables: &Tables, octets: &Bytes) -> Result<()> {
    let Some((rest, selector)) = octets.split_last_chunk() else { return Ok(()) };
    let tables = tables.to_vec();
    let table = tables[usize::from(u16::from_be_bytes(*selector)) % tables.len()];
    let key = [table.prefix, rest].concat();
    if let Some(owner) = table.owner_of(&key).filter(|_| table.has(&key)) {
        assert_eq!(table.with_owner(&key, owner).as_deref(), Some(&key[..]));
    }
    assert_round_trip(&octets.slice_ref(rest), table.recode.expect("this build has the decoders"))
}
