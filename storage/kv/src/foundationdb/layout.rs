//! Where the keys are in FoundationDB. A new database has stripes and a journal. One that an earlier release has
//! written stays flat.
//!
//! | key | value |
//! | --- | --- |
//! | `prefix FF FF` | 1: the database has stripes |
//! | `prefix FF stripe key` | with stripes |
//! | `prefix key` | without stripes |

use ::foundationdb::options::{ConflictRangeType, MutationType};
use ::foundationdb::{FdbResult, RangeOption, Transaction};
use sterna_storage_types::{Error, Result};

use super::errors::map_error;
use super::key_prefix::KeyPrefix;
use super::stripes::{self, STRIPES};
use crate::engine::{CommitRequest, Mutation};
use crate::key::subspace;
use crate::range::KeyRange;

const MARKER: [u8; 2] = [subspace::ENGINE, 0xff];
const STRIPED: [u8; 1] = [1];

/// The prefix of each stripe; only one in a flat database.
pub(super) struct Layout(Vec<KeyPrefix>);

impl Layout {
    /// Reads the layout, or stores that of a new database. Returns `None` for an unknown one.
    pub(super) async fn find(transaction: Transaction, prefix: &KeyPrefix) -> FdbResult<Option<Self>> {
        let striped = || Self((0..STRIPES).map(|stripe| prefix.stripe(stripe)).collect());
        if let Some(marker) = transaction.get(&prefix.key(&MARKER), false).await? {
            return Ok((*marker == STRIPED).then(striped));
        }
        let flat = RangeOption::from((prefix.key(&[]), prefix.key(&[subspace::ENGINE])));
        if !transaction.get_range(&RangeOption { limit: Some(1), ..flat }, 1, false).await?.is_empty() {
            return Ok(Some(Self(vec![prefix.clone()])));
        }
        transaction.set(&prefix.key(&MARKER), &STRIPED);
        // Earlier releases would see an empty database. They stop at this marker, whose version they do not know.
        transaction.set(&prefix.key(&[subspace::MIGRATION, b's']), &[0xff]);
        transaction.commit().await?;
        Ok(Some(striped()))
    }

    pub(super) fn has_stripes(&self) -> bool {
        self.0.len() > 1
    }

    /// Returns a key as FoundationDB stores it.
    pub(super) fn key(&self, key: &[u8]) -> Vec<u8> {
        self.0[if self.has_stripes() { stripes::of_key(key).into() } else { 0 }].key(key)
    }

    /// Returns the prefixes of the stripes that may have keys of the range.
    pub(super) fn prefixes(&self, range: &KeyRange) -> &[KeyPrefix] {
        let stripes = if self.has_stripes() { stripes::of_range(range) } else { 0..1 };
        &self.0[stripes.start.into()..stripes.end.into()]
    }

    fn ranges(&self, range: &KeyRange) -> impl Iterator<Item = (Vec<u8>, Vec<u8>)> {
        self.prefixes(range).iter().map(|prefix| prefix.range(range))
    }

    /// Adds the conflict ranges and writes of a commit to a native transaction.
    pub(super) fn translate(&self, commit: &CommitRequest, transaction: &Transaction) -> Result<()> {
        let conflicts = [
            (&commit.read_conflicts, ConflictRangeType::Read),
            (&commit.write_conflicts, ConflictRangeType::Write),
        ];
        for (ranges, kind) in conflicts {
            for (begin, end) in ranges.iter().flat_map(|range| self.ranges(range)) {
                transaction.add_conflict_range(&begin, &end, kind).map_err(map_error)?;
            }
        }
        commit.mutations.iter().try_for_each(|mutation| self.write(transaction, mutation))
    }

    fn write(&self, transaction: &Transaction, mutation: &Mutation) -> Result<()> {
        let atomic =
            |key: &[u8], operand: &[u8], operation| transaction.atomic_op(&self.key(key), operand, operation);
        match mutation {
            Mutation::Set(key, value) => transaction.set(&self.key(key), value),
            Mutation::Clear(key) => transaction.clear(&self.key(key)),
            Mutation::ClearRange(range) => {
                self.ranges(range).for_each(|(begin, end)| transaction.clear_range(&begin, &end));
            }
            Mutation::Add(key, delta) => atomic(key, &delta.to_le_bytes(), MutationType::Add),
            Mutation::Max(key, value) => atomic(key, &value.to_le_bytes(), MutationType::Max),
            Mutation::Min(key, value) => atomic(key, &value.to_le_bytes(), MutationType::Min),
            Mutation::SetVersionstampedKey { key, offset, value } => {
                if (*offset..offset + 10).contains(&stripes::selecting_offset(key)) {
                    return Err(Error::Invalid("the versionstamp would select the stripe of its key".into()));
                }
                let key = with_stamp_offset(self.key(key), self.0[0].len() + offset)?;
                transaction.atomic_op(&key, value, MutationType::SetVersionstampedKey);
            }
            Mutation::SetVersionstampedValue { key, value, offset } => {
                atomic(
                    key,
                    &with_stamp_offset(value.to_vec(), *offset)?,
                    MutationType::SetVersionstampedValue,
                );
            }
        }
        Ok(())
    }
}

/// Appends the offset of the placeholder in four octets, as FoundationDB expects it.
fn with_stamp_offset(mut octets: Vec<u8>, offset: usize) -> Result<Vec<u8>> {
    let offset = u32::try_from(offset);
    let offset = offset.map_err(|_| Error::Invalid("versionstamp outside of its key or value".into()))?;
    octets.extend_from_slice(&offset.to_le_bytes());
    Ok(octets)
}
