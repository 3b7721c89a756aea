//! Queues the copies for the archives that a queued message reaches through members of groups or through redirects, and
//! those for the targets of rules.
//! A worker that does not learn the result of a commit repeats its step in a later attempt, so each copy is committed
//! with a record that keeps it from being queued again.

use sterna_storage_auxiliary::trace::Term;
use sterna_storage_kv::Transaction;
use sterna_storage_mail::queue::{Claim, Entry};
use sterna_storage_types::{OperationId, Result};

use super::served::{self, ServedKey};
use super::worker::Worker;
use crate::deliver::journal::JournalCopy;
use crate::deliver::{Envelope, reserve_queue_id};
use crate::trace::{origin, steps};

/// The queue entry of a copy, and the key of its record.
pub(super) struct ArchiveEntry {
    entry: Entry,
    key: ServedKey,
}

impl Worker {
    /// Returns the queue entries for copies of the claimed message.
    pub(super) fn archive_entries(&self, claim: &Claim, copies: &[JournalCopy]) -> Result<Vec<ArchiveEntry>> {
        let message = Entry { created: self.inner.parts.queue.now(), ..claim.entry.clone() };
        let mut entries = Vec::new();
        for copy in copies {
            let key = served::archive_key(message.id, &copy.envelope);
            entries.push(ArchiveEntry { entry: copy.entry(&message)?, key });
        }
        Ok(entries)
    }

    /// Queues and removes [`Envelope::rule_copies`]. Each target gets one copy of an original message.
    pub(super) async fn queue_rule_copies(&self, claim: &Claim, envelope: &mut Envelope) -> Result<()> {
        let parts = &self.inner.parts;
        let id = claim.entry.id;
        let original = envelope.routes.as_ref().and_then(|routes| routes.original).unwrap_or(id);
        while let Some(wanted) = envelope.rule_copies.last() {
            let key = wanted.key(original).0;
            if !served::is_served(&mut parts.database.begin(), key).await? {
                let message = Entry { created: parts.queue.now(), ..claim.entry.clone() };
                let copy = wanted.of(&parts.directory, envelope, original, message.created).await?;
                let entries = [ArchiveEntry { entry: copy.entry(&message)?, key }];
                let payload = envelope.payload();
                let queued = parts.database.run_once(OperationId::random(), async |tx| {
                    parts.queue.update_in(tx, claim, &payload).await?;
                    self.put_archive_entries(tx, &entries).await
                });
                queued.await?;
                let step = steps::step("accepted").with("sender", copy.envelope.logged_sender());
                let step = step.with("recipients", wanted.target.to_string());
                let mut traced = step.with(steps::SENT_ON_FROM, id.to_string()).of(copy.id);
                // With these terms the trace finds the copy.
                if let Ok((octets, _memory)) = self.read_message(&claim.entry).await {
                    traced.terms = origin::terms(envelope.sender.as_ref(), &octets);
                }
                traced.terms.extend(steps::address_terms(&(&wanted.target).into(), Term::Recipient));
                self.trace().record(traced);
            }
            envelope.rule_copies.pop();
        }
        Ok(())
    }

    /// Adds those of the entries that have not been queued before.
    pub(super) async fn put_archive_entries(
        &self,
        tx: &mut Transaction,
        entries: &[ArchiveEntry],
    ) -> Result<()> {
        for ArchiveEntry { entry, key } in entries {
            if served::record(tx, std::slice::from_ref(key), self.schedule().give_up_after).await? {
                reserve_queue_id(tx, entry).await?;
                self.inner.parts.queue.put(tx, entry)?;
            }
        }
        Ok(())
    }
}
