//! Gives messages the mailboxes and flags that a merge has decided on. Each message changes wholly or not at all, together
//! with the mark that keeps a later merge from repeating the change.

use std::collections::{BTreeMap, BTreeSet};

use sterna_storage_kv::Transaction;
use sterna_storage_types::{
    AccountId, Error, Flags, ImportId, MailboxId, MailboxKey, Result, Timestamp, Uid,
};

use super::copy_move::SharedCopy;
use crate::mailstore::MailStore;
use crate::mailstore::message::KEYWORDS_PER_MESSAGE;
use crate::mailstore::records::flag_ranges::FlagRanges;
use crate::mailstore::records::import::{IMPORTS, ImportRecord};
use crate::mailstore::records::mailbox::read_account;
use crate::mailstore::records::message::{MESSAGES, SUMMARIES, StoredMessage, encode_summary};
use crate::mailstore::snapshots::commit_delta::CommitDeltas;
use crate::mailstore::write::expunged::{ExpungeInfo, schedule_purge};
use crate::mailstore::write::mailbox_edit::MailboxEdit;
use crate::mailstore::write::own_seen_transfer;

/// A copy that a mailbox shows.
#[derive(Debug, Clone)]
pub(in crate::mailstore) struct ShownCopy {
    pub(in crate::mailstore) mailbox: MailboxId,
    pub(in crate::mailstore) uid: Uid,
    pub(in crate::mailstore) message: StoredMessage,
    pub(in crate::mailstore) flags: Flags,
}

impl ShownCopy {
    pub(in crate::mailstore) fn place(&self) -> (MailboxId, Uid) {
        (self.mailbox, self.uid)
    }
}

/// What becomes of the copies of one message.
#[derive(Debug, Default)]
pub(in crate::mailstore) struct CopyChanges {
    /// All present copies, each with its new flags, or with `None` if it is expunged.
    pub(in crate::mailstore) present: Vec<(ShownCopy, Option<Flags>)>,
    /// Further copies. They need a present one.
    pub(in crate::mailstore) new: Vec<(MailboxId, Flags)>,
}

impl CopyChanges {
    /// Returns the copy from which new ones are made.
    fn source(&self) -> Option<&ShownCopy> {
        let removed = self.present.iter().find(|(_, flags)| flags.is_none());
        removed.or(self.present.first()).map(|(copy, _)| copy)
    }
}

/// The changes of a message with their mark.
#[derive(Debug)]
pub(in crate::mailstore) struct MarkedChanges {
    pub(in crate::mailstore) changes: CopyChanges,
    /// The id of the mark in [`IMPORTS`].
    pub(in crate::mailstore) id: ImportId,
    /// The content of the mark before and after the changes.
    pub(in crate::mailstore) before: Option<ImportId>,
    pub(in crate::mailstore) after: ImportId,
}

type Edits = BTreeMap<MailboxId, MailboxEdit>;

fn edit_of(edits: &mut Edits, mailbox: MailboxId) -> &mut MailboxEdit {
    edits.get_mut(&mailbox).expect("all mailboxes of the transaction were read")
}

impl MailStore {
    /// Applies all changes in one transaction, without a quota. The account may be closed. Fails with `Changed` if a
    /// present copy or a mark is not as given, and with `TooLarge` at a limit.
    pub(in crate::mailstore) async fn change_merged_copies(
        &self,
        account: AccountId,
        batch: &[MarkedChanges],
    ) -> Result<()> {
        let mut mailboxes = BTreeSet::new();
        for MarkedChanges { changes, .. } in batch {
            mailboxes.extend(changes.present.iter().map(|(copy, _)| copy.mailbox));
            mailboxes.extend(changes.new.iter().map(|(mailbox, _)| *mailbox));
        }
        let (scope, _turns) = self.lock_all(account, mailboxes).await;
        let change = async |tx: &mut Transaction| self.change_merged_in(tx, account, &scope, batch).await;
        self.commit_exactly_once(&scope, change).await
    }

