//! NOTIFY (RFC 5465): reports changes of all mailboxes that a client has named, whether or not a command is
//! in progress.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::num::NonZeroU32;

use sterna_gateway_net::budget::Reservation;
use sterna_node_mailbox::pacer::Pacer;
use sterna_node_mailbox::{mailbox_name, memory};
use sterna_storage_stores::mailstore::{MailboxName, MetadataEntry, Rights};
use sterna_storage_types::{Error, MailboxKey};

use super::context::CommandContext;
use super::mailbox_tree::MailboxTree;
use super::{fetch, metadata, status};
use crate::codec::command::{Command, Fetch, RawName, StatusItem};
use crate::codec::notify::{
    EventGroup, Events, IMAP_NOTIFY_MAILBOXES, KNOWN_EVENTS, NotifyMailboxes, NotifyRequest,
};
use crate::codec::sequence_set::{SequenceNumber, SequenceSet};
use crate::codec::writer;
use crate::response::{CommandError, CommandResult, StatusResponse};
use crate::session::notify::{Group, KnownAnnotation, KnownMailbox, Notify, Scope};
use crate::session::selected::Expunges;

/// Maximum memory for what one connection knows of its mailboxes: about 20,000 names without annotations.
const IMAP_NOTIFY_OCTETS: usize = 8 << 20;
/// Maximum names that a connection remembers as changed by its own client. The client is notified of further
/// changes like of those of other clients.
const OWN_CHANGES: usize = 128;
const OVERFLOW: &str = "NOTIFICATIONOVERFLOW";

/// Replaces the set of events of which the client is notified.
pub(super) async fn run(
    context: &mut CommandContext<'_>,
    listed: Rights,
    request: Option<Box<NotifyRequest>>,
) -> CommandResult {
    let request = request.map_or_else(NotifyRequest::default, |request| *request);
    if request.has_unknown_events {
        let code = format!("BADEVENT ({KNOWN_EVENTS})");
        return Err(StatusResponse::no(code, "An event is not supported").into());
    }
    let before = context.session.notify.take();
    match begin(context, listed, request).await {
        Ok(notify) => {
            context.session.notify = Some(Box::new(notify));
            Ok(StatusResponse::ok("NOTIFY completed"))
        }
        Err(error) => {
            context.session.notify = before;
            Err(error)
        }
    }
}

/// Reads the state against which later changes are compared, and sends the status of the mailboxes if the
/// client requested that status.
async fn begin(
    context: &mut CommandContext<'_>,
    listed: Rights,
    request: NotifyRequest,
) -> CommandResult<Notify> {
    // Changes that have accumulated so far are sent at once, even if the client wants no notifications from
    // now on.
    context.refresh_and_send(Expunges::Send).await?;
    let mut notify = Notify {
        selected: request.selected,
        groups: groups(context, request.groups),
        known: BTreeMap::new(),
        server_metadata: Vec::new(),
        own_changes: HashSet::new(),
        next_uid: next_uid(context),
        listed,
        held: context.imap.budget.empty_reservation(),
    };
    (notify.known, notify.held) = read(context, &notify).await?;
    if notify.wants_server_metadata() {
        notify.server_metadata = server_metadata(context).await?;
    }
    for (name, known) in &notify.known {
        let wants_messages = known.events.messages && known.mailbox.is_some();
        if wants_messages && !known.rights.contains(Rights::READ) {
            write_list(context, name, known, Listing::NoAccess);
        } else if request.status && !is_open(context, known) {
            write_status(context, name, known).await?;
        }
        context.out.drain().await?;
    }
    Ok(notify)
}

fn groups(context: &CommandContext<'_>, requested: Vec<EventGroup>) -> Vec<Group> {
    let encoding = context.session.enabled.names();
    // Names that are not valid refer to no mailbox, and are ignored.
    let names = |names: Vec<RawName>| {
        let decoded = names.iter().filter_map(|name| mailbox_name::decode(name, encoding).ok());
        decoded.filter_map(|name| name.parse().ok()).collect::<Vec<MailboxName>>()
    };
    let group = |group: EventGroup| Group {
        events: group.events,
        mailboxes: match group.mailboxes {
            NotifyMailboxes::Personal => Scope::Personal,
            NotifyMailboxes::Subscribed => Scope::Subscribed,
            NotifyMailboxes::Subtree(roots) => Scope::Subtree(names(roots)),
            NotifyMailboxes::Named(named) => Scope::Named(names(named)),
        },
    };
    requested.into_iter().map(group).collect()
}

