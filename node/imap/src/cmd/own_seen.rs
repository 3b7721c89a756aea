//! Sets `\Seen` on messages that a user adds to a mailbox in which that flag is stored per user.

use sterna_storage_mail::mailstore::{FlagChange, NewMessage, Rights, StoreFlags};
use sterna_storage_types::{FlagMask, Flags, MailboxKey, SystemFlag, SystemFlags, UidSet};

use super::access::FoundMailbox;
use super::context::CommandContext;
use crate::response::CommandResult;

/// Returns the mask without `\Seen`.
pub(super) fn without_seen(mask: FlagMask) -> FlagMask {
    FlagMask { system: mask.system.minus(SystemFlags::EMPTY.with(SystemFlag::Seen)), ..mask }
}

/// The mailbox to which a command adds messages.
#[derive(Debug, Clone, Copy)]
pub(super) struct Target {
    pub(super) mailbox: MailboxKey,
    pub(super) rights: Rights,
    /// Whether the user has separate, per-user `\Seen` flags in this mailbox.
    pub(super) has_own_seen: bool,
}

impl From<&FoundMailbox> for Target {
    fn from(found: &FoundMailbox) -> Self {
        Self { mailbox: found.key(), rights: found.rights, has_own_seen: found.has_own_seen() }
    }
}

/// Initializes the user's own `\Seen` flags from the mailbox's common flags, before messages are added.
/// Without this step, the user's flags would start empty when the first new message is marked as seen, and
/// all other messages would become unseen.
pub(super) async fn prepare(context: &CommandContext<'_>, target: Target) -> CommandResult<()> {
    if target.has_own_seen {
        Box::pin(context.imap.store.open_shared(target.mailbox, context.user(), target.rights)).await?;
    }
    Ok(())
}

/// Removes `\Seen` from the messages. Returns the positions of the messages that had the flag.
pub(super) fn take_seen(messages: &mut [NewMessage]) -> Vec<usize> {
    let mut seen = Vec::new();
    for (at, message) in messages.iter_mut().enumerate() {
        if message.flags.contains(SystemFlag::Seen) {
            seen.push(at);
            message.flags = without_seen(FlagMask::ALL).restrict(&message.flags);
        }
    }
    seen
}

/// Marks new messages as seen by the user. The messages are already stored, so an error is only logged.
pub(super) async fn mark(context: &CommandContext<'_>, target: Target, seen: &UidSet) {
    if seen.is_empty() || !target.rights.contains(Rights::SEEN) {
        return;
    }
    let change = FlagChange::Add(Flags::system(&[SystemFlag::Seen]));
    let own_seen = target.has_own_seen.then(|| context.user());
    let store = StoreFlags { uids: seen, change: &change, unchanged_since: None, own_seen };
    if let Err(error) = context.imap.store.store_flags_of(target.mailbox, store).await {
        // Meaning: the messages stay unread for the user that added them.
        // Remedy: see the lines on storage.
        tracing::warn!(%error, "cannot mark new messages in a shared mailbox as seen");
    }
}
