//! Decides whether a message without a link is new, was moved at the source, or is in the account already.

use sterna_storage_kv::Transaction;
use sterna_storage_types::{CompactSort as _, Error, Flags, ImportId, MailboxId, Result, SystemFlag};

use super::batch::Batch;
use super::copies::{UNCHANGED, merged};
use crate::mailstore::NewMessage;
use crate::mailstore::import_step::{Applied, Follow, Link, LinkName, LinkRole, Offer, Presence};
use crate::mailstore::records::followed::{CopyRow, Group, alias_id, body_id, former_copy_id, link_id};
use crate::mailstore::records::import::{Followed, IMPORTS, ImportRecord, LocalCopy};

/// Why a copy can be that of an offered message; the best reason first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    /// The folder is virtual or the message is leaving it, and another folder has the message.
    Covered,
    /// Its message has left a folder with the same mailbox, as after a change of UIDVALIDITY.
    Renumbered,
    /// Its message has left another folder, or is leaving it.
    Moved,
    /// It came into the same mailbox in another way.
    Present,
    /// It came into another mailbox, and not from this source.
    Elsewhere,
}

/// What the source had of a message before, as far as that is known.
#[derive(Default)]
struct Before {
    flags: Option<Flags>,
    /// A copy that is still in this mailbox follows the message.
    mailbox: Option<MailboxId>,
}

impl Batch {
    pub(super) async fn offer(
        &mut self,
        tx: &mut Transaction,
        offer: &Offer,
        message: Option<&NewMessage>,
    ) -> Result<Applied> {
        if let Some((link, mut row)) = self.linked(tx, offer.position).await? {
            let has_copy = match link.role {
                LinkRole::Backup => self.copies.find(tx, &mut row).await?.is_some(),
                _ => !link.is_revived(self.folder.is_virtual, &offer.flags),
            };
            if has_copy {
                return Box::pin(self.listed(tx, offer.position, &offer.flags)).await;
            }
            self.unlink(tx, &mut row, offer.position);
            self.rows.write_copy(tx, &row);
        }
        let candidates = self.candidates(tx, offer).await?;
        let occurrence = candidates.iter().filter(|row| self.is_in_folder(row)).count() as u32;
        // Without a text, the candidates have the same id at the source.
        let twins = if offer.hashes.is_none() { candidates.clone() } else { Vec::new() };
        let content = offer.hashes.map(|hashes| hashes.content).or(twins.first().map(|row| row.content));
        let former = content.map(|content| former_copy_id(&self.folder.mailbox_name, content, occurrence));
        let is_known = self.take_former(tx, former).await?;
        let mut fitting: Vec<(Fit, CopyRow)> =
            candidates.into_iter().filter_map(|row| Some((self.fit(&row, offer, is_known)?, row))).collect();
        fitting.compact_sort_by_key(|(fit, _)| *fit);
        for (fit, mut row) in fitting {
            // A file is a backup of the mail that no import has stored.
            let is_backup = self.folder.is_file && !row.copy.is_imported && !is_known;
            if is_backup && self.copies.find(tx, &mut row).await?.is_none() {
                continue;
            }
            if fit == Fit::Covered {
                self.link(tx, offer, row, LinkRole::Covered);
                return Ok(Applied::Noted);
            }
            let before = match fit {
                Fit::Renumbered | Fit::Moved => self.claim(tx, &mut row).await?,
                // The record of its import has expired, so it stays as the user has left it.
                Fit::Elsewhere if self.folder.is_file && !is_known => Before::default(),
                _ => self.adopt(tx, offer, &mut row, is_known).await?,
            };
            let applied = Box::pin(self.follow_offer(tx, &mut row, &before, &offer.flags)).await?;
            self.link(tx, offer, row, if is_backup { LinkRole::Backup } else { LinkRole::Original });
            return Ok(applied);
        }
        let Some(content) = content else { return Ok(Applied::TextNeeded) };
        if is_known {
            // A former release has imported the message, and the user has deleted it.
            let id = Group::copies(content).at(offer.position ^ self.folder.id);
            let copy = LocalCopy { place: None, is_imported: true, links: Vec::new() };
            self.link(tx, offer, CopyRow { id, content, copy }, LinkRole::Original);
            return Ok(UNCHANGED);
        }
        if offer.hashes.is_some() && self.erased.contains(offer.internal_date) {
            return Ok(Applied::Skipped);
        }
        let applied = match message {
            Some(message) => Box::pin(self.store(tx, offer, content, message)).await?,
            None => Box::pin(self.store_twin(tx, offer, twins)).await?,
        };
        if let Some(id) = former.filter(|_| applied == Applied::Stored) {
            // A client that imports without links would store the message again.
            let record = ImportRecord { followed: Some(Followed::Taken), ..ImportRecord::new(content) };
            IMPORTS.at(self.rows.0, id).set(tx, &record);
        }
        Ok(applied)
    }

