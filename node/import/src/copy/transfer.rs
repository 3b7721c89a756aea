//! Offers the messages without links to the account, in batches. While one batch is stored, the next one is read.

use std::collections::BTreeMap;
use std::time::Duration;

use sterna_node_api::byte_size::Octets;
use sterna_node_api::parse_flags;
use sterna_storage_mail::mailstore::{Applied, Difference, ImportAction, Offer};
use sterna_storage_types::{MailboxId, Timestamp};

use super::import::Import;
use super::observer::Progress;
use super::steps::Steps;
use super::target::{IMPORT_REQUEST_MESSAGES, IMPORT_REQUEST_OCTETS};
use super::walk::{Entry, bounded_flags};
use crate::failure::FailureKind;
use crate::source::{Identity, ListedMessage, NOTICE, SourceKind, SourceMessage, Unreadable};
use crate::text;

/// Messages in the first batch. It is small, so that the account has work early. Each further one is twice as large.
const FIRST_BATCH_MESSAGES: usize = 32;
/// The largest batch is half of a request, because texts can be longer than their source states.
const BATCH_MESSAGES: usize = IMPORT_REQUEST_MESSAGES / 2;
const BATCH_OCTETS: u64 = IMPORT_REQUEST_OCTETS as u64 / 2;

/// Octets that all imports and moves download for one account from Gmail within 24 hours. Google can suspend an
/// account at 2,500 MB, and its user needs a part of that.
///
/// Past the limit: a move, and `sterna import imap` with `--keep-trying`, wait. Other imports end with an error.
const IMPORT_GMAIL_DAILY_OCTETS: u64 = 2_000_000_000;

/// Messages of one folder that were read.
#[derive(Default)]
struct Part {
    slot: usize,
    folder: u64,
    offers: Vec<Difference>,
    texts: Vec<Vec<u8>>,
    /// The name and the size of each.
    facts: Vec<(String, u64)>,
}

/// The batches that are under way.
#[derive(Default)]
struct Batches {
    /// The messages to read next, each with the slot of its folder.
    queued: Vec<(usize, Entry)>,
    queued_octets: u64,
    most_messages: usize,
    /// The messages to store next.
    read: Vec<Part>,
    done_octets: u64,
    all_octets: u64,
}

fn offer(entry: &Entry) -> Offer {
    Offer {
        position: entry.position,
        flags: entry.flags.clone().unwrap_or_default(),
        internal_date: Timestamp::from_secs(0),
        octets: entry.listed.size_octets,
        object: entry.object,
        former_id: match entry.listed.identity {
            Identity::Source(id) => Some(id),
            Identity::Content(_) => None,
        },
        hashes: None,
    }
}

async fn store(steps: Steps<'_>, parts: &mut [Part]) -> anyhow::Result<Vec<Vec<Applied>>> {
    let mut applied = Vec::with_capacity(parts.len());
    for part in parts {
        let offers = std::mem::take(&mut part.offers);
        applied.push(steps.apply(part.folder, offers, std::mem::take(&mut part.texts)).await?);
    }
    Ok(applied)
}

/// Fails if Gmail's allowance has no room for these messages.
async fn count_download(steps: Steps<'_>, listed: &[ListedMessage]) -> anyhow::Result<()> {
    let octets = listed.iter().map(|one| one.size_octets).sum();
    let action = ImportAction::Download { octets, daily_octets: IMPORT_GMAIL_DAILY_OCTETS };
    let Some(seconds) = steps.run(action).await?.numbers.pop() else { return Ok(()) };
    let hours = seconds.div_ceil(3_600);
    Err(FailureKind::Throttled(Some(Duration::from_secs(seconds)))
        .error(format!("the daily allowance for downloads from Gmail is used up for the next {hours} h")))
}

