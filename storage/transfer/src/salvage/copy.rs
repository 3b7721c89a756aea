//! Copies the pairs that have survived into the new database, except doubtful ones that grant something.

use std::collections::BTreeSet;

use bytes::Bytes;
use sterna_storage_kv::key::subspace;
use sterna_storage_kv::lsm::salvage::{Doubt, Found, Remains};
use sterna_storage_kv::moving::DatabaseRole;
use sterna_storage_kv::{Database, KeyRange, Transaction};
use sterna_storage_types::{AccountId, Error, Result};

use super::tables::{KnownTables, mailbox_of, uid_of};
use super::tally::{LossKind, Tally, Whose};
use crate::backup::BackedUpState;
use crate::backup::state::FORMER_IDS;
use crate::migrate::backed_up_ranges;
use crate::migrate::markers::{SOURCE_MARKER, TARGET_MARKER};

/// A transaction is committed once it has this many octets.
const COMMIT_OCTETS: usize = 1 << 20;

/// Returns the ranges that a backup has, each with the role of its database.
pub(super) fn backed_up() -> Vec<(KeyRange, DatabaseRole)> {
    let of = |role| backed_up_ranges(role).into_iter().map(move |range| (range, role));
    // A single server has one clock.
    let config = of(DatabaseRole::Config).filter(|(range, _)| !range.contains(&[subspace::CLOCK]));
    of(DatabaseRole::Mail).chain(config).collect()
}

/// One copy.
pub(super) struct Copier<'a> {
    pub(super) remains: &'a Remains,
    pub(super) backup: Option<&'a BackedUpState>,
    pub(super) tables: &'a KnownTables,
    pub(super) keeps_access: bool,
    pub(super) tally: &'a mut Tally,
    /// The accounts whose records or second factors may be outdated.
    pub(super) outdated: BTreeSet<AccountId>,
    /// Whether a large value was taken from the backup.
    pub(super) has_used_backup: bool,
}

impl Copier<'_> {
    /// Copies what a restore would, and the markers that keep a migrated installation from serving.
    pub(super) async fn copy(&mut self, to: &Database, progress: &(dyn Fn(u64) + Send + Sync)) -> Result<()> {
        let markers = [SOURCE_MARKER.all(), TARGET_MARKER.all(), FORMER_IDS.all()];
        let mut done = 0;
        for (mut rest, role) in
            backed_up().into_iter().chain(markers.map(|range| (range, DatabaseRole::Mail)))
        {
            while !rest.is_empty() {
                let mut pairs = Vec::new();
                let mut octets = 0;
                while !rest.is_empty() && octets < COMMIT_OCTETS {
                    for found in self.remains.page(&mut rest)? {
                        let Some(value) = self.value(&found, role).await? else { continue };
                        octets += found.key.len() + value.len();
                        pairs.push((found.key, value));
                    }
                }
                write(to, &pairs).await?;
                done += pairs.len() as u64;
                progress(done);
            }
        }
        Ok(())
    }

    /// Returns the value that the new database gets, if any, and notes what is doubtful or lost.
    async fn value(&mut self, found: &Found, role: DatabaseRole) -> Result<Option<Bytes>> {
        let Found { key, doubt, .. } = found;
        let tables = self.tables;
        let grant = tables.grants.into_iter().find(|table| !self.keeps_access && table.has(key));
        if let Some(table) = grant.filter(|_| doubt.is_some() || self.remains.gaps().is_unverified()) {
            self.tally.add(
                LossKind::AccessRemoved,
                Whose::owner(table, table.owner_of(key)),
                Some(table.name),
            );
            return Ok(None);
        }
        if *doubt == Some(Doubt::LostBlock) && !self.keeps_access {
            let table = [tables.accounts, tables.second_factors].into_iter().find(|table| table.has(key));
            self.outdated.extend(table.and_then(|table| table.owner_of(key)).map(AccountId));
        }
        if let Some(mailbox) = mailbox_of(tables.messages, key).filter(|_| *doubt == Some(Doubt::LostBlock)) {
            self.tally.add_uids(LossKind::MessagesDoubtful, mailbox, (uid_of(key), uid_of(key)));
        }
        let value = match &found.value {
            None => self.backed_up_value(found, role).await?,
            value => value.clone(),
        };
        if value.is_none() {
            // The repair finds what this means for other tables.
            for table in tables.given.iter().filter(|table| table.has(key)) {
                self.tally.add(LossKind::Records, Whose::owner(table, table.owner_of(key)), Some(table.name));
            }
        }
        Ok(value)
    }

    /// Returns a lost large value from the backup, if that was made after the value was written.
    async fn backed_up_value(&mut self, found: &Found, role: DatabaseRole) -> Result<Option<Bytes>> {
        let Some(backup) = self.backup.filter(|backup| found.version <= backup.version) else {
            return Ok(None);
        };
        let database =
            if role == DatabaseRole::Mail { &backup.databases.mail } else { &backup.databases.config };
        let value = match database.begin().get_snapshot(&found.key).await {
            Err(Error::Corrupt(_) | Error::NotFound(_)) => None,
            value => value?,
        };
        self.has_used_backup |= value.is_some();
        Ok(value)
    }
}

/// Writes pairs in as many transactions as their size needs.
async fn write(to: &Database, mut pairs: &[(Bytes, Bytes)]) -> Result<()> {
    while !pairs.is_empty() {
        let mut octets = 0;
        let is_full = |(key, value): &(Bytes, Bytes)| {
            octets += key.len() + value.len();
            octets > 2 * COMMIT_OCTETS
        };
        let (some, rest) = pairs.split_at(pairs.iter().position(is_full).unwrap_or(pairs.len()));
        let set = async |tx: &mut Transaction| {
            some.iter().for_each(|(key, value)| tx.set(key.clone(), value.clone()));
            Ok(())
        };
        to.run_idempotent(set).await?;
        pairs = rest;
    }
    Ok(())
}
