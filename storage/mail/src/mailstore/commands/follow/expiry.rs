//! Erases the hashes that imports have recorded of messages that the account no longer has (invariant I16).

use sterna_storage_kv::{Page, PageOptions, Transaction};
use sterna_storage_types::{
    AccountId, BodyId, Error, ImportId, MailboxId, MailboxKey, Result, Timestamp, boxed,
};

use crate::mailstore::import_step::{Link, LinkRole, Place, Presence, is_blank_copy};
use crate::mailstore::records::followed::{
    CopyRow, Group, Rows, covered_id, erased_id, former_copy_id, former_erased_id, is_uid, link_id,
};
use crate::mailstore::records::import::{Followed, IMPORTS, ImportRecord, LocalCopy};
use crate::mailstore::records::message::MESSAGES;
use crate::mailstore::{MailStore, Mailbox};

/// The rows of one transaction. Each needs up to three reads in a row.
const REVIEW_PAGE: PageOptions = PageOptions::pairs(100);

async fn has_uid(tx: &mut Transaction, account: AccountId, mailbox: MailboxId, uid: u32) -> Result<bool> {
    Ok(tx.get_snapshot(&MESSAGES.key(MailboxKey { account, mailbox }, uid)).await?.is_some())
}

/// Deletes the links of a copy, except those by UID: a position of another kind is a hash. The rest get a copy with a
/// random hash, so that a repeated import from a server still leaves the message out; see [`Link::is_erased`].
/// For files, the dates that their imports have covered take that part.
async fn detach(tx: &mut Transaction, rows: Rows, id: ImportId, copy: LocalCopy) -> Result<()> {
    let content = ImportId(rand::random());
    let blank = Group::copies(content).at(0);
    let mut links = Vec::new();
    for name in copy.links {
        let Some(link) = rows.link(tx, link_id(name)).await?.filter(|link| link.copy == id) else { continue };
        if is_uid(name.position) {
            rows.write(tx, link_id(name), Followed::Link(Link { copy: blank, ..link }));
            links.push(name);
        } else {
            rows.clear(tx, link_id(name));
            let covered = rows.counter(tx, covered_id(name.folder, link.origin)).await?;
            if covered != 0 && link.role != LinkRole::Backup && link.presence == Presence::Listed {
                rows.write(tx, erased_id(name.folder, link.origin), Followed::Counter(covered));
            }
        }
    }
    if !links.is_empty() {
        let copy = LocalCopy { place: None, is_imported: copy.is_imported, links };
        rows.write_copy(tx, &CopyRow { id: blank, content, copy });
    }
    Ok(())
}

/// Returns whether an import without links has recorded a copy in this row. Its message may have been moved.
fn is_former_copy(id: ImportId, record: &ImportRecord, mailboxes: &[Mailbox]) -> bool {
    let is_in = |mailbox: &Mailbox| former_copy_id(&mailbox.name, record.content, 0) == id;
    record.followed.is_none() && (record.stored.is_some() || mailboxes.iter().any(is_in))
}

#[boxed]
impl MailStore {
    /// Notes which records of imports have lost their message at `now`, and erases those that had lost it before
    /// `before`. Both are times of the store clock.
    pub async fn expire_imports(&self, account: AccountId, now: Timestamp, before: Timestamp) -> Result<()> {
        let mut range = IMPORTS.of(account).range();
        let mailboxes = match self.mailboxes(account).await {
            Err(Error::NotFound(_)) => Vec::new(),
            listed => listed?,
        };
        while !range.is_empty() {
            let review = async |tx: &mut Transaction| {
                let Page { pairs, rest } = tx.page(&range, REVIEW_PAGE.conflicting()).await?;
                for ((_, id), record) in IMPORTS.entries(&pairs)? {
                    let is_needed = self.is_import_needed(tx, account, id, &record).await?;
                    let missing_since = (!is_needed).then_some(record.missing_since.unwrap_or(now));
                    if missing_since.is_some_and(|since| since < before) {
                        Rows(account).clear(tx, id);
                        if is_former_copy(id, &record, &mailboxes) {
                            Rows(account).write(tx, former_erased_id(), Followed::Counter(1));
                        }
                        if let Some(Followed::Copy(copy)) = record.followed {
                            detach(tx, Rows(account), id, copy).await?;
                        }
                    } else if missing_since != record.missing_since {
                        IMPORTS.at(account, id).set(tx, &ImportRecord { missing_since, ..record });
                    }
                }
                Ok(rest)
            };
            range = self.inner.db.run_idempotent(review).await?;
        }
        Ok(())
    }

    /// Returns whether a message of the account has this body.
    pub async fn has_body(&self, account: AccountId, body: BodyId) -> Result<bool> {
        Ok(!self.inner.bodies.messages_with(&mut self.inner.db.begin(), body, account, 1).await?.is_empty())
    }

    /// Returns whether the account has the message of a row, or the row has no hash of a message.
    async fn is_import_needed(
        &self,
        tx: &mut Transaction,
        account: AccountId,
        id: ImportId,
        record: &ImportRecord,
    ) -> Result<bool> {
        match &record.followed {
            // A link goes with its copy.
            Some(Followed::Counter(_) | Followed::Folder(_) | Followed::Link(_)) => return Ok(true),
            // `detach` has left it.
            Some(Followed::Copy(_)) if is_blank_copy(id) => return Ok(true),
            Some(Followed::Copy(copy)) => return self.has_copy_from(tx, account, copy.place).await,
            Some(Followed::Unhashed(place)) => return self.has_copy_from(tx, account, Some(*place)).await,
            Some(Followed::Taken) | None => {}
        }
        let stored = match record.copy {
            Some(copy) => Rows(account).read(tx, copy).await?.and_then(|found| found.stored),
            None => record.stored.clone(),
        };
        let is_mark = record.content == id && record.copy.is_none() && stored.is_none();
        if is_mark {
            return Ok(true);
        }
        if let Some(stored) = stored
            && has_uid(tx, account, stored.mailbox, stored.uid).await?
        {
            return Ok(true);
        }
        for row in Rows(account).copies(tx, record.content).await? {
            if self.has_copy_from(tx, account, row.copy.place).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns whether the message that was at a place is still there, or elsewhere in the account.
    async fn has_copy_from(
        &self,
        tx: &mut Transaction,
        account: AccountId,
        place: Option<Place>,
    ) -> Result<bool> {
        let Some(place) = place else { return Ok(false) };
        Ok(has_uid(tx, account, place.mailbox, place.uid.get()).await?
            || !self.inner.bodies.messages_with(tx, place.body, account, 1).await?.is_empty())
    }
}