    async fn store(
        &mut self,
        tx: &mut Transaction,
        offer: &Offer,
        content: ImportId,
        message: &NewMessage,
    ) -> Result<Applied> {
        if let Err(error) = message.check() {
            return Ok(Applied::Refused(error.to_string()));
        }
        let mailbox = self.destination(tx).await?;
        match self.copies.check_flags(tx, mailbox, &message.flags).await {
            Err(error @ Error::TooLarge(_)) => return Ok(Applied::Refused(error.to_string())),
            checked => checked?,
        }
        self.headroom.reserve(message.size_octets())?;
        let place = self.copies.insert(tx, mailbox, message).await?;
        self.rows.point(tx, body_id(place.body), content);
        self.link(tx, offer, CopyRow::new(content, place, true), LinkRole::Original);
        Ok(Applied::Stored)
    }

    /// Copies a message of the account that has the same id at the source, and so spares a download.
    async fn store_twin(
        &mut self,
        tx: &mut Transaction,
        offer: &Offer,
        twins: Vec<CopyRow>,
    ) -> Result<Applied> {
        for mut twin in twins {
            let found = self.copies.find(tx, &mut twin).await?;
            let Some(found) = found.filter(|found| found.can_stand_for(offer.octets)) else { continue };
            let mailbox = self.destination(tx).await?;
            match self.copies.check_flags(tx, mailbox, &offer.flags).await {
                Err(error @ Error::TooLarge(_)) => return Ok(Applied::Refused(error.to_string())),
                checked => checked?,
            }
            self.headroom.reserve(offer.octets)?;
            let place = self.copies.copy(tx, &found, &offer.flags, mailbox).await?;
            self.link(tx, offer, CopyRow::new(twin.content, place, true), LinkRole::Original);
            return Ok(Applied::Stored);
        }
        Ok(Applied::TextNeeded)
    }

    /// Returns the copies with the text of a message, or with one that counts as the same.
    async fn candidates(&mut self, tx: &mut Transaction, offer: &Offer) -> Result<Vec<CopyRow>> {
        let mut contents = Vec::from_iter(offer.hashes.map(|hashes| hashes.content));
        for alias in aliases(offer) {
            let content = self.rows.read(tx, alias).await?.map(|record| record.content);
            if let Some(content) = content.filter(|content| !contents.contains(content)) {
                contents.push(content);
            }
        }
        let mut candidates = Vec::new();
        for content in contents {
            candidates.extend(self.rows.copies(tx, content).await?);
        }
        self.candidates += candidates.len();
        Ok(candidates)
    }

    fn is_in_folder(&self, row: &CopyRow) -> bool {
        row.copy.links.iter().any(|name| name.is_listed && !name.is_leaving && name.folder == self.folder.id)
    }

    fn fit(&self, row: &CopyRow, offer: &Offer, is_known: bool) -> Option<Fit> {
        let links = &row.copy.links;
        let own: Vec<&LinkName> = links.iter().filter(|name| name.source == self.source).collect();
        let is_same_mailbox =
            |mailbox: Option<MailboxId>| mailbox.is_some() && mailbox == self.folder.mailbox;
        let is_stopover = offer.flags.contains(SystemFlag::Deleted)
            && own.iter().any(|name| name.is_listed && name.is_leaving);
        if self.is_in_folder(row) {
            None
        } else if is_stopover || self.folder.is_virtual && own.iter().any(|name| name.is_listed) {
            Some(Fit::Covered)
        } else if !own.is_empty() && row.original(self.source).is_none() {
            Some(if own.iter().any(|name| is_same_mailbox(name.mailbox)) {
                Fit::Renumbered
            } else {
                Fit::Moved
            })
        } else if links
            .iter()
            .any(|name| !name.is_virtual && !name.is_leaving && is_same_mailbox(name.mailbox))
            || own.is_empty() && is_same_mailbox(row.copy.place.map(|place| place.mailbox))
        {
            Some(Fit::Present)
        } else {
            // The user expects the messages of a file in its mailbox, whatever other mailboxes have.
            let may_be_moved = is_known || self.has_unrecorded && links.is_empty();
            (own.is_empty() && (may_be_moved || !self.folder.is_file)).then_some(Fit::Elsewhere)
        }
    }

    /// Returns whether a former release has recorded a copy under this id. A record counts only once.
    async fn take_former(&self, tx: &mut Transaction, id: Option<ImportId>) -> Result<bool> {
        let Some(id) = id else { return Ok(false) };
        let Some(record) = self.rows.read(tx, id).await?.filter(|record| record.followed.is_none()) else {
            return Ok(false);
        };
        IMPORTS.at(self.rows.0, id).set(tx, &ImportRecord { followed: Some(Followed::Taken), ..record });
        Ok(true)
    }