    async fn change_merged_in(
        &self,
        tx: &mut Transaction,
        account: AccountId,
        scope: &[MailboxKey],
        batch: &[MarkedChanges],
    ) -> Result<((), CommitDeltas)> {
        let owner = read_account(tx, account).await?;
        let mut edits = Edits::new();
        for mailbox in scope {
            edits.insert(mailbox.mailbox, MailboxEdit::begin(tx, *mailbox).await?);
        }
        check_and_mark(tx, account, batch).await?;
        self.add_merged_copies(tx, account, &mut edits, batch).await?;
        let at = tx.now().await?;
        for MarkedChanges { changes, .. } in batch {
            let mut moves = changes.new.len();
            for (copy, wanted) in &changes.present {
                let edit = edit_of(&mut edits, copy.mailbox);
                match wanted {
                    None => {
                        let gone = ExpungeInfo { at, moved: moves > 0 };
                        moves = moves.saturating_sub(1);
                        edit.expunge(tx, &self.inner.bodies, copy.uid, gone.record(copy.message.clone()));
                        schedule_purge(tx, edit.mailbox, at);
                    }
                    Some(flags) if *flags == copy.flags => {}
                    Some(flags) if flags.keywords.len() > KEYWORDS_PER_MESSAGE => {
                        return Err(Error::TooLarge("too many keywords on the message".into()));
                    }
                    Some(flags) => {
                        let stored = edit.encode_flags(tx, flags).await?;
                        let mut message = copy.message.clone();
                        edit.set_flags(copy.uid, &mut message, stored);
                        MESSAGES.at(edit.mailbox, copy.uid.get()).set(tx, &message);
                    }
                }
            }
        }
        let mut deltas = CommitDeltas::default();
        for edit in edits.into_values() {
            deltas.extend(edit.finish_in(tx, &owner));
        }
        Ok(((), deltas))
    }

    async fn add_merged_copies(
        &self,
        tx: &mut Transaction,
        account: AccountId,
        edits: &mut Edits,
        batch: &[MarkedChanges],
    ) -> Result<()> {
        let mut routes = BTreeMap::<(MailboxId, MailboxId), Vec<(&ShownCopy, &Flags)>>::new();
        for MarkedChanges { changes, .. } in batch {
            let Some(source) = changes.source() else { continue };
            for (to, flags) in &changes.new {
                routes.entry((source.mailbox, *to)).or_default().push((source, flags));
            }
        }
        let save_date = Timestamp::now();
        for ((from, to), mut route) in routes {
            route.sort_unstable_by_key(|(source, _)| source.uid);
            let from = MailboxKey { account, mailbox: from };
            let sources: Vec<Uid> = route.iter().map(|(source, _)| source.uid).collect();
            let keys: Vec<_> = sources.iter().map(|uid| SUMMARIES.key(from, uid.get())).collect();
            let values = tx.get_many(&keys, true).await?;
            let summaries: Vec<_> =
                values.into_iter().map(|value| value.unwrap_or_else(|| encode_summary(&[], &[]))).collect();
            let messages: Vec<_> =
                route.iter().map(|(source, _)| (source.uid, source.message.clone())).collect();
            let documents = self.copied_documents(&messages, &summaries)?;
            let edit = edit_of(edits, to);
            self.record_origins(tx, from, edit.mailbox, &documents).await?;
            let mut targets = Vec::with_capacity(sources.len());
            for (at, summary) in summaries.iter().enumerate() {
                let (source, flags) = route[at];
                let copy = SharedCopy { message: &source.message, summary, flags, save_date };
                // The move in the former region may have been a renumbering, or that of an import.
                edit.spares = source.message.is_spared;
                targets.push(self.copy_one(tx, edit, copy).await?);
            }
            own_seen_transfer::transfer(tx, from, &sources, edit, &targets).await?;
        }
        Ok(())
    }
}

async fn check_and_mark(tx: &mut Transaction, account: AccountId, batch: &[MarkedChanges]) -> Result<()> {
    let changed = || Error::Changed("the message".into());
    let mut keys = Vec::new();
    for MarkedChanges { changes, id, .. } in batch {
        keys.push(IMPORTS.key(account, *id));
        for (copy, _) in &changes.present {
            keys.push(MESSAGES.key(MailboxKey { account, mailbox: copy.mailbox }, copy.uid.get()));
        }
    }
    tx.read_ahead(|| keys);
    let mut ranges = BTreeMap::new();
    for MarkedChanges { changes, id, before, after } in batch {
        if IMPORTS.at(account, *id).get(tx).await?.map(|record| record.content) != *before {
            return Err(changed());
        }
        IMPORTS.at(account, *id).set(tx, &ImportRecord::new(*after));
        for (copy, _) in &changes.present {
            let mailbox = MailboxKey { account, mailbox: copy.mailbox };
            let known = match ranges.remove(&mailbox) {
                Some(known) => known,
                None => FlagRanges::read(tx, mailbox, true).await?,
            };
            let value = tx.get_snapshot(&MESSAGES.key(mailbox, copy.uid.get())).await?.ok_or_else(changed)?;
            if known.message(copy.uid, &value)? != copy.message {
                return Err(changed());
            }
            ranges.insert(mailbox, known);
        }
    }
    Ok(())
}
