//! Keeps the links in line with what a switch back changes at the source
//! (`docs/develop/decisions.md#domain-moves`). If a crash
//! comes between a change and its link, the next import finds the message by its text.

use sterna_storage_bodies::{BodyStore, Owner};
use sterna_storage_kv::Transaction;
use sterna_storage_types::{AccountId, BodyId, Error, Flags, ImportId, Result, boxed};

use super::copies::Copies;
use crate::mailstore::MailStore;
use crate::mailstore::import_step::{Link, LinkName, LinkRole, Place, Presence};
use crate::mailstore::records::followed::{
    CopyRow, Group, IMPORT_IDENTICAL_COPIES, Rows, body_id, link_id, pass_id,
};
use crate::mailstore::records::import::{Followed, LocalCopy};
use crate::mailstore::records::mailbox::read_account;

/// A pass that changes the source. Its writes are refused once a later pass has begun.
#[derive(Debug, Clone, Copy)]
pub struct ReturnPass {
    /// The account.
    pub account: AccountId,
    /// A hash of the name of the source.
    pub source: u64,
    /// The number of the pass.
    pub pass: u64,
}

/// A message that was appended or moved at the source.
#[derive(Debug, Clone)]
pub struct ReturnedMessage {
    /// Where it is here.
    pub place: Place,
    /// The hash of its text, if it was appended.
    pub content: Option<ImportId>,
    /// The link to the place from which it was moved.
    pub replaced: Option<LinkName>,
    /// The id of its folder at the source.
    pub folder: u64,
    /// Its UID there.
    pub position: u64,
    /// The flags against which the next import compares.
    pub flags: Flags,
    /// Its size.
    pub octets: u64,
}

/// What has become of the copy of a link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CopyFate {
    /// The account has it.
    Present,
    /// The account lacks it. The value is where it was last seen.
    Missing(Option<Place>),
    /// It was detached from the link. The value is whether the source has the message in another place by now.
    Detached(bool),
}

impl ReturnPass {
    async fn check(self, tx: &mut Transaction) -> Result<Rows> {
        let rows = Rows(self.account);
        read_account(tx, self.account).await?;
        match rows.counter(tx, pass_id(self.source)).await? == self.pass {
            true => Ok(rows),
            false => Err(Error::Invalid("another import from this source has begun".into())),
        }
    }

    async fn first(self, tx: &mut Transaction, id: ImportId) -> Result<u64> {
        let rows = self.check(tx).await?;
        let first = rows.counter(tx, id).await?;
        if first > 0 {
            return Ok(first);
        }
        rows.write(tx, id, Followed::Counter(self.pass));
        Ok(self.pass)
    }

    async fn link(self, tx: &mut Transaction, message: &ReturnedMessage) -> Result<()> {
        let rows = self.check(tx).await?;
        let place = message.place;
        let name = LinkName {
            source: self.source,
            folder: message.folder,
            position: message.position,
            mailbox: Some(place.mailbox),
            pass: self.pass,
            is_virtual: false,
            is_listed: true,
            is_leaving: false,
        };
        let known = rows.read(tx, body_id(place.body)).await?.map(|record| record.content);
        let folder = rows.folder(tx, self.source, message.folder).await?;
        let Some((content, mut folder)) = known.or(message.content).zip(folder) else { return Ok(()) };
        if rows.link(tx, link_id(name)).await?.is_some() {
            return Ok(());
        }
        // The next import counts the folder's messages again.
        if folder.followed.take().is_some() {
            rows.write(tx, Group::folders(self.source).at(folder.id), Followed::Folder(folder));
        }
        let row = rows.copies(tx, content).await?.into_iter().find(|row| row.copy.place == Some(place));
        let mut row = row.unwrap_or_else(|| CopyRow::new(content, place, true));
        for old in std::mem::take(&mut row.copy.links) {
            if old.source == self.source && (!old.is_listed || Some(old) == message.replaced) {
                rows.clear(tx, link_id(old));
            } else {
                row.copy.links.push(old);
            }
        }
        row.copy.links.push(name);
        // From now on the copy follows a deletion at the source too.
        row.copy.is_imported = true;
        let link = Link {
            copy: row.id,
            flags: message.flags.clone(),
            octets: message.octets,
            origin: 0,
            role: LinkRole::Original,
            presence: Presence::Listed,
        };
        rows.point(tx, body_id(place.body), content);
        rows.write(tx, link_id(name), Followed::Link(link));
        rows.write_copy(tx, &row);
        Ok(())
    }

    async fn detach(self, tx: &mut Transaction, name: LinkName) -> Result<()> {
        let rows = self.check(tx).await?;
        let Some((link, mut row)) = linked(tx, rows, link_id(name)).await? else { return Ok(()) };
        if row.copy.place.is_none() {
            return Ok(());
        }
        row.copy.links.retain(|one| link_id(*one) != link_id(name));
        rows.write_copy(tx, &row);
        let id = Group::copies(row.content).at(name.position ^ name.folder);
        let copy = LocalCopy { place: None, is_imported: false, links: vec![name] };
        rows.write_copy(tx, &CopyRow { id, content: row.content, copy });
        rows.write(tx, link_id(name), Followed::Link(Link { copy: id, ..link }));
        Ok(())
    }

