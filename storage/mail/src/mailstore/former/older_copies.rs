//! Reads the copies that an account has of one message in one region.

use sterna_storage_kv::Database;
use sterna_storage_types::{AccountId, BodyId, Flags, MailboxId, MailboxKey, Result, Uid};

use super::origin::{MERGED_BODY_OWNERS, OwnedCopy};
use crate::mailstore::MailStore;
use crate::mailstore::commands::merged_copies::ShownCopy;
use crate::mailstore::records::flag_ranges::{FLAG_RANGES, FlagRanges, KEYWORD_TABLES};
use crate::mailstore::records::mailbox::MAILBOX_COUNTERS;
use crate::mailstore::records::message::MESSAGES;
use crate::mailstore::views::load::read_keywords;

/// A copy that is expunged, or in a deleted mailbox.
pub(super) struct GoneCopy {
    pub(super) copy: OwnedCopy,
    /// Its last MODSEQ.
    pub(super) modseq: u64,
    /// Its last flags.
    pub(super) flags: Flags,
}

impl GoneCopy {
    pub(super) fn place(&self) -> (MailboxId, Uid) {
        (self.copy.mailbox.mailbox, self.copy.uid)
    }
}

/// All copies with one body.
#[derive(Default)]
pub(super) struct Copies {
    pub(super) shown: Vec<ShownCopy>,
    pub(super) gone: Vec<GoneCopy>,
    /// Whether there may be more.
    pub(super) is_truncated: bool,
}

impl Copies {
    /// Reads the copies in `database`, which is that of `mail` or of the former region.
    pub(super) async fn read(
        mail: &MailStore,
        database: &Database,
        account: AccountId,
        body: BodyId,
    ) -> Result<Self> {
        let mut tx = database.begin();
        let all = mail.copies_of(&mut tx, account, body).await?;
        let mut copies = Self { is_truncated: all.len() >= MERGED_BODY_OWNERS, ..Self::default() };
        for copy in all {
            let OwnedCopy { mailbox, uid, .. } = copy;
            if let Some(expunged) = &copy.expunged {
                let modseq = expunged.message.modseq;
                let flags = read_keywords(&mut tx, mailbox).await?.decode_flags(&expunged.message.flags);
                copies.gone.push(GoneCopy { copy, modseq, flags });
                continue;
            }
            tx.read_ahead(|| {
                [FLAG_RANGES.key(mailbox), KEYWORD_TABLES.key(mailbox), MAILBOX_COUNTERS.key(mailbox)]
            });
            let Some(value) = tx.get_snapshot(&MESSAGES.key(mailbox, uid.get())).await? else { continue };
            let message = FlagRanges::read(&mut tx, mailbox, true).await?.message(uid, &value)?;
            let flags = read_keywords(&mut tx, mailbox).await?.decode_flags(&message.flags);
            match MAILBOX_COUNTERS.at(mailbox).get_snapshot(&mut tx).await? {
                None => copies.gone.push(GoneCopy { copy, modseq: message.modseq, flags }),
                // A bulk insert has not published it.
                Some(record) if uid.get() >= record.counters.uid_next => {}
                Some(_) => copies.shown.push(ShownCopy { mailbox: mailbox.mailbox, uid, message, flags }),
            }
        }
        Ok(copies)
    }

    /// Marks these copies as truncated if `database` has one of `other` that they lack. They are found by the references
    /// to their body, and a damaged reference must not count as a deletion.
    pub(super) async fn look_for_unlisted(
        &mut self,
        database: &Database,
        account: AccountId,
        other: &Self,
    ) -> Result<()> {
        for copy in &other.shown {
            if !self.shows(copy.place()) && self.gone.iter().all(|gone| gone.place() != copy.place()) {
                let key = MESSAGES.key(MailboxKey { account, mailbox: copy.mailbox }, copy.uid.get());
                let stored = database.begin().get_snapshot(&key).await?;
                self.is_truncated |= stored.is_some();
            }
        }
        Ok(())
    }

    pub(super) fn shows(&self, place: (MailboxId, Uid)) -> bool {
        self.shown.iter().any(|copy| copy.place() == place)
    }

    /// Returns whether a copy is recalled or in quarantine.
    pub(super) fn is_withheld(&self) -> bool {
        self.gone.iter().any(|gone| gone.copy.expunged.as_ref().is_some_and(|it| it.withheld.is_some()))
    }

    /// Returns a hash of the mailboxes and flags of the shown copies. It does not depend on UIDs.
    pub(super) fn digest(&self) -> u64 {
        digest(self.shown.iter().map(|copy| (copy.mailbox, &copy.flags)).collect())
    }
}

/// Returns what [`Copies::digest`] is for shown copies with these mailboxes and flags.
pub(super) fn digest(mut copies: Vec<(MailboxId, &Flags)>) -> u64 {
    copies.sort_unstable();
    let mut hasher = blake3::Hasher::new();
    for (mailbox, flags) in copies {
        hasher.update(&mailbox.0.to_be_bytes()).update(&[flags.system.bits()]);
        for keyword in &flags.keywords {
            // Each mailbox has its own spelling of a keyword.
            hasher.update(keyword.as_str().to_ascii_lowercase().as_bytes()).update(b" ");
        }
        hasher.update(b"\n");
    }
    u64::from_be_bytes(*hasher.finalize().as_bytes().first_chunk().expect("a hash has 32 octets"))
}
