//! The simplest possible model of an IMAP account, and the changes that the model test makes to it.

use std::collections::{BTreeMap, BTreeSet};

/// Names of the mailboxes. The rest of the test identifies a mailbox by its index in this list.
pub(super) const MAILBOXES: [&str; 2] = ["INBOX", "Archive"];
pub(super) const DELETED: &str = "\\Deleted";

pub(super) type Flags = BTreeSet<String>;
/// Messages by UID.
pub(super) type Messages = BTreeMap<u32, Message>;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Message {
    /// Size of the message. Each appended message has a different size, so the size identifies the message.
    pub(super) octets: usize,
    pub(super) flags: Flags,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct NaiveMailbox {
    pub(super) last_uid: u32,
    pub(super) messages: Messages,
}

impl NaiveMailbox {
    fn add(&mut self, message: Message) {
        self.last_uid += 1;
        self.messages.insert(self.last_uid, message);
    }
}

pub(super) type NaiveAccount = [NaiveMailbox; 2];

/// A command that changes the account. Its UIDs are in ascending order, and may include UIDs of expunged
/// messages.
#[derive(Debug, Clone)]
pub(super) enum Change {
    Append {
        to: usize,
        message: Message,
    },
    /// `sign` is `+`, `-` or empty.
    Store {
        uids: Vec<u32>,
        sign: &'static str,
        flags: Flags,
        is_silent: bool,
    },
    Expunge(Option<Vec<u32>>),
    Copy {
        uids: Vec<u32>,
        to: usize,
    },
    Move {
        uids: Vec<u32>,
        to: usize,
    },
}

impl Change {
    /// Returns the command without a tag.
    pub(super) fn command(&self) -> String {
        let set = |uids: &[u32]| uids.iter().map(u32::to_string).collect::<Vec<_>>().join(",");
        let list = |flags: &Flags| Vec::from_iter(flags.clone()).join(" ");
        match self {
            Self::Append { to, message: Message { octets, flags } } => {
                let text = format!("Subject: x\r\n\r\n{}\r\n", "x".repeat(octets - 16));
                format!("APPEND {} ({}) {{{octets}+}}\r\n{text}", MAILBOXES[*to], list(flags))
            }
            Self::Store { uids, sign, flags, is_silent } => {
                let silent = if *is_silent { ".SILENT" } else { "" };
                format!("UID STORE {} {sign}FLAGS{silent} ({})", set(uids), list(flags))
            }
            Self::Expunge(None) => "EXPUNGE".to_owned(),
            Self::Expunge(Some(uids)) => format!("UID EXPUNGE {}", set(uids)),
            Self::Copy { uids, to } => format!("UID COPY {} {}", set(uids), MAILBOXES[*to]),
            Self::Move { uids, to } => format!("UID MOVE {} {}", set(uids), MAILBOXES[*to]),
        }
    }

    /// Applies the command to the account. `selected` is the index of the session's selected mailbox.
    pub(super) fn apply(&self, account: &mut NaiveAccount, selected: usize) {
        match self {
            Self::Append { to, message } => account[*to].add(message.clone()),
            Self::Store { .. } => self.apply_flags(&mut account[selected].messages),
            Self::Expunge(uids) => account[selected].messages.retain(|uid, message| {
                !message.flags.contains(DELETED) || uids.as_ref().is_some_and(|uids| !uids.contains(uid))
            }),
            Self::Copy { uids, to } | Self::Move { uids, to } => {
                for uid in uids {
                    let Some(message) = account[selected].messages.get(uid).cloned() else { continue };
                    if matches!(self, Self::Move { .. }) {
                        account[selected].messages.remove(uid);
                    }
                    account[*to].add(message);
                }
            }
        }
    }

    /// Changes the flags of `messages` if the command is a STORE. Does nothing for other commands.
    pub(super) fn apply_flags(&self, messages: &mut Messages) {
        let Self::Store { uids, sign, flags, .. } = self else { return };
        for (_, message) in messages.iter_mut().filter(|(uid, _)| uids.contains(uid)) {
            message.flags = match *sign {
                "+" => &message.flags | flags,
                "-" => &message.flags - flags,
                _ => flags.clone(),
            };
        }
    }
}