    async fn keep(self, tx: &mut Transaction, id: ImportId) -> Result<()> {
        let rows = self.check(tx).await?;
        if let Some(link) = rows.link(tx, id).await?.filter(|link| link.presence != Presence::Listed) {
            rows.write(tx, id, Followed::Link(Link { presence: Presence::Kept, ..link }));
        }
        Ok(())
    }

    async fn unlink(self, tx: &mut Transaction, id: ImportId) -> Result<()> {
        let rows = self.check(tx).await?;
        if let Some((_, mut row)) = linked(tx, rows, id).await? {
            row.copy.links.retain(|name| link_id(*name) != id);
            match row.copy.links.is_empty() {
                true => rows.clear(tx, row.id),
                false => rows.write_copy(tx, &row),
            }
        }
        rows.clear(tx, id);
        Ok(())
    }
}

async fn linked(tx: &mut Transaction, rows: Rows, id: ImportId) -> Result<Option<(Link, CopyRow)>> {
    let Some(link) = rows.link(tx, id).await? else { return Ok(None) };
    Ok(rows.copy(tx, link.copy).await?.map(|row| (link, row)))
}

#[boxed]
impl MailStore {
    /// Returns the number of the first pass that has called this with the id.
    pub async fn first_return_pass(&self, pass: ReturnPass, id: ImportId) -> Result<u64> {
        self.inner.db.run_idempotent(async |tx: &mut Transaction| pass.first(tx, id).await).await
    }

    /// Returns whether the links of a message are known for certain. They are not among too many identical messages.
    /// Fails if a later pass has begun, which could append the message too.
    pub async fn may_return(&self, pass: ReturnPass, place: Place) -> Result<bool> {
        let mut tx = self.inner.db.begin();
        let rows = pass.check(&mut tx).await?;
        let Some(known) = rows.read(&mut tx, body_id(place.body)).await? else { return Ok(true) };
        Ok(rows.copies(&mut tx, known.content).await?.len() < IMPORT_IDENTICAL_COPIES)
    }

    /// Links a message to its new place at the source, and removes its links to messages that are gone.
    pub async fn link_returned(&self, pass: ReturnPass, message: &ReturnedMessage) -> Result<()> {
        self.inner.db.run_idempotent(async |tx: &mut Transaction| pass.link(tx, message).await).await
    }

    /// Takes its copy from a link. The copy then counts as a message that the source lacks.
    pub async fn detach_link(&self, pass: ReturnPass, name: LinkName) -> Result<()> {
        self.inner.db.run_idempotent(async |tx: &mut Transaction| pass.detach(tx, name).await).await
    }

    /// Keeps later imports from deleting the copy of a message that the source has lost.
    pub async fn keep_copy(&self, pass: ReturnPass, folder: u64, position: u64) -> Result<()> {
        let id = Group::links(folder).at(position);
        self.inner.db.run_idempotent(async |tx: &mut Transaction| pass.keep(tx, id).await).await
    }

    /// Removes the link of a message that neither side has.
    pub async fn remove_link(&self, pass: ReturnPass, folder: u64, position: u64) -> Result<()> {
        let id = Group::links(folder).at(position);
        self.inner.db.run_idempotent(async |tx: &mut Transaction| pass.unlink(tx, id).await).await
    }

    /// Returns whether another account has a message with this body. With very many such messages, it may be wrong in
    /// saying so.
    pub async fn is_in_other_account(&self, account: AccountId, body: BodyId) -> Result<bool> {
        let mut tx = self.inner.db.begin();
        let owners = BodyStore::owners(&mut tx, body, Owner::MESSAGE, None, IMPORT_IDENTICAL_COPIES).await?;
        let is_own =
            |owner: &Owner| matches!(owner, Owner::Message { mailbox, .. } if mailbox.account == account);
        Ok(owners.len() == IMPORT_IDENTICAL_COPIES || !owners.iter().all(is_own))
    }

    /// Looks for the copy with this id in all mailboxes.
    pub async fn copy_fate(&self, pass: ReturnPass, copy: ImportId) -> Result<CopyFate> {
        let rows = Rows(pass.account);
        let mut tx = self.inner.db.begin();
        let Some(mut row) = rows.copy(&mut tx, copy).await? else { return Ok(CopyFate::Missing(None)) };
        if row.copy.place.is_none() && !row.copy.is_imported {
            let twins = rows.copies(&mut tx, row.content).await?;
            let is_heir = |twin: &CopyRow| twin.copy.place.is_some() && twin.original(pass.source).is_some();
            return Ok(CopyFate::Detached(twins.iter().any(is_heir)));
        }
        Ok(match Copies::new(self, pass.account).find(&mut tx, &mut row).await? {
            Some(_) => CopyFate::Present,
            None => CopyFate::Missing(row.copy.place),
        })
    }
}
