//! Fuzz checks of everything that an LSM store decodes: log entries, values and keys.

use bytes::Bytes;
use sterna_storage_types::Result;

use super::values::{self, StoredValue};
use super::write_batch::{WriteBatch, WriteBatchBuilder, WriteOp};
use crate::engine::{Mutation, Version};
use crate::fuzzing::{Check, assert_round_trip};
use crate::key::{KeyReader, KeyWriter};

/// Checks of this module's decoders.
pub const CHECKS: &[Check] = &[entry, value, key];

fn entry(octets: &Bytes) -> Result<()> {
    let batch = WriteBatch::decode(octets)?;
    for write in batch.transactions.iter().flatten() {
        if let WriteOp::Set(_, value, at) = write {
            assert_eq!(&octets[*at..*at + value.len()], value);
        }
    }
    // The builder stores either all or none of a transaction's values inline. It therefore cannot re-encode a
    // batch that mixes the two forms.
    let Some(written) = again(&batch) else { return Ok(()) };
    let read = WriteBatch::decode(&written).expect("decodes");
    assert_eq!(again(&read).expect("not mixed"), written);
    assert_eq!((read.first, read.last()), (batch.first, batch.last()));
    Ok(())
}

fn again(batch: &WriteBatch) -> Option<Bytes> {
    let mut builder = WriteBatchBuilder::new(&[], batch.first);
    for (number, writes) in (0..).zip(&batch.transactions) {
        let inline = writes.iter().any(|write| matches!(write, WriteOp::SetInline(..)));
        if inline && writes.iter().any(|write| matches!(write, WriteOp::Set(..))) {
            return None;
        }
        let mutations: Vec<Mutation> = writes.iter().map(mutation).collect();
        builder.push(&mutations, Version(batch.first.0 + number), inline);
    }
    Some(builder.finish())
}

fn mutation(write: &WriteOp) -> Mutation {
    match write.clone() {
        WriteOp::Set(key, value, _) | WriteOp::SetInline(key, value) => Mutation::Set(key, value),
        WriteOp::Clear(key) => Mutation::Clear(key),
        WriteOp::ClearRange(range) => Mutation::ClearRange(range),
        WriteOp::Add(key, delta) => Mutation::Add(key, delta),
        WriteOp::Max(key, value) => Mutation::Max(key, value),
        WriteOp::Min(key, value) => Mutation::Min(key, value),
    }
}

fn value(octets: &Bytes) -> Result<()> {
    assert_round_trip(octets, |octets| {
        Ok(match values::decode(octets)? {
            StoredValue::Inline(value) => values::inline(&value).to_vec().into(),
            StoredValue::Place(place) => {
                assert_eq!(
                    values::pointer_position(&values::pointer_index_key(place.position)),
                    Some(place.position)
                );
                Bytes::copy_from_slice(&place.encode())
            }
        })
    })
}

/// Checks a key of three parts: a text, an octet string, a number.
fn key(octets: &Bytes) -> Result<()> {
    assert_round_trip(octets, |octets| {
        let mut reader = KeyReader::new(octets, 1)?;
        let text = reader.text()?;
        let part = reader.octets()?;
        let number = reader.u64()?;
        Ok(KeyWriter::new(1).text(&text).octets(&part).u64(number).finish())
    })
}
