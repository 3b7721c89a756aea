//! Frees the keys of deleted domains for their destruction. The references alone decide what needs a key, so it does
//! not matter how an account has got a body. Such a body keeps its id and its own key, which the key of the account's
//! domain wraps from then on.

use std::collections::{BTreeMap, HashSet};

use bytes::Bytes;
use sterna_storage_kv::{KeyRange, PageOptions, Pager};
use sterna_storage_types::{AccountId, BodyId, CompactSort, DomainId, Error, Result, boxed};

use crate::config::BODIES_BATCH;
use crate::lost_keys::LostKeys;
use crate::named_objects::owners_of;
use crate::read::decoder::place_in_object;
use crate::records::body::{BodyRecord, Header, Owner};
use crate::records::object_name::ObjectName;
use crate::records::segment_format::SegmentEntry;
use crate::records::tables::BODIES;
use crate::store::BodyStore;

/// The records that one step reads.
const STEP_RECORDS: PageOptions = PageOptions::new(8192, 2 << 20);

/// Knows the domains of accounts.
#[boxed]
pub trait AccountDomains: Send + Sync {
    /// Returns the domain of an account, also of one that can still be undeleted. `None` if its mail is being removed.
    async fn domain_of(&self, account: AccountId) -> Result<Option<DomainId>>;
}

/// A pass through the records of all bodies. It also records each body whose key is lost already as damaged.
pub struct KeyRelease<'a> {
    /// The store.
    pub bodies: &'a BodyStore,
    /// The domains of its accounts.
    pub accounts: &'a dyn AccountDomains,
    /// The domains whose keys are to be destroyed.
    pub leaving: &'a HashSet<DomainId>,
    /// Those of them whose key a body with a reference still needs.
    pub needed: HashSet<DomainId>,
}

/// A body that gets the key of another domain.
struct Rekeyed {
    former: Header,
    /// Its present place, with its new header.
    entry: SegmentEntry,
}

#[boxed]
impl KeyRelease<'_> {
    /// Handles the next bodies from `cursor` on, which is empty at the start. Returns the next cursor, or `None` at the
    /// end. Safe to repeat, also on two nodes at once.
    pub async fn step(&mut self, cursor: Bytes) -> Result<Option<Bytes>> {
        let bodies = self.bodies;
        let all = BODIES.all();
        let mut pager = Pager::new(KeyRange::new(all.begin.max(cursor), all.end), STEP_RECORDS);
        let Some(page) = pager.next(&bodies.inner.db).await? else { return Ok(None) };
        let mut lost = LostKeys::default();
        let mut by_object = BTreeMap::<ObjectName, Vec<Rekeyed>>::new();
        for (key, value) in page {
            // The scrub reports damaged records.
            let (Ok(id), Ok(record)) = (BODIES.parse(&key), BodyRecord::decode(&value)) else { continue };
            let domain = record.header.domain;
            if lost.has(&bodies.inner.db, domain).await? {
                bodies.check_in_metadata(id).await?;
            } else if self.leaving.contains(&domain) {
                let owners = owners_of(&mut bodies.inner.db.begin(), id, None).await?;
                match self.rekeyed(id, record, &owners).await {
                    Ok(Some((name, body))) => by_object.entry(name).or_default().push(body),
                    Ok(None) => self.needed.extend(owners.first().map(|_| domain)),
                    Err(error) => self.keep(domain, &error),
                }
            }
        }
        for (name, mut rekeyed) in by_object {
            rekeyed.compact_sort_by_key(|body| body.entry.offset);
            if let Err(error) = Box::pin(self.store(name, &rekeyed)).await {
                let domains: HashSet<_> = rekeyed.iter().map(|body| body.former.domain).collect();
                domains.into_iter().for_each(|domain| self.keep(domain, &error));
            }
        }
        Ok((!pager.rest.is_empty()).then_some(pager.rest.begin))
    }

    fn keep(&mut self, domain: DomainId, error: &Error) {
        if self.needed.insert(domain) {
            // Meaning: an account of another domain has mail that needs the key of the deleted `domain`, which stays.
            // Remedy: nothing, unless it repeats. Then see `error`, and run `sterna damage list`.
            tracing::warn!(%domain, %error, "cannot give a body the key of its account's domain");
        }
    }

    /// Wraps the body's key for the first owner whose domain stays. Returns `None` if there is none, or if the body is
    /// still to be packed. A queue entry keeps the old key too, because its envelope names that for its reports.
    async fn rekeyed(
        &self,
        id: BodyId,
        record: BodyRecord,
        owners: &[Owner],
    ) -> Result<Option<(ObjectName, Rekeyed)>> {
        let mailboxes: Option<Vec<_>> = owners.iter().map(|owner| owner.mailbox()).collect();
        let Some(((name, offset), mailboxes)) = place_in_object(id, &record.place).zip(mailboxes) else {
            return Ok(None);
        };
        for mailbox in mailboxes {
            let domain = self.accounts.domain_of(mailbox.account).await?;
            let Some(domain) = domain.filter(|domain| !self.leaving.contains(domain)) else { continue };
            let former = record.header;
            let key =
                self.bodies.inner.domains.wrap_for(&self.bodies.inner.objects, domain, id, &former).await?;
            let header = Header { domain, key, ..former.clone() };
            let entry = SegmentEntry { id, offset, header, owners: Vec::new() };
            return Ok(Some((name, Rekeyed { former, entry })));
        }
        Ok(None)
    }

    /// Moves the bodies to a segment whose footer has the new keys, since backups and a recovery go by the footer. The
    /// records change last, so a step that is interrupted finds the bodies again.
    async fn store(&self, name: ObjectName, rekeyed: &[Rekeyed]) -> Result<()> {
        let entries = rekeyed.iter().map(|body| body.entry.clone()).collect();
        self.bodies.move_readable(name, entries).await?;
        for batch in rekeyed.chunks(BODIES_BATCH) {
            let ids: Vec<_> = batch.iter().map(|body| body.entry.id).collect();
            let change = self.bodies.inner.db.run_idempotent(async |tx| {
                BodyStore::read_records_ahead(tx, ids.iter().copied());
                for Rekeyed { former, entry } in batch {
                    let row = BODIES.at(entry.id);
                    if let Some(record) = row.get(tx).await?.filter(|record| record.header == *former) {
                        row.set(tx, &BodyRecord { header: entry.header.clone(), ..record });
                    }
                }
                Ok(())
            });
            change.await?;
        }
        Ok(())
    }
}
