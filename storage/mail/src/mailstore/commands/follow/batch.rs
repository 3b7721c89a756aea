//! What the differences in one transaction share, and the changes of links that exist.

use std::sync::Arc;

use sterna_storage_kv::Transaction;
use sterna_storage_types::{Flags, ImportId, MailboxId, MailboxKey, Result, SystemFlag};

use super::copies::{Copies, UNCHANGED, counters, merged};
use crate::mailstore::Mailbox;
use crate::mailstore::commands::mailboxes::create_in;
use crate::mailstore::import_step::{Applied, Follow, FollowedFolder, Link, LinkName, LinkRole, Presence};
use crate::mailstore::quota::QuotaHeadroom;
use crate::mailstore::records::followed::{CopyRow, Dates, Group, Rows, link_id};
use crate::mailstore::records::import::Followed;
use crate::mailstore::records::mailbox::find_id;
use crate::mailstore::sharing::inheritance::withhold_inherited;

/// The differences of one folder that one transaction applies.
pub(super) struct Batch {
    pub(super) rows: Rows,
    pub(super) copies: Copies,
    pub(super) headroom: QuotaHeadroom,
    pub(super) source: u64,
    pub(super) pass: u64,
    pub(super) follow: Follow,
    /// Its `mailbox` is the one that exists now.
    pub(super) folder: FollowedFolder,
    pub(super) mailboxes: Arc<Vec<Mailbox>>,
    /// Counts the records of copies that were read.
    pub(super) candidates: usize,
    /// The dates among which an unknown message may be a deleted one.
    pub(super) erased: Dates,
    /// Whether the account may have imported messages of which it has no record left.
    pub(super) has_unrecorded: bool,
}

/// Returns the mailbox of a folder. If the user has deleted it, that is the one with its name.
pub(super) async fn mailbox_of(
    tx: &mut Transaction,
    Rows(account): Rows,
    folder: &FollowedFolder,
) -> Result<Option<MailboxId>> {
    if let Some(mailbox) = folder.mailbox
        && counters(tx, MailboxKey { account, mailbox }).await?.is_some()
    {
        return Ok(Some(mailbox));
    }
    find_id(tx, account, &folder.mailbox_name).await
}

/// Returns the mailbox of a folder, and creates it if there is none.
pub(super) async fn created_mailbox_of(
    tx: &mut Transaction,
    rows: Rows,
    folder: &FollowedFolder,
) -> Result<MailboxId> {
    if let Some(mailbox) = mailbox_of(tx, rows, folder).await? {
        return Ok(mailbox);
    }
    let name = folder.mailbox_name.composed();
    let mut topmost = name.clone();
    while let Some(parent) = topmost.parent()
        && find_id(tx, rows.0, &parent).await?.is_none()
    {
        topmost = parent;
    }
    let mailbox = create_in(tx, rows.0, &name, None).await?.id;
    // At the source, the shares of a folder need not cover those below it.
    withhold_inherited(tx, rows.0, &topmost).await?;
    Ok(mailbox)
}

impl Batch {
    pub(super) fn link_id(&self, position: u64) -> ImportId {
        Group::links(self.folder.id).at(position)
    }

    /// Returns the folder's mailbox, and creates it if there is none.
    pub(super) async fn destination(&mut self, tx: &mut Transaction) -> Result<MailboxId> {
        let mailbox = match self.folder.mailbox {
            Some(mailbox) => mailbox,
            None => created_mailbox_of(tx, self.rows, &self.folder).await?,
        };
        self.folder.mailbox = Some(mailbox);
        Ok(mailbox)
    }

    pub(super) fn name(&self, position: u64) -> LinkName {
        let FollowedFolder { id: folder, mailbox, is_virtual, .. } = self.folder;
        LinkName {
            source: self.source,
            folder,
            position,
            mailbox,
            pass: self.pass,
            is_virtual,
            is_listed: true,
            is_leaving: false,
        }
    }

    /// Reads a link of the folder with its copy.
    pub(super) async fn linked(
        &self,
        tx: &mut Transaction,
        position: u64,
    ) -> Result<Option<(Link, CopyRow)>> {
        let Some(link) = self.rows.link(tx, self.link_id(position)).await? else { return Ok(None) };
        Ok(self.rows.copy(tx, link.copy).await?.map(|row| (link, row)))
    }

    /// Removes a link of the folder. The caller writes `row`.
    pub(super) fn unlink(&self, tx: &mut Transaction, row: &mut CopyRow, position: u64) {
        let id = self.link_id(position);
        row.copy.links.retain(|name| link_id(*name) != id);
        self.rows.clear(tx, id);
    }

    /// Writes a link and its copy, which both state whether the message is listed.
    pub(super) fn write(&self, tx: &mut Transaction, position: u64, link: Link, mut row: CopyRow) {
        for name in &mut row.copy.links {
            if name.folder == self.folder.id && name.position == position {
                name.is_listed = link.presence == Presence::Listed;
                name.is_leaving = (name.is_leaving || link.role == LinkRole::Covered)
                    && link.flags.contains(SystemFlag::Deleted);
            }
        }
        self.rows.write(tx, self.link_id(position), Followed::Link(link));
        self.rows.write_copy(tx, &row);
    }

    /// Applies the changes of a message's flags since the last pass.
    pub(super) async fn listed(
        &mut self,
        tx: &mut Transaction,
        position: u64,
        flags: &Flags,
    ) -> Result<Applied> {
        let Some((mut link, mut row)) = self.linked(tx, position).await? else { return Ok(Applied::Noted) };
        let mut applied = if link.role == LinkRole::Covered { Applied::Noted } else { UNCHANGED };
        let follows = self.follow != Follow::AddOnly && link.flags != *flags;
        if !follows && link.presence == Presence::Listed {
            return Ok(applied);
        }
        // Many kinds of exported files have no flags.
        let lacks_flags =
            self.folder.is_file && link.origin != self.folder.origin && *flags == Flags::default();
        if follows && !lacks_flags {
            if link.role != LinkRole::Covered
                && let Some(found) = self.copies.find(tx, &mut row).await?
            {
                let wanted = merged(&found.flags, &link.flags, flags);
                let mailbox = found.place.mailbox;
                applied = self.copies.update(tx, found, &wanted, mailbox).await?.1;
            }
            if !matches!(applied, Applied::Refused(_)) {
                if !link.flags.contains(SystemFlag::Deleted) {
                    let id = self.link_id(position);
                    for name in row.copy.links.iter_mut().filter(|name| link_id(**name) == id) {
                        name.is_leaving = flags.contains(SystemFlag::Deleted);
                    }
                }
                link.flags = flags.clone();
            }
        }
        link.presence = Presence::Listed;
        self.write(tx, position, link, row);
        Ok(applied)
    }

    /// Notes that a message is no longer listed.
    pub(super) async fn gone(&mut self, tx: &mut Transaction, position: u64) -> Result<Applied> {
        self.copies.reads += 1;
        if let Some((mut link, row)) = self.linked(tx, position).await?
            && link.presence == Presence::Listed
        {
            link.presence = Presence::Gone(self.pass);
            self.write(tx, position, link, row);
        }
        Ok(Applied::Noted)
    }
}