impl Import<'_> {
    pub(super) async fn transfer(&mut self) -> anyhow::Result<()> {
        let slots: Vec<usize> =
            (0..self.folders.len()).filter(|slot| self.folders[*slot].offers > 0).collect();
        if slots.is_empty() {
            return Ok(());
        }
        self.index(&slots).await?;
        let all_octets = self.folders.iter().map(|one| one.estimate.new_octets).sum();
        let mut batches = Batches { most_messages: FIRST_BATCH_MESSAGES, all_octets, ..Batches::default() };
        // A batch from a server can have messages of several folders, which spares round trips.
        let is_server = self.source.source_name().kind == SourceKind::Server;
        for slot in slots {
            // The account must have the messages of earlier folders, to recognize them by their ids.
            if self.folders[slot].paired.record.is_virtual || self.source.is_gmail() {
                self.flush(&mut batches).await?;
            }
            if let Some(page) = self.folders[slot].kept.take() {
                self.queue(&mut batches, slot, page.new).await?;
                continue;
            }
            let mut walk = self.walk(slot).await?;
            while let Some(mut page) = self.page(slot, &mut walk).await? {
                self.leave_late(slot, &mut page.new);
                self.apply_changes(slot, page.changes).await?;
                self.queue(&mut batches, slot, page.new).await?;
            }
            if !is_server {
                self.flush(&mut batches).await?;
            }
        }
        self.flush(&mut batches).await?;
        let skipped = self.totals.skipped;
        if skipped > 0 {
            self.observer.warn(format!(
                "{skipped} messages are skipped: an earlier import has covered their dates, and some of its mail was \
                 deleted here long ago. To copy some, import them from another path. To copy all, run \
                 `sterna import forget` and import again"
            ))?;
        }
        Ok(())
    }

    /// Leaves the messages that the survey has not seen to the next pass. They may have been moved from a folder that
    /// this one has copied already.
    fn leave_late(&mut self, slot: usize, new: &mut Vec<Entry>) {
        let folder = &mut self.folders[slot];
        let count = new.len();
        match self.source.source_name().kind {
            SourceKind::Server => new.retain(|entry| Some(&entry.position) <= folder.offered.last()),
            SourceKind::Store => new.retain(|entry| folder.offered.binary_search(&entry.position).is_ok()),
            SourceKind::Files | SourceKind::Upload => {}
        }
        folder.is_incomplete |= new.len() < count;
        self.missed += (count - new.len()) as u64;
    }

    /// Lets the account take note of the mail that it has got in other ways. The messages of a file are looked for
    /// only in their own mailboxes, unless a former release has imported some.
    async fn index(&self, slots: &[usize]) -> anyhow::Result<()> {
        let folders = || slots.iter().map(|slot| &self.folders[*slot]);
        let everywhere = folders().any(|one| !one.paired.record.is_file || one.estimate.former > 0);
        let mut mailboxes: Vec<MailboxId> = self.mailboxes.iter().map(|one| MailboxId(one.id)).collect();
        mailboxes.retain(|id| everywhere || folders().any(|one| one.paired.record.mailbox == Some(*id)));
        while self.steps.run(ImportAction::Index(mailboxes.clone())).await?.has_more {
            self.check_stop()?;
        }
        Ok(())
    }

    async fn queue(&mut self, batches: &mut Batches, slot: usize, entries: Vec<Entry>) -> anyhow::Result<()> {
        let most_octets = self.steps.target.message_octets();
        for entry in self.offer_by_ids(slot, entries).await? {
            let octets = entry.listed.size_octets;
            if octets > most_octets {
                let name = self.source.name(&entry.listed);
                self.fail(slot, Unreadable { name, reason: too_large(octets, most_octets) })?;
                continue;
            }
            let is_full = batches.queued.len() >= batches.most_messages
                || batches.queued_octets + octets > BATCH_OCTETS;
            if is_full && !batches.queued.is_empty() {
                Box::pin(self.advance(batches)).await?;
                batches.most_messages = BATCH_MESSAGES.min(2 * batches.most_messages);
            }
            batches.queued_octets += octets;
            batches.queued.push((slot, entry));
        }
        Ok(())
    }

    /// Offers messages without their texts, if the source has ids for them and other folders may have had them. Returns
    /// the messages that must be read.
    async fn offer_by_ids(&mut self, slot: usize, entries: Vec<Entry>) -> anyhow::Result<Vec<Entry>> {
        let record = &self.folders[slot].paired.record;
        let may_be_known = record.is_virtual
            || self.source.is_gmail()
            || !self.vanished.is_empty()
            || self.folders.iter().any(|one| one.counts.gone > 0);
        if !may_be_known || entries.iter().all(|entry| entry.object.is_none()) {
            return Ok(entries);
        }
        let offers = entries.iter().map(|entry| Difference::New(offer(entry))).collect();
        let results = self.steps.apply(record.id, offers, Vec::new()).await?;
        let mut unknown = Vec::new();
        for (entry, applied) in entries.into_iter().zip(results) {
            if applied == Applied::TextNeeded {
                unknown.push(entry);
            } else {
                let name = self.source.name(&entry.listed);
                self.count(slot, (name, entry.listed.size_octets), applied)?;
            }
        }
        Ok(unknown)
    }

    async fn flush(&mut self, batches: &mut Batches) -> anyhow::Result<()> {
        while !batches.queued.is_empty() || !batches.read.is_empty() {
            Box::pin(self.advance(batches)).await?;
        }
        Ok(())
    }

    /// Stores the batch that was read, and reads the queued one.
    async fn advance(&mut self, batches: &mut Batches) -> anyhow::Result<()> {
        self.check_stop()?;
        let queued = std::mem::take(&mut batches.queued);
        batches.queued_octets = 0;
        let mut parts = std::mem::take(&mut batches.read);
        let listed: Vec<ListedMessage> = queued.iter().map(|(_, entry)| entry.listed).collect();
        let source = &mut *self.source;
        let steps = self.steps;
        let reading = async move {
            if listed.is_empty() {
                return Ok(Vec::new());
            }
            if source.is_gmail() {
                count_download(steps, &listed).await?;
            }
            source.read(&listed).await
        };
        let (stored, read) = tokio::join!(store(self.steps, &mut parts), reading);
        for (part, results) in parts.into_iter().zip(stored?) {
            for (facts, applied) in part.facts.into_iter().zip(results) {
                batches.done_octets += facts.1;
                self.count(part.slot, facts, applied)?;
            }
            self.observer.progress(Progress::Copying {
                mailbox: &self.folders[part.slot].paired.folder.mailbox,
                copied: self.totals.copied,
                done_octets: batches.done_octets.min(batches.all_octets),
                all_octets: batches.all_octets,
            })?;
        }
        let mut notices = BTreeMap::<u64, Vec<Difference>>::new();
        for ((slot, entry), message) in queued.into_iter().zip(read?) {
            match message {
                Some(Err(unreadable)) if unreadable.reason == NOTICE => {
                    let folder = &mut self.folders[slot];
                    folder.notices.push(entry.position);
                    let notice = Difference::Notice(entry.position, entry.listed.size_octets);
                    notices.entry(folder.paired.record.id).or_default().push(notice);
                }
                Some(Ok(message)) => self.add(&mut batches.read, slot, &entry, message)?,
                Some(Err(unreadable)) => {
                    self.has_unread = true;
                    self.fail(slot, unreadable)?;
                }
                None => {
                    self.missed += 1;
                    self.folders[slot].is_incomplete = true;
                }
            }
        }
        for (folder, notices) in notices {
            self.steps.apply(folder, notices, Vec::new()).await?;
        }
        Ok(())
    }

    fn add(
        &mut self,
        parts: &mut Vec<Part>,
        slot: usize,
        entry: &Entry,
        message: SourceMessage,
    ) -> anyhow::Result<()> {
        let SourceMessage { flags, internal_date, text } = message;
        let name = self.source.name(&entry.listed);
        let octets = text.len() as u64;
        let most_octets = self.steps.target.message_octets();
        if octets > most_octets {
            return self.fail(slot, Unreadable { name, reason: too_large(octets, most_octets) });
        }
        let (_, invalid) = parse_flags(flags.iter().map(String::as_str));
        if !invalid.is_empty() {
            self.observer
                .warn(format!("{name}: copied without the invalid keyword {}", invalid.join(" ")))?;
        }
        let has_room =
            |part: &Part| part.facts.iter().map(|(_, octets)| *octets).sum::<u64>() + octets <= BATCH_OCTETS;
        if !parts.last().is_some_and(|part| part.slot == slot && has_room(part)) {
            parts.push(Part { slot, folder: self.folders[slot].paired.record.id, ..Part::default() });
        }
        let part = parts.last_mut().expect("pushed above");
        let hashes = Some(text::hashes(&text));
        let flags = bounded_flags(&flags);
        part.offers.push(Difference::New(Offer { flags, internal_date, octets, hashes, ..offer(entry) }));
        part.texts.push(text);
        part.facts.push((name, octets));
        Ok(())
    }

    fn count(&mut self, slot: usize, (name, octets): (String, u64), applied: Applied) -> anyhow::Result<()> {
        self.totals.add(&applied);
        match applied {
            Applied::Stored => self.totals.copied_octets += octets,
            Applied::Existed { .. } => self.totals.existed += 1,
            Applied::Skipped => {
                let folder = &self.folders[slot].paired.record.name;
                self.observer.warn(format!("{folder}: {name} is skipped"))?;
            }
            Applied::Refused(reason) => return self.fail(slot, Unreadable { name, reason }),
            Applied::TextNeeded => {
                self.has_unread = true;
                return self.fail(slot, Unreadable { name, reason: "the message is empty".to_owned() });
            }
            Applied::Noted | Applied::Deleted | Applied::Spared => return Ok(()),
        }
        self.folders[slot].counts.known += 1;
        Ok(())
    }
}

pub(super) fn too_large(octets: u64, most_octets: u64) -> String {
    let most = Octets(most_octets);
    format!("the message is too large: it has {}, and smtp.message_octets allows {most}", Octets(octets))
}
