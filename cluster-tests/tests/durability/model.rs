//! Model of one client's own messages in two mailboxes, and of what each command changes.

use std::collections::BTreeMap;

use super::imap::Flags;
use super::message::Name;

/// One of the client's own messages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Own {
    pub(super) name: Name,
    pub(super) flags: Flags,
}

/// The client's messages by UID, in both mailboxes.
pub(super) type State = [BTreeMap<u32, Own>; 2];

/// A command. `at` is the index of the selected mailbox, or for `Append`, of the target mailbox. `Copy` and
/// `Move` always have the other mailbox as their target.
#[derive(Debug, Clone)]
pub(super) enum Operation {
    Append { at: usize, own: Own },
    Store { at: usize, uids: Vec<u32>, mode: Mode, flags: Flags },
    Copy { at: usize, uids: Vec<u32> },
    Move { at: usize, uids: Vec<u32> },
    Expunge { at: usize, uids: Vec<u32> },
}

/// What STORE does with flags.
#[derive(Debug, Clone, Copy)]
pub(super) enum Mode {
    Add,
    Remove,
    Replace,
}

impl Operation {
    /// Applies the command to `before`. Messages that the command adds to a mailbox are returned separately,
    /// because their UIDs are not known yet. Returns three values: the new state without the added messages,
    /// the index of the target mailbox, and the added messages in UID order.
    pub(super) fn apply(&self, before: &State) -> (State, usize, Vec<Own>) {
        let mut state = before.clone();
        let picked = |at: usize, uids: &[u32]| uids.iter().map(|uid| before[at][uid].clone()).collect();
        match self {
            Self::Append { at, own } => (state, *at, vec![own.clone()]),
            Self::Store { at, uids, mode, flags } => {
                for uid in uids {
                    change(&mut state[*at].get_mut(uid).expect("a known UID").flags, *mode, flags);
                }
                (state, *at, Vec::new())
            }
            Self::Copy { at, uids } => (state, 1 - at, picked(*at, uids)),
            Self::Move { at, uids } => {
                state[*at].retain(|uid, _| !uids.contains(uid));
                (state, 1 - at, picked(*at, uids))
            }
            Self::Expunge { at, uids } => {
                state[*at].retain(|uid, own| !uids.contains(uid) || !own.flags.contains("\\Deleted"));
                (state, *at, Vec::new())
            }
        }
    }

    /// Returns whether a command without a response was executed. Returns an error if `found` matches neither
    /// the state before the command nor the state after it.
    pub(super) fn was_done(&self, before: &State, found: &State) -> Result<bool, String> {
        if before == found {
            return Ok(false);
        }
        let (rest, at, new) = self.apply(before);
        let mut expected = rest.clone();
        let added = found[at].iter().filter(|(uid, _)| !rest[at].contains_key(uid));
        expected[at].extend(added.zip(new.iter()).map(|((uid, _), own)| (*uid, own.clone())));
        let is_whole = expected == *found && expected[at].len() == rest[at].len() + new.len();
        if is_whole { Ok(true) } else { Err(format!("{self:?} on {before:?} gave {found:?}")) }
    }
}

fn change(flags: &mut Flags, mode: Mode, by: &Flags) {
    match mode {
        Mode::Add => flags.extend(by.iter().cloned()),
        Mode::Remove => flags.retain(|flag| !by.contains(flag)),
        Mode::Replace => flags.clone_from(by),
    }
}
