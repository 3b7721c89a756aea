//! Finds the messages whose bodies exist only in the primary region's bucket.

use sterna_storage_bodies::ObjectName;
use sterna_storage_bodies::{Owner, bodies_in, naming_ranges, object_named_by, owners_of};
use sterna_storage_kv::{Database, RangeOptions, Transaction};
use sterna_storage_mail::mailstore::internal_date;
use sterna_storage_types::{Result, Timestamp, boxed};

use super::body_copy::is_copied;

/// Messages that would lack their bodies without the primary region's bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct MissingBodies {
    /// Number of objects with message bodies that the metadata refers to.
    pub objects: u64,
    /// Objects that are not copied yet.
    pub missing_objects: u64,
    /// Messages in mailboxes that have their bodies in the missing objects.
    pub messages: u64,
    /// Queued messages that have their bodies in the missing objects.
    pub queued: u64,
    /// Time of receipt of the oldest message that is counted in `messages`.
    pub oldest: Option<Timestamp>,
    /// Time of receipt of the newest message that is counted in `messages`.
    pub newest: Option<Timestamp>,
}

/// Compares the metadata with the records of what a standby has copied.
#[boxed]
pub async fn missing_bodies(metadata: &mut Transaction, records: &Database) -> Result<MissingBodies> {
    let mut found = MissingBodies::default();
    let mut missing = Vec::new();
    let options = RangeOptions { snapshot: true, ..RangeOptions::default() };
    for range in naming_ranges() {
        let mut pairs = metadata.range(range, options);
        while let Some((key, value)) = pairs.next().await? {
            let Some((name, _)) = object_named_by(&key, &value)? else { continue };
            found.objects += 1;
            if !is_copied(records, name).await? {
                missing.push(name);
            }
        }
    }
    found.missing_objects = missing.len() as u64;
    for name in missing {
        found.add_messages(metadata, name).await?;
    }
    Ok(found)
}

impl MissingBodies {
    async fn add_messages(&mut self, metadata: &mut Transaction, name: ObjectName) -> Result<()> {
        for body in bodies_in(metadata, name).await? {
            for owner in owners_of(metadata, body, None).await? {
                match owner {
                    Owner::Message { mailbox, uid } => {
                        let date = internal_date(metadata, mailbox, uid).await?;
                        self.messages += 1;
                        self.oldest = self.oldest.into_iter().chain(date).min();
                        self.newest = self.newest.into_iter().chain(date).max();
                    }
                    Owner::Queue(_) => self.queued += 1,
                    Owner::Expunged { .. } | Owner::SearchIndex { .. } => {}
                }
            }
        }
        Ok(())
    }
}