/// Reads the state of all mailbox names for which the client has requested events.
async fn read(
    context: &CommandContext<'_>,
    notify: &Notify,
) -> CommandResult<(BTreeMap<MailboxName, KnownMailbox>, Reservation)> {
    let mut found = BTreeMap::new();
    let mut octets = notify.request_octets();
    if notify.groups.is_empty() {
        return Ok((found, memory::hold(&context.imap.budget, octets).await?));
    }
    let MailboxTree { names, mut held, .. } = MailboxTree::read_names(context, Some(notify.listed)).await?;
    let tree_octets = held.octets();
    let mut watched = 0;
    let mut pacer = Pacer::new();
    for (name, node) in names {
        pacer.step().await;
        let (account, rights) = node.access;
        let is_personal = account == context.user();
        let events = notify.events(&name, is_personal, node.subscribed);
        if events == Events::default() {
            continue;
        }
        let mailbox = node.mailbox.map(|mailbox| MailboxKey { account, mailbox: mailbox.id });
        let mut known = KnownMailbox {
            mailbox,
            rights,
            subscribed: node.subscribed,
            has_children: node.has_children,
            events,
            counters: None,
            metadata: Vec::new(),
        };
        if let Some(mailbox) = mailbox.filter(|_| rights.contains(Rights::READ)) {
            if events.messages {
                known.counters = match context.imap.store.status(mailbox.account, mailbox.mailbox).await {
                    Ok(counters) => Some(counters),
                    // The mailbox was deleted a moment ago. The deletion is noticed when the names are read
                    // the next time.
                    Err(Error::NotFound(_)) => continue,
                    Err(error) => return Err(error.into()),
                };
            }
            if events.metadata {
                known.metadata = annotations(&metadata::read(context, Some(mailbox)).await?.0);
            }
        }
        octets += known.octets(&name);
        watched += usize::from(known.counters.is_some());
        if watched > IMAP_NOTIFY_MAILBOXES || octets > IMAP_NOTIFY_OCTETS {
            return Err(StatusResponse::no(OVERFLOW, "Too many mailboxes for NOTIFY").into());
        }
        memory::grow(&mut held, tree_octets + octets).await?;
        found.insert(name, known);
    }
    held.shrink_to(if octets > memory::UNRESERVED_OCTETS { octets } else { 0 });
    Ok((found, held))
}

async fn server_metadata(context: &CommandContext<'_>) -> CommandResult<Vec<KnownAnnotation>> {
    Ok(annotations(&metadata::read(context, None).await?.0))
}

fn annotations(entries: &[MetadataEntry]) -> Vec<KnownAnnotation> {
    let known = |entry: &MetadataEntry| {
        let mut hasher = DefaultHasher::new();
        entry.value.hash(&mut hasher);
        let scope = if entry.user.is_some() { "/private" } else { "/shared" };
        (format!("{scope}{}", entry.name), hasher.finish())
    };
    entries.iter().map(known).collect()
}

/// Records the mailbox names that this client has changed, so that the client is not notified of its own
/// changes.
pub(super) async fn note_own_change(context: &mut CommandContext<'_>, names: Vec<RawName>) {
    for raw in names {
        let name = match raw.is_empty() {
            // An empty name means the annotations of the server.
            true => Ok(String::new()),
            false => context.path(&raw).await.map(|path| path.to_string()),
        };
        if let (Ok(name), Some(notify)) = (name, &mut context.session.notify)
            && notify.own_changes.len() < OWN_CHANGES
        {
            notify.own_changes.insert(name);
        }
    }
}

/// Returns the mailbox names that a command changes, if the client has requested notifications.
pub(super) fn changed_names(context: &CommandContext<'_>, command: &Command) -> Vec<RawName> {
    if context.session.notify.is_none() {
        return Vec::new();
    }
    match command {
        Command::Create { mailbox, .. }
        | Command::Delete(mailbox)
        | Command::Subscribe(mailbox)
        | Command::Unsubscribe(mailbox)
        | Command::SetMetadata { mailbox, .. } => vec![mailbox.clone()],
        Command::Rename { from, to } => vec![from.clone(), to.clone()],
        _ => Vec::new(),
    }
}

/// Reports changes of the open mailbox, but only the events that the client has requested.
pub(crate) async fn report_open(context: &mut CommandContext<'_>, expunges: Expunges) -> CommandResult<()> {
    context.update_rights().await?;
    context.refresh_and_send_wanted(expunges).await?;
    send_new(context).await
}

/// Sends the requested data items of messages that are new in the open mailbox.
pub(crate) async fn send_new(context: &mut CommandContext<'_>) -> CommandResult<()> {
    let next = next_uid(context);
    let Some(notify) = &mut context.session.notify else { return Ok(()) };
    let first = std::mem::replace(&mut notify.next_uid, next);
    let (Some(first), Some(last)) = (NonZeroU32::new(first), NonZeroU32::new(next.saturating_sub(1))) else {
        return Ok(());
    };
    let wanted = notify.selected.as_ref().filter(|selected| !selected.items.is_empty() && first <= last);
    let Some(items) = wanted.map(|selected| selected.items.clone()) else { return Ok(()) };
    let range = (SequenceNumber::Number(first), SequenceNumber::Number(last));
    let set = SequenceSet::Ranges(vec![range]);
    let fetch = Fetch { set, uid: true, items, changed_since: None, vanished: false, partial: None };
    match Box::pin(fetch::run(context, &fetch)).await {
        Err(CommandError::Refused(status)) => {
            tracing::debug!(?status, "cannot send data of new messages");
            Ok(())
        }
        sent => sent.map(drop),
    }
}

