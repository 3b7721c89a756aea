//! Finds the keys that only the database of a former primary region has.

use bytes::Bytes;
use sterna_storage_types::{Result, boxed};

use crate::{Database, KeyRange, RangeOptions};

/// Maximum keys that are compared at once.
const COMPARED_KEYS: usize = 1_000;
/// Size of the values at which a comparison ends, in octets, so that one transaction can write them.
const COMPARED_OCTETS: usize = 512 << 10;

/// Reads the next pairs of `former` in `left`, and advances the start of `left` past them. Returns those
/// whose keys `here` lacks. The result may be empty although `left` is not.
#[boxed]
pub async fn next_missing(
    former: &Database,
    here: &Database,
    left: &mut KeyRange,
) -> Result<Vec<(Bytes, Bytes)>> {
    let mut tx = former.begin();
    let mut reader = tx.range(left.clone(), RangeOptions::SNAPSHOT);
    let mut pairs = Vec::new();
    let mut octets = 0;
    left.begin = left.end.clone();
    while let Some((key, value)) = reader.next().await? {
        if pairs.len() == COMPARED_KEYS || octets >= COMPARED_OCTETS {
            left.begin = key;
            break;
        }
        octets += value.len();
        pairs.push((key, value));
    }
    let keys: Vec<Bytes> = pairs.iter().map(|(key, _)| key.clone()).collect();
    let present = here.begin().get_many(&keys, true).await?;
    Ok(pairs.into_iter().zip(present).filter(|(_, value)| value.is_none()).map(|(pair, _)| pair).collect())
}
