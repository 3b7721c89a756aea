//! Finds the keys that only the database of a former primary region has.

use bytes::Bytes;
use sterna_storage_types::{Result, boxed};

use crate::{Database, KeyRange, Page, PageOptions};

/// What is compared at once, so that one transaction can write it.
const COMPARED_PAGE: PageOptions = PageOptions::new(1_000, 512 << 10);

/// Reads the next pairs of `former` in `left`, and advances the start of `left` past them. Returns those
/// whose keys `here` lacks. The result may be empty although `left` is not.
#[boxed]
pub async fn next_missing(
    former: &Database,
    here: &Database,
    left: &mut KeyRange,
) -> Result<Vec<(Bytes, Bytes)>> {
    let Page { pairs, rest } = former.begin().page(left, COMPARED_PAGE).await?;
    *left = rest;
    let keys: Vec<Bytes> = pairs.iter().map(|(key, _)| key.clone()).collect();
    let present = here.begin().get_many(&keys, true).await?;
    Ok(pairs.into_iter().zip(present).filter(|(_, value)| value.is_none()).map(|(pair, _)| pair).collect())
}
