//! What a snapshot of the metadata contains: the objects that it names, and counts for the backup's summary.

use std::collections::BTreeMap;

use sterna_storage_bodies::ObjectName;
use sterna_storage_bodies::object_named_by;
use sterna_storage_directory as directory;
use sterna_storage_kv::key::subspace;

use super::table::Pair;

/// Content of a snapshot.
#[derive(Default)]
pub(super) struct Inventory {
    /// Objects with message bodies, each with its length if the metadata records one.
    pub(super) objects: BTreeMap<ObjectName, Option<u64>>,
    pub(super) accounts: u64,
    pub(super) messages: u64,
    pub(super) octets: u64,
}

impl Inventory {
    pub(super) fn add(&mut self, (key, value): &Pair) {
        self.octets += (key.len() + value.len()) as u64;
        match key.first() {
            Some(&subspace::MESSAGE) => self.messages += 1,
            Some(&subspace::DIRECTORY) => self.accounts += u64::from(directory::is_account_key(key)),
            _ => match object_named_by(key, value) {
                Ok(Some((name, octets))) => drop(self.objects.insert(name, octets)),
                Ok(None) => {}
                // The corrupt record is still copied to the backup, unchanged.
                Err(error) => {
                    // Meaning: found while a backup was made.
                    // Remedy: run `sterna bodies verify`, then restore the mail from an [earlier
                    // backup](docs/operate/backup.md#restore-mail).
                    tracing::error!(
                        key = %key.escape_ascii(), %error,
                        "corrupt metadata record found during a backup, copied unchanged"
                    )
                }
            },
        }
    }
}
