//! GETMETADATA and SETMETADATA (RFC 5464). An annotation belongs either to a mailbox or to the server as a
//! whole. Each user can set private server annotations. The only shared server annotation is the
//! administrators' address.

use sterna_gateway_net::budget::Reservation;
use sterna_node_mailbox::memory;
use sterna_node_mailbox::pacer::Pacer;
use sterna_storage_mail::mailstore::{
    METADATA_OCTETS, METADATA_VALUE_OCTETS, MetadataChange, MetadataEntry, SpecialUse,
};
use sterna_storage_types::{Error, MailboxKey};

use super::access::{FoundMailbox, Permitted};
use super::context::CommandContext;
use super::mailbox_tree::MailboxNode;
use crate::codec::command::{GetMetadata, MetadataDepth, MetadataName};
use crate::codec::writer;
use crate::response::{CommandResult, StatusResponse};
use crate::session::requirements::ANNOTATIONS;

/// The private annotation that shows the special use of a mailbox (RFC 6154 §4). It is not stored.
const SPECIAL_USE: &str = "/specialuse";

/// GETMETADATA, of the server if no mailbox is named.
pub(super) async fn get(
    context: &mut CommandContext<'_>,
    named: Option<Permitted>,
    command: &GetMetadata,
) -> CommandResult {
    let (name, (known, _held)) = match named {
        None => (String::new(), of_server(context).await?),
        Some(named) => {
            let found = context.find(named).await?;
            let special_use = special_use(context, &found).await?;
            (found.path.to_string(), of_mailbox(context, found.key(), special_use).await?)
        }
    };
    let most = command.max_octets.map_or(usize::MAX, |most| most as usize);
    let mut longest = None;
    let mut written = Vec::new();
    let mut pacer = Pacer::new();
    for wanted in &command.entries {
        pacer.step().await;
        let mut matching = known.iter().filter(|entry| is_below(wanted, entry, command.depth)).peekable();
        if matching.peek().is_none() && command.depth == MetadataDepth::Entry && !wanted.path.is_empty() {
            written.push((prefixed(wanted.is_private, &wanted.path), None));
        }
        for entry in matching {
            let name = prefixed(entry.user.is_some(), &entry.name);
            let octets = entry.value.len();
            if octets > most {
                longest = longest.max(Some(octets));
            } else if written.iter().all(|(other, _)| *other != name) {
                written.push((name, Some(&entry.value)));
            }
        }
    }
    write(context, &name, &written).await?;
    Ok(match longest {
        Some(octets) => {
            StatusResponse::ok_with(format!("METADATA LONGENTRIES {octets}"), "GETMETADATA completed")
        }
        None => StatusResponse::ok("GETMETADATA completed"),
    })
}

/// SETMETADATA.
pub(super) async fn set(
    context: &mut CommandContext<'_>,
    named: Option<Permitted>,
    mut values: Vec<(MetadataName, Option<Vec<u8>>)>,
) -> CommandResult {
    let user = context.user();
    if values.iter().any(|(name, _)| name.path.is_empty()) {
        return Err(StatusResponse::bad("/private and /shared have no value").into());
    }
    let shares = values.iter().any(|(name, _)| !name.is_private);
    let (account, mailbox) = match named {
        None if shares => {
            let text = "Shared annotations of the server cannot be changed";
            return Err(StatusResponse::no("NOPERM", text).into());
        }
        None => (user, None),
        Some(named) => {
            let found = context.find(named).await?;
            for (name, value) in &mut values {
                if name.is_private && name.path == SPECIAL_USE {
                    let present = special_use(context, &found).await?.map_or("", SpecialUse::attribute);
                    if !value.take().unwrap_or_default().eq_ignore_ascii_case(present.as_bytes()) {
                        return Err(StatusResponse::no("USEATTR", "Only CREATE sets a special use").into());
                    }
                }
            }
            (found.path.account, Some(found.mailbox))
        }
    };
    if values.iter().flat_map(|(_, value)| value).any(|value| value.len() > METADATA_VALUE_OCTETS) {
        let code = format!("METADATA MAXSIZE {METADATA_VALUE_OCTETS}");
        return Err(StatusResponse::no(code, "The annotation is too long").into());
    }
    let change = |(name, value): (MetadataName, Option<Vec<u8>>)| MetadataChange {
        user: name.is_private.then_some(user),
        name: name.path,
        value,
    };
    let changes: Vec<_> = values.into_iter().map(change).collect();
    // The store reads the annotations that it changes.
    let _held = memory::hold(&context.imap.budget, METADATA_OCTETS).await?;
    match context.imap.store.change_metadata(account, mailbox, &changes).await {
        Err(Error::TooLarge(_)) => {
            Err(StatusResponse::no("METADATA TOOMANY", "There are too many annotations").into())
        }
        changed => Ok(changed.map(|()| StatusResponse::ok("SETMETADATA completed"))?),
    }
}