    /// Takes a copy from the messages of this source that it has followed so far.
    async fn claim(&self, tx: &mut Transaction, row: &mut CopyRow) -> Result<Before> {
        let mut before = Before::default();
        for name in std::mem::take(&mut row.copy.links) {
            let is_own = name.source == self.source;
            if name.is_listed || !is_own {
                row.copy.links.push(name);
            }
            if !is_own {
                continue;
            }
            let Some(link) = self.rows.link(tx, link_id(name)).await? else { continue };
            if link.role != LinkRole::Covered {
                before = Before { flags: Some(link.flags.clone()), mailbox: name.mailbox };
            }
            match name.is_listed {
                true => self.rows.write(
                    tx,
                    link_id(name),
                    Followed::Link(Link { role: LinkRole::Covered, ..link }),
                ),
                false => self.rows.clear(tx, link_id(name)),
            }
        }
        Ok(before)
    }

    /// Takes a copy that has not followed this message so far. `is_known` if a former release has imported the message.
    async fn adopt(
        &self,
        tx: &mut Transaction,
        offer: &Offer,
        row: &mut CopyRow,
        is_known: bool,
    ) -> Result<Before> {
        if !row.copy.links.is_empty() {
            let place = row.copy.place.map(|place| place.mailbox);
            let is_present = row.copy.links.iter().any(|name| name.mailbox == self.folder.mailbox);
            let is_unmoved = row.copy.links.iter().any(|name| name.mailbox == place);
            return Ok(Before {
                flags: None,
                mailbox: place.filter(|_| is_unmoved && !is_present && !is_known),
            });
        }
        let mut before = Before::default();
        if is_known {
            row.copy.is_imported = true;
            if let Some(id) = offer.former_id {
                before.flags = self.rows.read(tx, id).await?.and_then(|record| record.source_flags);
            }
        } else if let Some(place) = row.copy.place.filter(|place| Some(place.mailbox) != self.folder.mailbox)
        {
            let name = self.mailboxes.iter().find(|one| one.id == place.mailbox).map(|one| one.name.clone());
            let former = name.as_ref().map(|name| former_copy_id(name, row.content, 0));
            row.copy.is_imported = self.take_former(tx, former).await?;
            let is_unmoved = row.copy.is_imported || name.is_some_and(|name| name.is_inbox());
            before.mailbox = is_unmoved.then_some(place.mailbox);
        }
        // If the former flags are unknown, the copy gets those of the message, and loses none.
        if is_known || !self.folder.is_file {
            before.flags.get_or_insert_default();
        }
        Ok(before)
    }

    /// Applies to a copy what has changed at the source.
    async fn follow_offer(
        &mut self,
        tx: &mut Transaction,
        row: &mut CopyRow,
        before: &Before,
        flags: &Flags,
    ) -> Result<Applied> {
        let is_same = before.flags.as_ref().is_none_or(|before| before == flags)
            && (before.mailbox.is_none() || before.mailbox == self.folder.mailbox);
        if is_same || self.follow == Follow::AddOnly {
            return Ok(UNCHANGED);
        }
        let Some(found) = self.copies.find(tx, row).await? else { return Ok(UNCHANGED) };
        let wanted = merged(&found.flags, before.flags.as_ref().unwrap_or(flags), flags);
        let to = match before.mailbox == Some(found.place.mailbox) {
            true => self.destination(tx).await?,
            false => found.place.mailbox,
        };
        let (place, applied) = self.copies.update(tx, found, &wanted, to).await?;
        row.copy.place = Some(place);
        Ok(applied)
    }

    fn link(&self, tx: &mut Transaction, offer: &Offer, mut row: CopyRow, role: LinkRole) {
        if let Some(object) = offer.object {
            self.rows.point(tx, alias_id(object), row.content);
        }
        row.copy.links.push(self.name(offer.position));
        let link = Link {
            copy: row.id,
            flags: offer.flags.clone(),
            octets: offer.octets,
            origin: self.folder.origin,
            role,
            presence: Presence::Listed,
        };
        self.write(tx, offer.position, link, row);
    }
}

/// Returns the ids of the rows that may lead to the text of a message. Its text counts for more than its id.
pub(super) fn aliases(offer: &Offer) -> Vec<ImportId> {
    let names = match offer.hashes {
        Some(hashes) => [Some(hashes.content), hashes.essence],
        None => [offer.object, None],
    };
    names.into_iter().flatten().map(alias_id).collect()
}
