//! STATUS (RFC 9051 §6.3.11, RFC 8438, RFC 7889 §4, RFC 7162 §3.1.7).

use sterna_node_mailbox::object_id;
use sterna_storage_mail::mailstore::{Counters, Rights};
use sterna_storage_types::{MailboxKey, Result};

use super::access::Permitted;
use super::context::CommandContext;
use crate::codec::command::StatusItem;
use crate::codec::writer;
use crate::response::{CommandResult, StatusResponse};
use crate::session::mailbox_path::OTHER_USERS;

/// Answers from the mailbox's counters, without reading messages.
pub(super) async fn run(
    context: &mut CommandContext<'_>,
    named: Permitted,
    items: &[StatusItem],
) -> CommandResult {
    let found = context.find(named).await?;
    let name = found.path.to_string();
    let counters = context.imap.store.status(found.path.account, found.mailbox).await?;
    let subject = Subject { name: &name, mailbox: found.key(), rights: found.rights };
    respond(context, subject, counters, items).await?;
    Ok(StatusResponse::ok("STATUS completed"))
}

/// The mailbox of a `STATUS` response.
#[derive(Clone, Copy)]
pub(super) struct Subject<'n> {
    /// The name under which the user sees the mailbox.
    pub(super) name: &'n str,
    pub(super) mailbox: MailboxKey,
    pub(super) rights: Rights,
}

/// Answers a client's request for `items`, given the mailbox's common counters.
pub(super) async fn respond(
    context: &mut CommandContext<'_>,
    subject: Subject<'_>,
    counters: Counters,
    items: &[StatusItem],
) -> CommandResult<()> {
    if items.contains(&StatusItem::HighestModSeq) {
        context.enable_condstore();
    }
    let counters = for_user(context, subject, counters, items).await?;
    write(context, subject, counters, items).await
}

/// Adjusts the common counters to the user's own `\Seen` flags, as far as `items` depend on them.
pub(super) async fn for_user(
    context: &CommandContext<'_>,
    Subject { name, mailbox, rights }: Subject<'_>,
    mut counters: Counters,
    items: &[StatusItem],
) -> Result<Counters> {
    let store = &context.imap.store;
    let user = context.user();
    let wants_unseen = items.contains(&StatusItem::Unseen);
    if mailbox.account != user
        && name.starts_with(OTHER_USERS)
        && (wants_unseen || items.contains(&StatusItem::HighestModSeq))
        && let Some(modseq) = store.follow_seen_right(mailbox, user, rights).await?
    {
        counters.highest_modseq = counters.highest_modseq.max(modseq);
        if wants_unseen && rights.contains(Rights::SEEN) {
            counters.unseen = store.unseen_by(mailbox, user).await?.unwrap_or(counters.unseen);
        }
    }
    Ok(counters)
}

/// Writes a `STATUS` response from the result of [`for_user`].
pub(super) async fn write(
    context: &mut CommandContext<'_>,
    subject: Subject<'_>,
    counters: Counters,
    items: &[StatusItem],
) -> CommandResult<()> {
    let account = subject.mailbox.account;
    let mut recent = 0;
    if items.contains(&StatusItem::Recent) {
        let first = context.imap.store.first_recent(subject.mailbox, counters.uid_next).await?;
        recent = (counters.uid_next - first).min(counters.messages);
    }
    let append_limit = context.imap.config.load().append_limit_octets;
    let names = context.session.enabled.names();
    let out = &mut *context.out.buffer;
    out.extend_from_slice(b"* STATUS ");
    writer::mailbox(out, subject.name, names);
    for (position, item) in items.iter().enumerate() {
        out.extend_from_slice(if position == 0 { b" (" } else { b" " });
        let (label, value) = match item {
            StatusItem::Messages => ("MESSAGES", counters.messages.into()),
            StatusItem::Recent => ("RECENT", recent.into()),
            StatusItem::UidNext => ("UIDNEXT", counters.uid_next.into()),
            StatusItem::UidValidity => ("UIDVALIDITY", counters.uid_validity.into()),
            StatusItem::Unseen => ("UNSEEN", counters.unseen.into()),
            StatusItem::Deleted => ("DELETED", counters.deleted.into()),
            StatusItem::Size => ("SIZE", counters.size_octets),
            StatusItem::HighestModSeq => ("HIGHESTMODSEQ", counters.highest_modseq.0.max(1)),
            StatusItem::AppendLimit => ("APPENDLIMIT", append_limit),
            StatusItem::DeletedStorage => ("DELETED-STORAGE", counters.deleted_size_octets),
            StatusItem::MailboxId => {
                let id = object_id::mailbox(account, counters.uid_validity);
                writer::text(out, format_args!("MAILBOXID ({id})"));
                continue;
            }
        };
        writer::text(out, format_args!("{label} {value}"));
    }
    out.extend_from_slice(b")\r\n");
    Ok(context.out.drain().await?)
}
