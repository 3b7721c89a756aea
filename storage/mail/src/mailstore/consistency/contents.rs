//! Compares the messages of one mailbox with their bodies, their summaries and the change log. Holds the records of that
//! mailbox in memory.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, HashSet};

use sterna_storage_bodies::Owner;
use sterna_storage_bodies::consistency::{drop_reference, require_reference, stored_body};
use sterna_storage_kv::consistency::{Fault, Inspection, Loss, Lost, Subject};
use sterna_storage_types::{DomainId, Flags, MailboxKey, Result, Uid};

use super::logged::{self, Logged};
use crate::mailstore::records::deferred_task::PURGE_TASKS;
use crate::mailstore::records::flag_ranges::{FLAG_RANGES, KEYWORD_TABLES};
use crate::mailstore::records::keywords::KEYWORDS_PER_MAILBOX;
use crate::mailstore::records::message::{
    EXPUNGED_MESSAGES, ExpungedMessage, MESSAGES, SUMMARIES, StoredMessage, WithheldMark, decode_summary,
    encode_summary, uid_of,
};
use crate::mailstore::withheld::recalled::RECALLED_BODIES;

/// The messages of a mailbox after their inspection.
pub(super) struct Contents {
    pub(super) mailbox: MailboxKey,
    pub(super) present: BTreeMap<Uid, StoredMessage>,
    expunged: BTreeMap<Uid, ExpungedMessage>,
    /// The UIDs that are reported as lost, each with whether the mailbox may still count it.
    lost: BTreeMap<Uid, bool>,
    /// The highest UID that has left a trace, unless it is in `present`.
    pub(super) last_other_uid: u32,
    /// The highest MODSEQ of the change log and the ranges of flags.
    pub(super) last_modseq: u64,
    /// The domains whose keys the bodies need.
    pub(super) key_domains: BTreeSet<DomainId>,
    /// The number of findings before this mailbox.
    pub(super) earlier_findings: u64,
}

impl Contents {
    /// Inspects the messages. A mailbox that is not live has no complete change log.
    pub(super) async fn inspect(
        mail: &mut Inspection<'_>,
        mailbox: MailboxKey,
        is_live: bool,
    ) -> Result<Self> {
        let ranges = mail.get(FLAG_RANGES.at(mailbox)).await?.unwrap_or_default();
        let mut contents = Self {
            mailbox,
            present: BTreeMap::new(),
            expunged: BTreeMap::new(),
            lost: BTreeMap::new(),
            last_other_uid: 0,
            last_modseq: ranges.last_modseq(),
            key_domains: BTreeSet::new(),
            earlier_findings: mail.findings(),
        };
        let mut messages = MESSAGES.scan_in(MESSAGES.of(mailbox).range());
        while let Some((key, value)) = messages.next(mail).await? {
            let uid = uid_of(&key)?;
            contents.present.extend(ranges.message(uid, &value).map(|message| (uid, message)));
        }
        let mut expunged = EXPUNGED_MESSAGES.rows_in(EXPUNGED_MESSAGES.of(mailbox).range());
        while let Some((key, _, mut kept)) = expunged.next(mail).await? {
            let uid = uid_of(&key)?;
            // The recall of a deleted message changes only this record.
            if !kept.moved
                && mail.has_gap_at(&key)
                && mail.has(&RECALLED_BODIES.key(kept.message.body)).await?
            {
                kept.moved = true;
                kept.withheld = Some(WithheldMark::RecalledAfterDeletion);
                mail.replace(EXPUNGED_MESSAGES.at(mailbox, uid.get()), &kept, Fault::Wrong, None);
            }
            contents.expunged.insert(uid, kept);
        }
        let logged = if is_live { logged::read(mail, mailbox).await? } else { Logged::new() };
        contents.follow_log(mail, &logged).await?;
        contents.inspect_bodies(mail).await?;
        contents.inspect_summaries(mail, &logged).await?;
        contents.inspect_keywords(mail).await?;
        let others = contents.expunged.keys().chain(contents.lost.keys()).map(|uid| uid.get());
        contents.last_other_uid = others.chain(logged.keys().copied()).max().unwrap_or(0);
        // A legal hold moves the tasks to later days, so a check cannot look for them.
        for day in contents.expunged.values().map(|kept| kept.at.day()).collect::<BTreeSet<_>>() {
            mail.set(PURGE_TASKS.at(day, mailbox), &());
        }
        Ok(contents)
    }

    /// Returns the number of lost messages that the mailbox may still count.
    pub(super) fn lost_messages(&self) -> usize {
        self.lost.values().filter(|is_counted| **is_counted).count()
    }

    /// Returns the loss of a message, unless it is reported already.
    fn lose(&mut self, uid: Uid, what: Lost) -> Option<Loss> {
        let is_new = self.lost.insert(uid, what == Lost::Message).is_none();
        what.of(Subject::Message(self.mailbox, uid)).filter(|_| is_new)
    }

