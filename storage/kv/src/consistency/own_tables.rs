//! Inspects what every database has: the values of all tables, the count of data losses, and the results of operations.

use sterna_storage_types::{Result, boxed};

use super::finding::Fault;
use super::inspection::Inspection;
use super::scan::Scan;
use crate::data_loss::{DATA_LOSSES, SKIP_PROGRESS};
use crate::database::OPERATION_RETENTION;
use crate::idempotency::{OPERATION_RESULTS, RESULT_EXPIRIES, expiry};
use crate::range::KeyRange;
use crate::table::{Backup, Counter, Schema};

#[boxed]
impl Inspection<'_> {
    /// Removes each value that cannot be decoded, so that the stores need to handle only missing ones. Skips keys of
    /// no table, and the tables that no backup has: these describe nodes, and not the installation's data.
    pub async fn remove_undecodable(&mut self) -> Result<()> {
        let mut pairs = Scan::new(None, KeyRange::new(&b""[..], &b"\xff"[..]));
        let mut last: Option<&'static Schema> = None;
        while let Some((key, value)) = pairs.next(self).await? {
            let is_sound = |table: &Schema| table.has(&key) && (table.validate)(&value).is_ok();
            if last.is_some_and(is_sound) {
                continue;
            }
            last = self.tables.find(&key);
            if last.is_some_and(|table| table.fates.backup == Backup::Copied && !is_sound(table)) {
                let loss = self.loss_of(&key);
                self.note(key.clone(), Fault::Undecodable, loss);
                self.add_gap(KeyRange::key(&key));
                self.write(key, None);
            }
        }
        self.flush().await
    }

    /// Returns the number of data losses.
    pub async fn data_losses(&mut self) -> Result<u64> {
        Ok(self.get(DATA_LOSSES.at()).await?.unwrap_or_default().0)
    }

    /// Inspects the tables of this crate.
    pub async fn inspect_own_tables(&mut self) -> Result<()> {
        // With a lower count, the next loss would seem handled already, and ids would be used again.
        let mut allocators = SKIP_PROGRESS.rows();
        while let Some((_, _, progress)) = allocators.next(self).await? {
            if progress.losses > self.data_losses().await? {
                self.replace(DATA_LOSSES.at(), &Counter(progress.losses), Fault::Wrong, None);
            }
        }
        // A result does not name its expiry, so only the numbers can be compared. A second expiry does no harm.
        let mut expiring = 0;
        let mut expiries = RESULT_EXPIRIES.rows();
        while let Some((_, (_, _, operation), ())) = expiries.next(self).await? {
            expiring += u64::from(self.has(&OPERATION_RESULTS.key(operation)).await?);
        }
        if OPERATION_RESULTS.scan().count(self).await? > expiring {
            let until = self.now().await?.plus(OPERATION_RETENTION);
            let mut results = OPERATION_RESULTS.rows();
            while let Some((_, operation, _)) = results.next(self).await? {
                self.require(expiry(operation, until).pair(&())).await?;
            }
        }
        self.flush().await
    }
}