/// Returns the UIDNEXT of the open mailbox as the client knows it.
fn next_uid(context: &CommandContext<'_>) -> u32 {
    context.session.selected.as_ref().map_or(1, |selected| selected.client_view.uid_next)
}

/// Reads all mailboxes for which the client has requested events, and reports their changes. Changes to the
/// messages of the open mailbox are left to [`report_open`].
pub(crate) async fn report_others(context: &mut CommandContext<'_>) -> CommandResult<()> {
    let Some(mut notify) = context.session.notify.take() else { return Ok(()) };
    let reported = match compare(context, &mut notify).await {
        Err(CommandError::Refused(status)) if status.code.as_deref() == Some(OVERFLOW) => {
            // RFC 5465 §5.8: the server goes on as after `NOTIFY NONE`.
            StatusResponse::ok_with(OVERFLOW, "Too many mailboxes for NOTIFY").write(context.out.buffer, "*");
            (notify.selected, notify.groups, notify.known) = (None, Vec::new(), BTreeMap::new());
            notify.held.shrink_to(0);
            Ok(())
        }
        reported => reported,
    };
    context.session.notify = Some(notify);
    reported
}

/// Reports what has changed in one mailbox.
pub(crate) async fn report_one(context: &mut CommandContext<'_>, mailbox: MailboxKey) -> CommandResult<()> {
    let counters = match context.imap.store.status(mailbox.account, mailbox.mailbox).await {
        Ok(counters) => counters,
        Err(Error::NotFound(_)) => return report_others(context).await,
        Err(error) => return Err(error.into()),
    };
    let Some(notify) = &mut context.session.notify else { return Ok(()) };
    // The watch of a mailbox outlives the user's right to read it.
    let found =
        notify.known.iter_mut().find(|(_, known)| known.mailbox == Some(mailbox) && known.counters.is_some());
    let Some((name, known)) = found else { return Ok(()) };
    let before = known.clone();
    known.counters = Some(counters);
    let name = name.clone();
    let now = known.clone();
    write_changed_status(context, &name, &before, &now).await
}

async fn compare(context: &mut CommandContext<'_>, notify: &mut Notify) -> CommandResult<()> {
    let (now, held) = read(context, notify).await?;
    let before = std::mem::replace(&mut notify.known, now);
    let _held_before = std::mem::replace(&mut notify.held, held);
    let own = std::mem::take(&mut notify.own_changes);
    let now = &notify.known;
    let names: HashMap<_, _> = now.iter().filter_map(|(name, known)| Some((known.mailbox?, name))).collect();
    let mut renamed = BTreeMap::new();
    for (name, known) in &before {
        if let Some(other) =
            known.mailbox.and_then(|mailbox| names.get(&mailbox)).filter(|other| **other != name)
        {
            renamed.insert(*other, name);
        }
    }
    let mut pacer = Pacer::new();
    for (name, known) in now {
        pacer.step().await;
        let old = renamed.get(name).copied();
        let was = before.get(name);
        let exists_anew = known.mailbox.is_some() && was.is_none_or(|was| was.mailbox.is_none());
        // Renaming a mailbox also renames its children. The client is notified only of the parent's rename.
        let moved_along = old.is_some_and(|old| {
            let parent = name.parent();
            let old_parent = old.parent();
            parent.is_some_and(|parent| {
                old_parent.is_some() && renamed.get(&parent).copied() == old_parent.as_ref()
            })
        });
        let children_changed = was.is_some_and(|was| was.has_children != known.has_children);
        let names = known.events.names && !moved_along && (exists_anew || children_changed);
        let subscriptions =
            known.events.subscriptions && was.is_some_and(|was| was.subscribed != known.subscribed);
        if (names || subscriptions) && !own.contains(name.as_str()) {
            write_list(
                context,
                name,
                known,
                old.filter(|_| exists_anew).map_or(Listing::Plain, Listing::Renamed),
            );
        }
        if let Some(was) = was.or_else(|| before.get(old?)) {
            write_metadata(
                context,
                name.as_str(),
                &was.metadata,
                &known.metadata,
                own.contains(name.as_str()),
            );
            write_changed_status(context, name, was, known).await?;
        }
        context.out.drain().await?;
    }
    let old_names: HashSet<_> = renamed.values().collect();
    for (name, was) in &before {
        let is_gone = now.get(name).is_none_or(|found| found.mailbox.is_none()) && was.mailbox.is_some();
        let was_renamed = old_names.contains(&name);
        if is_gone && was.events.names && !was_renamed && !own.contains(name.as_str()) {
            let gone = KnownMailbox { mailbox: None, subscribed: false, has_children: false, ..was.clone() };
            write_list(context, name, now.get(name).unwrap_or(&gone), Listing::Plain);
            context.out.drain().await?;
        }
    }
    if notify.wants_server_metadata() {
        let metadata = server_metadata(context).await?;
        let is_own = own.contains("");
        write_metadata(context, "", &notify.server_metadata, &metadata, is_own);
        notify.server_metadata = metadata;
    }
    Ok(())
}

