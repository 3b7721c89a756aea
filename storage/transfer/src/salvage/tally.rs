//! Collects the losses by id, until the repair has made their names readable. It has one entry for each kind of loss
//! and each folder, account or queued message.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use sterna_storage_kv::table::{OwnerKind, Schema};
use sterna_storage_types::{AccountId, DomainId, MailboxKey, QueueId};

use super::tables::{KnownTables, WHOLE_SERVER};
use super::uid_ranges::UidRanges;
use crate::consistency::{Finding, Lost, Subject};

/// The kinds of losses, in the order of the list. `docs/operate/damage.md#salvage` explains them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum LossKind {
    /// Commits of the log are lost.
    Commits,
    /// A file is lost that would show further losses.
    Unverified,
    /// A file beside the store cannot be read.
    File,
    /// The record of a domain was lost.
    DomainRebuilt,
    /// The record of an account was lost.
    AccountRebuilt,
    /// An account's suspension or change of password may be lost.
    AccountLocked,
    /// The same, for an account that was found suspended.
    PasswordRemoved,
    /// Records that grant something were doubtful.
    AccessRemoved,
    /// The record of a folder was lost.
    FolderRebuilt,
    /// Messages may be missing.
    MessagesLost,
    /// A queued message is lost.
    QueueLost,
    /// A queued message has lost its state, and is on hold.
    QueueHeld,
    /// Messages lack the lines that their delivery had added.
    HeadersLost,
    /// Messages may have old flags, or have been deleted.
    MessagesDoubtful,
    /// Records of a table may be missing or outdated.
    Records,
}

/// Whose loss it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Whose {
    Anyone,
    Domain(DomainId),
    Account(AccountId),
    Mailbox(MailboxKey),
    Queue(QueueId),
}

impl Whose {
    /// Returns the account or domain with this id, whichever owns the table.
    pub(super) fn owner(table: &Schema, id: Option<u64>) -> Self {
        match (table.owner, id) {
            (OwnerKind::Account, Some(id)) => Self::Account(AccountId(id)),
            (OwnerKind::Domain, Some(id)) => Self::domain(DomainId(id)),
            _ => Self::Anyone,
        }
    }

    fn domain(id: DomainId) -> Self {
        if id.0 == WHOLE_SERVER { Self::Anyone } else { Self::Domain(id) }
    }
}

#[derive(Default)]
pub(super) struct Tally {
    /// The text is the name of a table, if the kind has one.
    pub(super) entries: BTreeMap<(LossKind, Whose, Option<&'static str>), UidRanges>,
    /// The mailboxes that had counted more messages than have left a trace.
    pub(super) miscounted: BTreeSet<MailboxKey>,
}

impl Tally {
    pub(super) fn add(
        &mut self,
        kind: LossKind,
        whose: Whose,
        table: Option<&'static str>,
    ) -> &mut UidRanges {
        self.entries.entry((kind, whose, table)).or_default()
    }

    pub(super) fn add_uids(&mut self, kind: LossKind, mailbox: MailboxKey, (first, last): (u32, u32)) {
        self.add(kind, Whose::Mailbox(mailbox), None).add(first, last);
    }

    /// Adds the loss that the repair has found, if any.
    pub(super) fn add_finding(&mut self, finding: &Finding, tables: &KnownTables) {
        let Some(loss) = finding.loss else { return };
        let (whose, uids) = match loss.of {
            Subject::Installation => (Whose::Anyone, None),
            Subject::Domain(domain) => (Whose::domain(domain), None),
            Subject::Account(account) => (Whose::Account(account), None),
            Subject::Mailbox(mailbox) => (Whose::Mailbox(mailbox), Some((1, u32::MAX))),
            Subject::Message(mailbox, uid) => (Whose::Mailbox(mailbox), Some((uid.get(), uid.get()))),
            Subject::QueueEntry(id) => (Whose::Queue(id), None),
        };
        let owner = if let Whose::Mailbox(mailbox) = whose { Whose::Account(mailbox.account) } else { whose };
        match (loss.what, whose, uids) {
            (Lost::Message, Whose::Mailbox(mailbox), Some(uids)) => {
                self.add_uids(LossKind::MessagesLost, mailbox, uids);
            }
            (Lost::Flags, Whose::Mailbox(mailbox), Some(uids)) => {
                self.add_uids(LossKind::MessagesDoubtful, mailbox, uids);
            }
            (Lost::LocalHeader, Whose::Mailbox(mailbox), Some(uids)) => {
                self.add_uids(LossKind::HeadersLost, mailbox, uids);
            }
            (Lost::UnknownMessages, Whose::Mailbox(mailbox), _) => self.miscounted.extend([mailbox]),
            (what, ..) => {
                match what {
                    Lost::MailboxName => self.add(LossKind::FolderRebuilt, whose, None),
                    Lost::QueueEntry => self.add(LossKind::QueueLost, whose, None),
                    Lost::QueueState => self.add(LossKind::QueueHeld, whose, None),
                    Lost::Account => self.add(LossKind::AccountRebuilt, whose, None),
                    Lost::Domain => self.add(LossKind::DomainRebuilt, whose, None),
                    Lost::UnknownMessages => self.add(LossKind::Records, owner, Some(tables.messages.name)),
                    Lost::DeletedMessage => self.add(LossKind::Records, owner, Some(tables.expunged.name)),
                    _ => self.add(LossKind::Records, owner, Some(finding.table)),
                };
            }
        }
    }
}
