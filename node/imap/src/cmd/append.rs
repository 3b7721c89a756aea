//! APPEND with one or several messages, and REPLACE (RFC 9051 §6.3.12, RFC 3502, RFC 7889, RFC 4469 §3,
//! RFC 8508). The mailbox and the size are checked before the client sends each literal, unless that would cost a
//! small message a further call to the leader. All messages are stored together at the end.

use bytes::Bytes;
use sterna_gateway_checks::spam::Act;
use sterna_gateway_message::offload::{self, OFFLOAD_FROM_OCTETS};
use sterna_node_mailbox::pacer::long_work_if;
use sterna_storage_mail::mailstore::{
    BodySource, CALL_MESSAGE_OCTETS, NamedAppend, NewMessage, Quota, Replacement, Rights, SpecialUse,
};
use sterna_storage_types::{FlagMask, MailboxKey, Timestamp, Uid};

use super::access::try_create;
use super::context::CommandContext;
use super::copy::{sequences, teach};
use super::{own_seen, sent_copy};
use crate::codec::command::{AppendArguments, AppendOptions, Replaced};
use crate::codec::frame::LiteralHead;
use crate::codec::writer;
use crate::response::{CommandResult, StatusResponse};
use crate::session::requirements::Requirements;
use crate::session::selected::Expunges;
use crate::session::uid_required;

/// The mailbox to which the messages are appended.
#[derive(Debug, Clone, Copy)]
pub(crate) struct AppendTarget(
    /// `None` for a mailbox of the user's own that has not been looked up.
    Option<CheckedTarget>,
);

#[derive(Debug, Clone, Copy)]
struct CheckedTarget {
    mailbox: MailboxKey,
    target: own_seen::Target,
    /// Whether the target is the Sent folder of a shared mailbox.
    is_shared_sent: bool,
    /// For REPLACE, the UID of the message to replace. That message is in the open mailbox.
    replaces: Option<Uid>,
}

/// Checks whether a message will be accepted, before the client sends the message. `staged_octets` is the
/// size of the command's earlier messages.
pub(crate) async fn admit(
    context: &mut CommandContext<'_>,
    head: &AppendArguments,
    options: &AppendOptions,
    literal: Option<LiteralHead>,
    staged_octets: u64,
) -> CommandResult<AppendTarget> {
    let announced = literal.map_or(0, |literal| literal.octets);
    // The commit makes the same checks. A client that waits for them still learns at once that it is over its quota.
    if context.imap.store.calls_leader()
        && let Some(literal) = literal
        && (head.replaces.is_none() && options.urls.is_none() && staged_octets == 0)
        && (1..=CALL_MESSAGE_OCTETS.min(context.imap.config.load().append_limit_octets)).contains(&announced)
        && !context.authorize(Requirements::of_append(head)).await?.target()?.path.is_shared()
        && (!literal.synchronizing || context.quota_of(context.user()).await? == Quota::default())
    {
        return Ok(AppendTarget(None));
    }
    // The size of a message that consists of several parts (CATENATE) is known only later.
    let announced = Some(announced).filter(|octets| *octets > 0 || options.urls.is_none());
    Ok(AppendTarget(Some(check(context, head, announced, staged_octets).await?)))
}