    /// Applies the expunges and flags that are newer than the records.
    async fn follow_log(&mut self, mail: &mut Inspection<'_>, logged: &Logged) -> Result<()> {
        let mailbox = self.mailbox;
        let is_gone =
            |uid: &Uid| self.expunged.contains_key(uid) || matches!(logged.get(&uid.get()), Some((_, None)));
        let gone: Vec<Uid> = self.present.keys().copied().filter(is_gone).collect();
        for uid in gone {
            let Some(message) = self.present.remove(&uid) else { continue };
            mail.remove(MESSAGES.key(mailbox, uid.get()), None);
            drop_reference(mail, message.body, Owner::Message { mailbox, uid });
            if let Entry::Vacant(place) = self.expunged.entry(uid) {
                require_reference(mail, message.body, Owner::Expunged { mailbox, uid }).await?;
                let withheld =
                    mail.has(&RECALLED_BODIES.key(message.body)).await?.then_some(WithheldMark::Recalled);
                let kept =
                    ExpungedMessage { at: mail.now().await?, moved: withheld.is_some(), withheld, message };
                mail.set(EXPUNGED_MESSAGES.at(mailbox, uid.get()), &kept);
                place.insert(kept);
            }
        }
        for (uid, (modseq, flags)) in logged {
            self.last_modseq = self.last_modseq.max(*modseq);
            let Some((uid, flags)) = Uid::new(*uid).zip(flags.as_ref()) else { continue };
            let row = MESSAGES.at(mailbox, uid.get());
            match self.present.get_mut(&uid) {
                Some(message) if message.modseq < *modseq => {
                    message.modseq = *modseq;
                    message.flags = flags.clone();
                    mail.replace(row, message, Fault::Wrong, None);
                }
                Some(_) => {}
                None if self.expunged.contains_key(&uid) => mail.note(row.key(), Fault::Missing, None),
                None => mail.note(row.key(), Fault::Missing, self.lose(uid, Lost::Message)),
            }
        }
        Ok(())
    }

    /// Removes the messages whose body has no record.
    async fn inspect_bodies(&mut self, mail: &mut Inspection<'_>) -> Result<()> {
        let mailbox = self.mailbox;
        let present = self.present.iter().map(|(uid, message)| (*uid, message.body, false));
        let expunged = self.expunged.iter().map(|(uid, kept)| (*uid, kept.message.body, true));
        for (uid, body, is_expunged) in present.chain(expunged).collect::<Vec<_>>() {
            if let Some(stored) = stored_body(mail, body).await? {
                self.key_domains.insert(stored.domain);
            } else if is_expunged {
                self.expunged.remove(&uid);
                mail.remove(EXPUNGED_MESSAGES.key(mailbox, uid.get()), self.lose(uid, Lost::DeletedMessage));
                drop_reference(mail, body, Owner::Expunged { mailbox, uid });
            } else {
                self.present.remove(&uid);
                mail.remove(MESSAGES.key(mailbox, uid.get()), self.lose(uid, Lost::Message));
                drop_reference(mail, body, Owner::Message { mailbox, uid });
            }
        }
        Ok(())
    }

    /// Gives a message without a summary an empty one, which readers compute from the body. Its local header is lost.
    async fn inspect_summaries(&mut self, mail: &mut Inspection<'_>, logged: &Logged) -> Result<()> {
        let mailbox = self.mailbox;
        let mut summarized = HashSet::new();
        let mut summaries = SUMMARIES.scan_in(SUMMARIES.of(mailbox).range());
        while let Some((key, value)) = summaries.next(mail).await? {
            let uid = uid_of(&key)?;
            let Some(message) = self.present.get(&uid).or(self.expunged.get(&uid).map(|kept| &kept.message))
            else {
                let was_expunged = matches!(logged.get(&uid.get()), Some((_, None)));
                mail.remove(
                    key,
                    self.lose(uid, if was_expunged { Lost::DeletedMessage } else { Lost::Message }),
                );
                continue;
            };
            if decode_summary(&value).is_ok_and(|(prefix, _)| prefix.len() == message.prefix_octets as usize)
            {
                summarized.insert(uid);
            }
        }
        let shorten = |mail: &mut Inspection<'_>, uid: Uid, message: &mut StoredMessage| {
            let lost_octets = std::mem::take(&mut message.prefix_octets);
            message.size_octets = message.size_octets.saturating_sub(lost_octets.into());
            let loss = Lost::LocalHeader.of(Subject::Message(mailbox, uid)).filter(|_| lost_octets > 0);
            mail.replace(SUMMARIES.at(mailbox, uid.get()), &encode_summary(&[], &[]), Fault::Missing, loss);
        };
        for (uid, message) in self.present.iter_mut().filter(|(uid, _)| !summarized.contains(*uid)) {
            shorten(mail, *uid, message);
            mail.set(MESSAGES.at(mailbox, uid.get()), message);
        }
        for (uid, kept) in self.expunged.iter_mut().filter(|(uid, _)| !summarized.contains(*uid)) {
            shorten(mail, *uid, &mut kept.message);
            mail.set(EXPUNGED_MESSAGES.at(mailbox, uid.get()), kept);
        }
        Ok(())
    }

    /// Names each keyword that messages have and the table lacks. The next new keyword would otherwise get its number.
    async fn inspect_keywords(&self, mail: &mut Inspection<'_>) -> Result<()> {
        let messages = self.present.values().chain(self.expunged.values().map(|kept| &kept.message));
        let last = messages.flat_map(|message| &message.flags.keywords).copied().max();
        let needed = last.map_or(0, |last| usize::from(last) + 1).min(KEYWORDS_PER_MAILBOX);
        let mut table = mail.get(KEYWORD_TABLES.at(self.mailbox)).await?.unwrap_or_default();
        let known = table.keywords().len();
        for number in known..known + KEYWORDS_PER_MAILBOX {
            let keywords = format!("Recovered{number}").parse().into_iter().collect();
            if table.keywords().len() >= needed
                || table.encode_flags(&Flags { keywords, ..Flags::default() }).is_err()
            {
                break;
            }
        }
        if table.keywords().len() > known {
            let loss = Lost::Flags.of(Subject::Mailbox(self.mailbox));
            mail.replace(KEYWORD_TABLES.at(self.mailbox), &table, Fault::Wrong, loss);
        }
        Ok(())
    }
}
