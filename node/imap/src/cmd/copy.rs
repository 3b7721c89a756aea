//! COPY, MOVE and their UID forms (RFC 9051 §6.4.7 and §6.4.8, RFC 6851).

use std::fmt::Write as _;
use std::sync::Arc;

use sterna_gateway_checks::spam::{Act, UserAction};
use sterna_storage_mail::mailstore::{CopyTarget, CopyUid, Quota, SpecialUse};
use sterna_storage_types::{MailboxKey, SystemFlag, Uid, UidSet};

use super::access::{FoundMailbox, Permitted, try_create};
use super::context::CommandContext;
use super::own_seen;
use crate::codec::sequence_set::SequenceSet;
use crate::codec::writer;
use crate::response::{CommandResult, StatusResponse};
use crate::session::selected::Expunges;

/// Arguments of COPY and MOVE.
pub(super) struct Arguments {
    pub(super) set: SequenceSet,
    pub(super) uid: bool,
    pub(super) remove: bool,
}

/// Copies or moves messages to an existing mailbox. COPY copies all of them or none; MOVE can end early if a
/// mailbox is deleted meanwhile.
pub(super) async fn run(
    context: &mut CommandContext<'_>,
    target: Permitted,
    arguments: Arguments,
) -> CommandResult {
    let done = if arguments.remove { "MOVE completed" } else { "COPY completed" };
    let uids = context.session.selected().resolve_set(&arguments.set, arguments.uid)?;
    let from = context.session.selected().key();
    let _held = context.hold_for(&uids).await?;
    let (target_key, copied) = match at_leader(context, &target, &uids, arguments.remove).await? {
        Some(done) => done,
        None => transfer(context, target, &uids, arguments.remove).await?,
    };
    if copied.target.is_empty() && !arguments.uid && !uids.is_empty() {
        // RFC 2180 §4.4.1, RFC 5530: the client has given sequence numbers of messages that are expunged but
        // still in its view.
        return Ok(StatusResponse::no("EXPUNGEISSUED", "The messages are gone"));
    }
    if copied.target.is_empty() {
        return Ok(StatusResponse::ok("No matching messages, nothing done"));
    }
    context.session.note_own_messages(target_key, &copied.target);
    let act = if from.account == target_key.account { Act::MovedFrom(from.mailbox) } else { Act::Uploaded };
    teach(context, target_key, act, &copied.target);
    let code = format!(
        "COPYUID {} {} {}",
        copied.uid_validity,
        sequences(&copied.source),
        sequences(&copied.target)
    );
    if !arguments.remove {
        context.try_refresh_and_send(Expunges::Send).await?;
        return Ok(StatusResponse::ok_with(code, done));
    }
    // RFC 6851 §4.3: COPYUID is sent in an untagged OK, before the EXPUNGE responses.
    writer::text(context.out.buffer, format_args!("* OK [{code}] Moved\r\n"));
    context.try_refresh_and_send(Expunges::Send).await?;
    if copied.target_deleted {
        return Ok(StatusResponse::no("NONEXISTENT", "The mailbox went away before all messages were moved"));
    }
    Ok(context.after_expunge(done))
}

/// Tries the command in one call, if both mailboxes are the user's own.
async fn at_leader(
    context: &mut CommandContext<'_>,
    target: &Permitted,
    uids: &UidSet,
    remove: bool,
) -> CommandResult<Option<(MailboxKey, CopyUid)>> {
    let from = context.session.selected().key();
    if !context.imap.store.calls_leader() || from.account != context.user() || target.path.is_shared() {
        return Ok(None);
    }
    let limits = if remove { None } else { Some(context.quota_of(from.account).await?) };
    Ok(context.imap.store.transfer_at_leader(from, &target.path.name, uids, limits).await?)
}

/// Finds the target, and copies or moves the messages together with the user's own `\Seen` flags.
async fn transfer(
    context: &mut CommandContext<'_>,
    target: Permitted,
    uids: &UidSet,
    remove: bool,
) -> CommandResult<(MailboxKey, CopyUid)> {
    let from = context.session.selected().key();
    let found = context.find_target(target).await?;
    let limits = limits(context, from, &found, remove).await?;
    let selected = context.session.selected();
    let has_own_seen = selected.view.own_seen().is_some() || found.has_own_seen();
    let known = Arc::clone(&selected.client_view);
    let target = own_seen::Target::from(&found);
    own_seen::prepare(context, target).await?;
    let mut flags = context.imap.store.flag_mask(context.user(), found.path.account, found.rights).await?;
    if has_own_seen && from.account != found.path.account {
        // If either mailbox has per-user `\Seen` flags, `\Seen` is not copied between accounts, because the
        // flag may record what another user has read. The user's own flags are set below.
        flags = own_seen::without_seen(flags);
    }
    let target_key = found.key();
    let to = CopyTarget { mailbox: target_key, flags, limits };
    let store = &context.imap.store;
    let copied = match remove {
        true => store.move_to(from, to, uids).await?,
        false => store.copy_to(from, to, uids).await?,
    };
    if has_own_seen && !copied.target.is_empty() {
        let is_seen = |uid| known.by_uid(uid).is_some_and(|message| message.flags.contains(SystemFlag::Seen));
        let copies = copied.source.iter().zip(&copied.target);
        let seen = copies.filter(|(source, _)| is_seen(**source)).map(|(_, target)| *target).collect();
        own_seen::mark(context, target, &seen).await;
    }
    Ok((target_key, copied))
}

/// Reports to the spam filters how these messages have come into a mailbox.
pub(super) fn teach(context: &CommandContext<'_>, key: MailboxKey, act: Act, uids: &[Uid]) {
    if let Some(trainer) = &context.imap.trainer {
        let actions = uids.iter().map(|uid| UserAction { act, mailbox: key.mailbox, uid: *uid });
        trainer.note(key.account, context.user(), actions);
    }
}

/// Returns the quota that applies to the new messages.
async fn limits(
    context: &CommandContext<'_>,
    from: MailboxKey,
    to: &FoundMailbox,
    is_move: bool,
) -> CommandResult<Quota> {
    let limits = context.quota_of(to.path.account).await?;
    if is_move || limits == Quota::default() || from.account != to.path.account || from == to.key() {
        return Ok(limits);
    }
    let target = context.imap.store.mailbox(from.account, &to.path.name).await.map_err(try_create)?;
    Ok(if target.special_use == Some(SpecialUse::Trash) { limits.for_copy_to_trash() } else { limits })
}

/// Formats a uid-set in the given order, because the two sets of COPYUID correspond element by element.
pub(super) fn sequences(uids: &[Uid]) -> String {
    let mut text = String::new();
    let mut rest = uids;
    while let Some(first) = rest.first() {
        let expected = u64::from(first.get())..;
        let run = rest.iter().zip(expected).take_while(|(uid, next)| u64::from(uid.get()) == *next).count();
        let comma = if text.is_empty() { "" } else { "," };
        let written = match run {
            1 => write!(text, "{comma}{first}"),
            _ => write!(text, "{comma}{first}:{}", rest[run - 1]),
        };
        written.expect("writing to memory cannot fail");
        rest = &rest[run..];
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copyuid_set_keeps_uid_order() {
        let uids =
            |numbers: &[u32]| numbers.iter().filter_map(|number| Uid::new(*number)).collect::<Vec<_>>();
        assert_eq!(sequences(&uids(&[304, 319, 320])), "304,319:320");
        assert_eq!(sequences(&uids(&[7, 5, 6])), "7,5:6");
        assert_eq!(sequences(&uids(&[u32::MAX])), u32::MAX.to_string());
    }
}
