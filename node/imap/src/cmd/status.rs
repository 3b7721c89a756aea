//! STATUS (RFC 9051 §6.3.11, RFC 8438, RFC 7889 §4, RFC 7162 §3.1.7).

use sterna_node_mailbox::object_id;
use sterna_storage_stores::mailstore::Counters;
use sterna_storage_types::MailboxKey;

use super::access::Permitted;
use super::context::CommandContext;
use crate::codec::command::StatusItem;
use crate::codec::writer;
use crate::response::{CommandResult, StatusResponse};

/// Answers from the mailbox's counters, without reading messages.
pub(super) async fn run(
    context: &mut CommandContext<'_>,
    named: Permitted,
    items: &[StatusItem],
) -> CommandResult {
    let found = context.find(named).await?;
    respond(context, &found.path.to_string(), found.key(), items).await?;
    Ok(StatusResponse::ok("STATUS completed"))
}

/// Writes the `STATUS` response of one mailbox, using the name under which the user sees the mailbox.
pub(super) async fn respond(
    context: &mut CommandContext<'_>,
    name: &str,
    mailbox: MailboxKey,
    items: &[StatusItem],
) -> CommandResult<()> {
    let counters = context.imap.store.status(mailbox.account, mailbox.mailbox).await?;
    respond_with(context, name, mailbox, counters, items).await
}

/// Like [`respond`], with counters that were already read.
pub(super) async fn respond_with(
    context: &mut CommandContext<'_>,
    name: &str,
    MailboxKey { account, mailbox }: MailboxKey,
    mut counters: Counters,
    items: &[StatusItem],
) -> CommandResult<()> {
    if items.contains(&StatusItem::HighestModSeq) {
        context.enable_condstore();
    }
    if items.contains(&StatusItem::Unseen) && account != context.user() {
        let own = context.imap.store.unseen_by(MailboxKey { account, mailbox }, context.user()).await?;
        counters.unseen = own.unwrap_or(counters.unseen);
    }
    let mut recent = 0;
    if items.contains(&StatusItem::Recent) {
        let marks = &context.imap.recent;
        let store = &context.imap.store;
        let first = marks.first(store, MailboxKey { account, mailbox }, counters.uid_next, false).await?;
        recent = (counters.uid_next - first).min(counters.messages);
    }
    let append_limit = context.imap.config.append_limit_octets;
    let names = context.session.enabled.names();
    let out = &mut *context.out.buffer;
    out.extend_from_slice(b"* STATUS ");
    writer::mailbox(out, name, names);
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
