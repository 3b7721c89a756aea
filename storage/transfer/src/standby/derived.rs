//! Tracks the further bodies that delivery makes from a message of a backup region: for another domain, or with a
//! header that a script or a mailing list has changed. The standbys confirm them with the message, and after a
//! promotion the backup node makes the missing ones again from its copy.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Database, PageOptions, Pager, Transaction};
use sterna_storage_types::{BodyId, Error, Result, boxed};

use super::hand_over_tables::{
    BODY_ORIGINS, CONFIRMATION_REQUESTS, DERIVATION_PARTS, DERIVATIONS, Derivation, LONG_DERIVATIONS, Origin,
};

/// A changed header is recorded in parts of this many octets. Each must fit into one value.
const DERIVED_HEADER_OCTETS: usize = 96_000;
/// Number of records that one transaction reads.
const DERIVED_BATCH: usize = 64;
/// Records that no standby has deleted expire after this time, as the result of a hand-over does.
const DERIVED_RETENTION: Duration = Duration::from_secs(35 * 24 * 60 * 60);

/// A body with its plaintext.
#[derive(Clone, Copy)]
pub struct BodyText<'a> {
    /// The body.
    pub id: BodyId,
    /// All its octets.
    pub text: &'a [u8],
}

/// Records that these standbys are asked to confirm `original`, and all bodies that are made from it.
pub(super) fn track(tx: &mut Transaction, held: BodyId, original: BodyId, nodes: Vec<u64>) {
    BODY_ORIGINS.at(original).set(tx, &Origin { held, original, tail_octets: u64::MAX, nodes });
}

/// Records that `body` is made from the queued body `source`, if a backup node keeps that message. Must be called
/// before `body` is committed.
#[boxed]
pub async fn record_derived(metadata: &Database, source: BodyText<'_>, body: BodyText<'_>) -> Result<()> {
    let id = source.id;
    let origin = metadata.run(async |tx| BODY_ORIGINS.at(id).get_snapshot(tx).await).await?;
    let Some(origin) = origin else { return Ok(()) };
    let tail_octets = origin.tail_octets.min(common_tail(source.text, body.text) as u64);
    let front = &body.text[..body.text.len() - tail_octets as usize];
    let (first, rest) = front.split_at(front.len().min(DERIVED_HEADER_OCTETS));
    let mut derivation = Derivation { tail_octets, front: first.to_vec(), parts: 0 };
    // The parts come first, so a replica that has the record has them all.
    for part in rest.chunks(DERIVED_HEADER_OCTETS) {
        Box::pin(record_part(metadata, &origin, body.id, derivation.parts, part)).await?;
        derivation.parts += 1;
    }
    let origin = Origin { tail_octets, ..origin };
    let id = body.id;
    let record = metadata.run_idempotent(async |tx| {
        for node in &origin.nodes {
            // A standby deletes its records together with its request.
            if CONFIRMATION_REQUESTS.at(*node, origin.held).exists(tx).await? {
                let table = if derivation.parts == 0 { &DERIVATIONS } else { &LONG_DERIVATIONS };
                table.at(origin.original, *node, id).set(tx, &derivation);
                BODY_ORIGINS.at(id).set(tx, &origin);
            }
        }
        Ok(())
    });
    record.await
}

/// Records one part of a long header in its own transaction, so that no header exceeds the size of a transaction.
async fn record_part(
    metadata: &Database,
    origin: &Origin,
    body: BodyId,
    number: u64,
    part: &[u8],
) -> Result<()> {
    let part = Bytes::copy_from_slice(part);
    let record = metadata.run_idempotent(async |tx| {
        for node in &origin.nodes {
            if CONFIRMATION_REQUESTS.at(*node, origin.held).exists(tx).await? {
                DERIVATION_PARTS.at(origin.original, *node, body, number).set(tx, &part);
            }
        }
        Ok(())
    });
    record.await
}

/// Returns the number of octets with which both texts end.
fn common_tail(one: &[u8], other: &[u8]) -> usize {
    const BLOCK_OCTETS: usize = 4096;
    let blocks = one.rchunks_exact(BLOCK_OCTETS).zip(other.rchunks_exact(BLOCK_OCTETS));
    let whole = BLOCK_OCTETS * blocks.take_while(|(one, other)| one == other).count();
    let octets = one[..one.len() - whole].iter().rev().zip(other[..other.len() - whole].iter().rev());
    whole + octets.take_while(|(one, other)| one == other).count()
}

/// A body that was made from a message of a backup region.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DerivedBody {
    /// The body.
    pub id: BodyId,
    key: Bytes,
}

#[boxed]
impl DerivedBody {
    /// Returns the bodies that were made from `original`, and that some standby has not confirmed.
    pub async fn all(metadata: &Database, original: BodyId) -> Result<Vec<Self>> {
        let mut found = BTreeMap::new();
        for table in [&DERIVATIONS, &LONG_DERIVATIONS] {
            let mut pager = Pager::new(table.of(original).range(), PageOptions::pairs(DERIVED_BATCH));
            while let Some(page) = pager.next(metadata).await? {
                for (key, _) in page {
                    let (_, _, id) = table.parse(&key)?;
                    found.insert(id.0, Self { id, key: Bytes::copy_from_slice(&key) });
                }
            }
        }
        Ok(found.into_values().collect())
    }

    /// Returns how the body is made, with its whole front. Fails with `NotFound` if its record was deleted meanwhile.
    pub async fn derivation(&self, metadata: &Database) -> Result<Derivation> {
        let value = metadata.begin().get_snapshot(&self.key).await?;
        let deleted = || Error::NotFound(format!("body {}", self.id).into());
        let Derivation { tail_octets, mut front, parts } = Derivation::decode(&value.ok_or_else(deleted)?)?;
        for number in 0..parts {
            let (original, node, body) = LONG_DERIVATIONS.parse(&self.key)?;
            let row = DERIVATION_PARTS.at(original, node, body, number);
            let part = row.get_snapshot(&mut metadata.begin()).await?;
            front.extend_from_slice(&part.ok_or_else(deleted)?);
        }
        Ok(Derivation { tail_octets, front, parts: 0 })
    }

    /// Deletes the records of all bodies that were made from `original`, and stops tracking it.
    pub async fn forget_all(metadata: &Database, original: BodyId) -> Result<()> {
        let forget = metadata.run_idempotent(async |tx| {
            BODY_ORIGINS.at(original).clear(tx);
            tx.clear_range(DERIVATIONS.of(original).range());
            tx.clear_range(LONG_DERIVATIONS.of(original).range());
            tx.clear_range(DERIVATION_PARTS.of(original).range());
            Ok(())
        });
        forget.await
    }
}

/// Deletes the records of old messages.
#[boxed]
pub async fn delete_expired_derivations(metadata: &Database) -> Result<()> {
    let oldest = BodyId::new(metadata.now().await?.minus(DERIVED_RETENTION));
    for range in [
        BODY_ORIGINS.prefix().before(oldest),
        DERIVATIONS.prefix().before(oldest),
        LONG_DERIVATIONS.prefix().before(oldest),
        DERIVATION_PARTS.prefix().before(oldest),
    ] {
        metadata.clear_range_in_batches(range).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn common_tail_ends_at_last_difference() {
        let text = vec![b'x'; 10_000];
        assert_eq!(common_tail(&text, &text), 10_000);
        assert_eq!(common_tail(&[b"a", &text[..]].concat(), &[b"bb", &text[..]].concat()), 10_000);
        assert_eq!(common_tail(&text[..4096], &text), 4096);
        assert_eq!(common_tail(&text, b"y"), 0);
    }
}
