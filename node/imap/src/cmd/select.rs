//! SELECT and EXAMINE (RFC 9051 §6.3.2, RFC 7162 §3.1.2 and §3.1.8).

use std::sync::Arc;

use sterna_gateway_net::budget::Payer;
use sterna_node_mailbox::object_id;
use sterna_storage_mail::mailstore::{Reading, Rights};
use sterna_storage_types::{ModSeq, UidSet};

use super::access::Permitted;
use super::context::CommandContext;
use super::resync;
use crate::codec::resync::Resync;
use crate::codec::writer;
use crate::response::{CommandResult, StatusResponse};
use crate::session::kept::KeptMailbox;
use crate::session::mailbox_path::MailboxPath;
use crate::session::selected::{Selected, write_flags_response, write_permanent_flags};

/// Parameters of the command.
pub(super) struct Parameters {
    /// Whether the command is EXAMINE.
    pub(super) read_only: bool,
    pub(super) condstore: bool,
    pub(super) resync: Option<Resync>,
}

/// The mailbox is read-only if the user has none of these rights, and cannot change a shared `\Seen` flag
/// (RFC 4314 §5.2).
const CHANGING: Rights =
    Rights::INSERT.union(Rights::EXPUNGE).union(Rights::WRITE).union(Rights::DELETE_MESSAGES);

/// Opens a mailbox. The previously selected mailbox is closed even if the new one cannot be opened.
pub(super) async fn run(
    context: &mut CommandContext<'_>,
    named: Permitted,
    Parameters { read_only, condstore, resync }: Parameters,
) -> CommandResult {
    if resync.is_some() && !context.session.enabled.qresync {
        return Err(StatusResponse::bad("ENABLE QRESYNC first").into());
    }
    close_previous(context);
    if condstore {
        context.enable_condstore();
    }
    if context.imap.store.gains_by_preparing() {
        context.imap.store.prepare(Reading::Mailbox(named.path.account, named.path.name.clone())).await?;
    }
    let acl_revision = named.acl_revision;
    let found = context.find(named).await?;
    let mailbox = found.mailbox;
    let flag_mask = context.imap.store.flag_mask(context.user(), found.path.account, found.rights).await?;
    let examines = read_only;
    let read_only = examines || !found.rights.has_any(CHANGING.union(Rights::SEEN));
    // RFC 9051 §6.3.2: a read-only mailbox may still allow changes of per-user state.
    let changes_only_own = found.has_own_seen() && !found.rights.has_any(CHANGING);
    let share = context.imap.budget.kept(Payer::Account(context.user()));
    let loading = share.load_permit().await;
    let view = context.open_view(&found).await?;
    // Opening has brought the view up to date.
    let known = view.including(ModSeq(0)).await?;
    let kept = KeptMailbox::open(&context.imap.budget, context.user(), &view, &known, context.close);
    let kept = kept.map_err(|_| StatusResponse::no("LIMIT", "Too many large mailboxes are open"))?;
    drop(loading);
    let saved = Default::default();
    let selected = Selected {
        mailbox,
        path: found.path,
        rights: found.rights,
        flag_mask,
        acl_revision,
        updates: view.subscribe(),
        view,
        client_view: Arc::clone(&known),
        complete_modseq: known.highest_modseq,
        read_only,
        recent: UidSet::new(),
        saved_result: saved,
        download: None,
        kept: Some(kept),
    };
    context.session.selected = Some(Box::new(selected));
    if let Some(notify) = &mut context.session.notify {
        notify.next_uid = known.uid_next;
        notify.own_messages = UidSet::new();
    }
    context.claim_recent(known.uid_next..known.uid_next).await;
    announce(context);
    if let Some(resync) = &resync {
        resync::run(context, resync).await?;
    }
    Ok(match read_only || changes_only_own {
        true if examines => StatusResponse::ok_with("READ-ONLY", "EXAMINE completed"),
        true => StatusResponse::ok_with("READ-ONLY", "SELECT completed"),
        false => StatusResponse::ok_with("READ-WRITE", "SELECT completed"),
    })
}

/// Closes the open mailbox, if there is one.
pub(super) fn close_previous(context: &mut CommandContext<'_>) {
    if context.session.selected.take().is_some() {
        context.out.buffer.extend_from_slice(b"* OK [CLOSED] Previous mailbox closed\r\n");
    }
}

fn announce(context: &mut CommandContext<'_>) {
    let account = context.account();
    let enabled = context.session.enabled;
    let selected = &*context.session.selected();
    let known = &selected.client_view;
    let out = &mut *context.out.buffer;
    write_flags_response(out, known);
    write_permanent_flags(out, selected);
    writer::text(out, format_args!("* {} EXISTS\r\n", known.len()));
    selected.write_recent(enabled, out);
    if let Some(first) = known.first_unseen().filter(|_| !enabled.rev2 && !enabled.uid_only) {
        writer::text(out, format_args!("* OK [UNSEEN {first}] First unseen\r\n"));
    }
    let validity = known.uid_validity;
    let next = known.uid_next;
    let highest = known.highest_modseq.0.max(1);
    writer::text(out, format_args!("* OK [UIDVALIDITY {validity}] UIDs valid\r\n"));
    writer::text(out, format_args!("* OK [UIDNEXT {next}] Predicted next UID\r\n"));
    writer::text(out, format_args!("* OK [HIGHESTMODSEQ {highest}] Highest\r\n"));
    if enabled.rev2 {
        write_list(out, &selected.path, enabled);
    }
    let id = object_id::mailbox(account, validity);
    writer::text(out, format_args!("* OK [MAILBOXID ({id})] Object identifier\r\n"));
}

/// Writes the LIST response, which gives the name as the server spells it (RFC 9051 §6.3.2).
fn write_list(out: &mut Vec<u8>, path: &MailboxPath, enabled: crate::session::Enabled) {
    out.extend_from_slice(b"* LIST () \"/\" ");
    writer::mailbox(out, &path.to_string(), enabled.names());
    out.extend_from_slice(b"\r\n");
}