/// Finds the mailbox, and checks rights and limits.
async fn check(
    context: &mut CommandContext<'_>,
    head: &AppendArguments,
    announced: Option<u64>,
    staged_octets: u64,
) -> CommandResult<CheckedTarget> {
    let permitted = context.authorize(Requirements::of_append(head)).await?.target()?;
    let replaces = match head.replaces {
        Some(replaced) => Some(replaced_uid(context, replaced)?),
        None => None,
    };
    let found = context.find_target(permitted).await?;
    let mailbox = found.key();
    let account = found.path.account;
    if replaces.is_some() && account != context.account() {
        return Err(StatusResponse::no("CANNOT", "REPLACE works within one account").into());
    }
    if announced.unwrap_or(0) > context.imap.config.load().append_limit_octets {
        return Err(StatusResponse::too_big().into());
    }
    if announced == Some(0) {
        return Err(StatusResponse::no("CANNOT", "A message cannot be empty").into());
    }
    let mut octets = staged_octets.saturating_add(announced.unwrap_or(0));
    if let Some(uid) = replaces {
        let open = context.mailbox();
        octets = octets
            .saturating_sub(context.imap.store.record_with_expunged(account, open, uid).await?.size_octets);
    }
    let limits = context.quota_of(account).await?;
    context.imap.store.check_quota(account, octets, limits).await?;
    let target = own_seen::Target::from(&found);
    // Without `r`, the user must not learn which messages the folder contains.
    let is_shared_sent = found.path.is_shared()
        && found.rights.contains(Rights::READ)
        && context.account_by_id(account).await?.shared
        && {
            let record = context.imap.store.mailbox(account, &found.path.name).await.map_err(try_create)?;
            record.id == found.mailbox && record.special_use == Some(SpecialUse::Sent)
        };
    Ok(CheckedTarget { mailbox, target, is_shared_sent, replaces })
}

fn replaced_uid(context: &mut CommandContext<'_>, replaced: Replaced) -> CommandResult<Uid> {
    if context.session.enabled.uid_only && !replaced.uid {
        return Err(uid_required().into());
    }
    let known = &context.session.selected().client_view;
    let message = match replaced.uid {
        true => Uid::new(replaced.number.get()).and_then(|uid| known.by_uid(uid)),
        false => known.by_sequence(replaced.number.get()),
    };
    match message {
        Some(message) => Ok(message.uid),
        None => Err(StatusResponse::no("NONEXISTENT", "No such message").into()),
    }
}

/// Writes the body of a message to the store, so that it need not stay in memory until the command's last
/// message has arrived.
pub(crate) async fn stage(
    context: &mut CommandContext<'_>,
    target: AppendTarget,
    options: AppendOptions,
    message: Bytes,
) -> CommandResult<NewMessage> {
    let account = target.0.map_or_else(|| context.user(), |checked| checked.mailbox.account);
    let domain = context.account_by_id(account).await?.domain;
    let summary = offload::summarize(message.clone()).await.map_err(std::io::Error::other)?;
    let write = context.imap.bodies.write(domain, &message);
    Ok(NewMessage {
        body: BodySource::Staged(long_work_if(message.len() >= OFFLOAD_FROM_OCTETS, write).await?),
        local_header: Bytes::new(),
        summary,
        flags: options.flags,
        internal_date: options.internal_date.unwrap_or_else(Timestamp::now),
    })
}

/// Stores the messages, all or none. The client's view includes them before the tagged response is sent.
pub(crate) async fn run(
    context: &mut CommandContext<'_>,
    head: &AppendArguments,
    AppendTarget(checked): AppendTarget,
    messages: Vec<NewMessage>,
) -> CommandResult {
    if context.imap.store.calls_leader()
        && head.replaces.is_none()
        && checked.is_none_or(|checked| checked.mailbox.account == context.user())
        && let [message] = messages.as_slice()
        && let Some(done) = Box::pin(at_leader(context, head, message)).await?
    {
        return Ok(done);
    }
    let checked = match checked {
        Some(checked) => checked,
        None => check(context, head, None, 0).await?,
    };
    store_all(context, head, checked, messages).await
}