/// Writes the names of annotations that have changed (RFC 5464 §4.4.2).
fn write_metadata(
    context: &mut CommandContext<'_>,
    mailbox: &str,
    before: &[KnownAnnotation],
    now: &[KnownAnnotation],
    is_own: bool,
) {
    let differing = |one: &[KnownAnnotation], other: &[KnownAnnotation]| {
        let names = one.iter().filter(|entry| !other.contains(entry)).map(|(name, _)| name.clone());
        names.collect::<Vec<_>>()
    };
    let mut names = differing(now, before);
    names.extend(differing(before, now));
    names.sort_unstable();
    names.dedup();
    if names.is_empty() || is_own {
        return;
    }
    let encoding = context.session.enabled.names();
    context.out.buffer.extend_from_slice(b"* METADATA ");
    writer::mailbox(context.out.buffer, mailbox, encoding);
    for name in names {
        context.out.buffer.push(b' ');
        writer::astring(context.out.buffer, name.as_bytes());
    }
    context.out.buffer.extend_from_slice(b"\r\n");
}

fn is_open(context: &CommandContext<'_>, known: &KnownMailbox) -> bool {
    let open = context.session.selected.as_ref().map(|selected| selected.key());
    open.is_some() && open == known.mailbox
}

/// Writes the status if a requested event has happened. Skips the open mailbox, because other responses
/// report its changes.
async fn write_changed_status(
    context: &mut CommandContext<'_>,
    name: &MailboxName,
    was: &KnownMailbox,
    known: &KnownMailbox,
) -> CommandResult<()> {
    let (Some(before), Some(now)) = (&was.counters, &known.counters) else { return Ok(()) };
    let messages = (before.uid_validity, before.uid_next, before.messages)
        != (now.uid_validity, now.uid_next, now.messages);
    let flags = before.unseen != now.unseen || context.session.enabled.condstore;
    let flags = flags && known.events.flags && before.highest_modseq != now.highest_modseq;
    if (messages || flags) && !is_open(context, known) {
        write_status(context, name, known).await?;
    }
    Ok(())
}

async fn write_status(
    context: &mut CommandContext<'_>,
    name: &MailboxName,
    known: &KnownMailbox,
) -> CommandResult<()> {
    let (Some(mailbox), Some(_)) = (known.mailbox, &known.counters) else { return Ok(()) };
    let mut items = vec![StatusItem::Messages, StatusItem::UidNext, StatusItem::UidValidity];
    if known.events.flags {
        items.push(StatusItem::Unseen);
    }
    if context.session.enabled.condstore {
        items.push(StatusItem::HighestModSeq);
    }
    match status::respond(context, name.as_str(), mailbox, &items).await {
        // The mailbox was deleted in the meantime.
        Err(CommandError::Refused(_)) => Ok(()),
        written => written,
    }
}

enum Listing<'n> {
    Plain,
    NoAccess,
    Renamed(&'n MailboxName),
}

fn write_list(
    context: &mut CommandContext<'_>,
    name: &MailboxName,
    known: &KnownMailbox,
    listing: Listing<'_>,
) {
    let names = context.session.enabled.names();
    let out = &mut *context.out.buffer;
    out.extend_from_slice(b"* LIST (");
    if matches!(listing, Listing::NoAccess) {
        out.extend_from_slice(b"\\NoAccess ");
    }
    if known.mailbox.is_none() {
        out.extend_from_slice(b"\\NonExistent ");
    }
    out.extend_from_slice(if known.has_children { b"\\HasChildren" } else { b"\\HasNoChildren" });
    if known.subscribed {
        out.extend_from_slice(b" \\Subscribed");
    }
    out.extend_from_slice(b") \"/\" ");
    writer::mailbox(out, name.as_str(), names);
    if let Listing::Renamed(old) = listing {
        out.extend_from_slice(b" (\"OLDNAME\" (");
        writer::mailbox(out, old.as_str(), names);
        out.extend_from_slice(b"))");
    }
    out.extend_from_slice(b"\r\n");
}