/// Writes the annotations of a mailbox for LIST (RFC 9590). Annotations that are not set are written as NIL.
pub(super) async fn write_listed(
    context: &mut CommandContext<'_>,
    name: &str,
    node: &MailboxNode,
    wanted: &[MetadataName],
) -> CommandResult<()> {
    let Some(mailbox) = node.key().filter(|_| ANNOTATIONS.is_met_by(node.access.1)) else { return Ok(()) };
    let (known, _held) = of_mailbox(context, mailbox, node.special_use()).await?;
    let value = |wanted: &MetadataName| {
        let found = known.iter().find(|entry| is_below(wanted, entry, MetadataDepth::Entry));
        (prefixed(wanted.is_private, &wanted.path), found.map(|entry| &entry.value))
    };
    let entries: Vec<_> = wanted.iter().map(value).collect();
    write(context, name, &entries).await
}

/// Returns the annotations that the user sees at a mailbox, or at the server, and the memory that they take.
pub(super) async fn read(
    context: &CommandContext<'_>,
    mailbox: Option<MailboxKey>,
) -> CommandResult<(Vec<MetadataEntry>, Reservation)> {
    let user = context.user();
    let budget = &context.imap.budget;
    // The shared annotations, and the user's own.
    let mut held = memory::hold(budget, 2 * METADATA_OCTETS).await?;
    let account = mailbox.map_or(user, |key| key.account);
    let entries = context.imap.store.metadata(account, mailbox.map(|key| key.mailbox), user).await?;
    held.shrink_to(entries.iter().map(|entry| entry.name.len() + entry.value.len()).sum());
    Ok((entries, held))
}

/// Returns the special use that LIST shows, which is none for the mailboxes of other accounts.
async fn special_use(
    context: &CommandContext<'_>,
    found: &FoundMailbox,
) -> CommandResult<Option<SpecialUse>> {
    match found.path.is_shared() {
        true => Ok(None),
        false => Ok(context.imap.store.mailbox(found.path.account, &found.path.name).await?.special_use),
    }
}

async fn of_mailbox(
    context: &CommandContext<'_>,
    mailbox: MailboxKey,
    special_use: Option<SpecialUse>,
) -> CommandResult<(Vec<MetadataEntry>, Reservation)> {
    let (mut entries, held) = read(context, Some(mailbox)).await?;
    // Earlier releases stored this annotation like any other.
    entries.retain(|entry| entry.user.is_none() || entry.name != SPECIAL_USE);
    entries.extend(special_use.map(|special_use| MetadataEntry {
        user: Some(context.user()),
        name: SPECIAL_USE.into(),
        value: special_use.attribute().into(),
    }));
    Ok((entries, held))
}

async fn of_server(context: &CommandContext<'_>) -> CommandResult<(Vec<MetadataEntry>, Reservation)> {
    let (mut entries, held) = read(context, None).await?;
    // The address `postmaster` exists in every domain.
    let value = format!("mailto:postmaster@{}", context.session.account().address.domain()).into_bytes();
    entries.push(MetadataEntry { user: None, name: "/admin".into(), value });
    Ok((entries, held))
}

/// Returns whether `entry` is the annotation `wanted`, or is at most `depth` levels below `wanted`.
fn is_below(wanted: &MetadataName, entry: &MetadataEntry, depth: MetadataDepth) -> bool {
    let Some(rest) = entry.name.strip_prefix(&wanted.path) else { return false };
    wanted.is_private == entry.user.is_some()
        && match depth {
            _ if rest.is_empty() => true,
            MetadataDepth::Entry => false,
            MetadataDepth::Children => rest.starts_with('/') && !rest[1..].contains('/'),
            MetadataDepth::All => rest.starts_with('/'),
        }
}

fn prefixed(is_private: bool, path: &str) -> String {
    format!("{}{path}", if is_private { "/private" } else { "/shared" })
}

/// Writes a METADATA response, unless there are no entries.
async fn write(
    context: &mut CommandContext<'_>,
    mailbox: &str,
    entries: &[(String, Option<&Vec<u8>>)],
) -> CommandResult<()> {
    if entries.is_empty() {
        return Ok(());
    }
    let names = context.session.enabled.names();
    let out = &mut *context.out.buffer;
    out.extend_from_slice(b"* METADATA ");
    writer::mailbox(out, mailbox, names);
    for (position, (name, value)) in entries.iter().enumerate() {
        context.out.drain().await?;
        let out = &mut *context.out.buffer;
        out.extend_from_slice(if position == 0 { b" (" } else { b" " });
        writer::astring(out, name.as_bytes());
        out.push(b' ');
        match value {
            Some(value) if value.contains(&0) => {
                writer::literal_head(out, value.len() as u64, true);
                out.extend_from_slice(value);
            }
            value => writer::nstring(out, value.map(Vec::as_slice)),
        }
    }
    context.out.buffer.extend_from_slice(b")\r\n");
    Ok(())
}