/// Tries to store a message in a mailbox of the user's own in one call.
async fn at_leader(
    context: &mut CommandContext<'_>,
    head: &AppendArguments,
    message: &NewMessage,
) -> CommandResult<Option<StatusResponse>> {
    let path = context.authorize(Requirements::of_append(head)).await?.target()?.path;
    if path.is_shared() {
        return Ok(None);
    }
    let open = context.session.selected.as_ref().map(|selected| selected.key());
    let claims_recent = open.is_some() && context.claims_recent();
    let limits = context.quota_of(path.account).await?;
    let to = NamedAppend { account: path.account, name: &path.name, limits, open, claims_recent };
    let Some((key, appended, recent)) = context.imap.store.append_at_leader(to, message).await? else {
        return Ok(None);
    };
    for range in recent.ranges() {
        context.session.selected().recent.insert_range(range);
    }
    context.session.note_own_messages(key, &appended.uids);
    teach(context, key, Act::Uploaded, &appended.uids);
    let code = format!("APPENDUID {} {}", appended.uid_validity, sequences(&appended.uids));
    complete(context, key, code).await.map(Some)
}

async fn store_all(
    context: &mut CommandContext<'_>,
    head: &AppendArguments,
    CheckedTarget { mailbox: key, target, is_shared_sent, replaces }: CheckedTarget,
    mut messages: Vec<NewMessage>,
) -> CommandResult {
    let MailboxKey { account, mailbox } = key;
    if account != context.user() {
        // The messages may have taken hours to arrive, so the rights are read at a new version.
        let imap = context.imap;
        let read_mask = async {
            let rights = context.authorize(Requirements::of_append(head)).await?.target()?.rights;
            CommandResult::Ok(imap.store.flag_mask(context.user(), account, rights).await?)
        };
        let mask: FlagMask = imap.store.command(read_mask).await?;
        for message in &mut messages {
            message.flags = mask.restrict(&message.flags);
        }
    }
    if let ([message], true, None) = (messages.as_slice(), is_shared_sent, replaces)
        && let Some(copy) = sent_copy::find(context, key, &message.summary).await?
    {
        let code = format!("APPENDUID {} {}", copy.uid_validity, sequences(&copy.uids));
        return Ok(StatusResponse::ok_with(code, "The server has filed this message already"));
    }
    own_seen::prepare(context, target).await?;
    let seen = if target.has_own_seen { own_seen::take_seen(&mut messages) } else { Vec::new() };
    let limits = context.quota_of(account).await?;
    let store = &context.imap.store;
    // Once `replace` or `append` succeeds, the messages are durable and the server is responsible for them.
    let appended = match (replaces, messages.pop()) {
        (Some(uid), Some(message)) => {
            let open = context.session.selected().mailbox;
            store.replace(account, Replacement { from: open, uid, to: mailbox, message }, limits).await?
        }
        (_, last) => {
            messages.extend(last);
            store.append(account, mailbox, messages, limits).await.map_err(try_create)?
        }
    };
    context.session.note_own_messages(key, &appended.uids);
    // Only imports append several messages at once.
    if appended.uids.len() == 1 && replaces.is_none() {
        teach(context, key, Act::Uploaded, &appended.uids);
    }
    let seen = seen.iter().filter_map(|at| appended.uids.get(*at).copied()).collect();
    own_seen::mark(context, target, &seen).await;
    // APPENDUID lists the UIDs in the order of the messages, which is always ascending.
    let code = format!("APPENDUID {} {}", appended.uid_validity, sequences(&appended.uids));
    if replaces.is_some() {
        // RFC 8508 §4.3: APPENDUID is sent before the EXPUNGE response.
        writer::text(context.out.buffer, format_args!("* OK [{code}] Replacement stored\r\n"));
        context.try_refresh_and_send(Expunges::Send).await?;
        return Ok(context.after_expunge("REPLACE completed"));
    }
    complete(context, key, code).await
}

async fn complete(context: &mut CommandContext<'_>, key: MailboxKey, code: String) -> CommandResult {
    if context.session.selected.as_ref().is_some_and(|selected| selected.key() == key) {
        context.try_refresh_and_send(Expunges::Send).await?;
    } else {
        context.send_updates(Expunges::Send).await?;
    }
    Ok(StatusResponse::ok_with(code, "APPEND completed"))
}
