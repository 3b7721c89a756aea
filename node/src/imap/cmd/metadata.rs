//! GETMETADATA and SETMETADATA (RFC 5464). An annotation belongs either to a mailbox or to the server as a
//! whole. Each user can set private server annotations. The only shared server annotation is the
//! administrators' address.

use sterna_storage::Error;
use sterna_storage::limits::METADATA_VALUE_OCTETS;
use sterna_storage::mailstore::{MetadataChange, MetadataEntry, Rights};
use sterna_storage::types::MailboxKey;

use super::access::{FoundMailbox, nonexistent};
use super::context::CommandContext;
use crate::imap::codec::command::{GetMetadata, MetadataDepth, MetadataName};
use crate::imap::codec::writer;
use crate::imap::response::{CommandResult, StatusResponse};

/// Access to annotations requires at least one of these rights (RFC 5464 §3.3).
const ANY_OF: Rights =
    Rights::READ.union(Rights::SEEN).union(Rights::WRITE).union(Rights::INSERT).union(Rights::POST);

/// GETMETADATA.
pub(super) async fn get(call: &mut CommandContext<'_>, command: &GetMetadata) -> CommandResult {
    let (name, known) = match command.mailbox.is_empty() {
        true => (String::new(), of_server(call).await?),
        false => {
            let found = find(call, &command.mailbox).await?;
            (found.path.to_string(), of_mailbox(call, found.key()).await?)
        }
    };
    let most = command.max_octets.map_or(usize::MAX, |most| most as usize);
    let (mut longest, mut written) = (None, Vec::new());
    for wanted in &command.entries {
        let mut matching = known.iter().filter(|entry| is_below(wanted, entry, command.depth)).peekable();
        if matching.peek().is_none() && command.depth == MetadataDepth::Entry && !wanted.path.is_empty() {
            written.push((prefixed(wanted.is_private, &wanted.path), None));
        }
        for entry in matching {
            let (name, octets) = (prefixed(entry.user.is_some(), &entry.name), entry.value.len());
            if octets > most {
                longest = longest.max(Some(octets));
            } else if written.iter().all(|(other, _)| *other != name) {
                written.push((name, Some(&entry.value)));
            }
        }
    }
    write(call, &name, &written);
    Ok(match longest {
        Some(octets) => {
            StatusResponse::ok_with(format!("METADATA LONGENTRIES {octets}"), "GETMETADATA completed")
        }
        None => StatusResponse::ok("GETMETADATA completed"),
    })
}

/// SETMETADATA.
pub(super) async fn set(
    call: &mut CommandContext<'_>,
    raw: &[u8],
    values: Vec<(MetadataName, Option<Vec<u8>>)>,
) -> CommandResult {
    let user = call.user();
    if values.iter().any(|(name, _)| name.path.is_empty()) {
        return Err(StatusResponse::bad("/private and /shared have no value").into());
    }
    let shares = values.iter().any(|(name, _)| !name.is_private);
    let (account, mailbox) = match raw.is_empty() {
        true if shares => {
            let text = "Shared annotations of the server cannot be changed";
            return Err(StatusResponse::no("NOPERM", text).into());
        }
        true => (user, None),
        false => {
            let found = find(call, raw).await?;
            if shares && !found.rights.contains(Rights::WRITE) {
                return Err(StatusResponse::no("NOPERM", "Shared annotations need the right w").into());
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
    match call.context.store.change_metadata(account, mailbox, &changes).await {
        Err(Error::TooLarge(_)) => {
            Err(StatusResponse::no("METADATA TOOMANY", "There are too many annotations").into())
        }
        changed => Ok(changed.map(|()| StatusResponse::ok("SETMETADATA completed"))?),
    }
}

/// Writes the annotations of a mailbox for LIST (RFC 9590). Annotations that are not set are written as NIL.
pub(super) async fn write_listed(
    call: &mut CommandContext<'_>,
    name: &str,
    (mailbox, rights): (MailboxKey, Rights),
    wanted: &[MetadataName],
) -> CommandResult<()> {
    if !rights.has_any(ANY_OF) {
        return Ok(());
    }
    let known = of_mailbox(call, mailbox).await?;
    let value = |wanted: &MetadataName| {
        let found = known.iter().find(|entry| is_below(wanted, entry, MetadataDepth::Entry));
        (prefixed(wanted.is_private, &wanted.path), found.map(|entry| &entry.value))
    };
    let entries: Vec<_> = wanted.iter().map(value).collect();
    write(call, name, &entries);
    Ok(())
}

async fn find(call: &CommandContext<'_>, raw: &[u8]) -> CommandResult<FoundMailbox> {
    let found = call.find(raw, Rights::LOOKUP).await?;
    if found.rights.has_any(ANY_OF) { Ok(found) } else { Err(nonexistent().into()) }
}

async fn of_mailbox(call: &CommandContext<'_>, mailbox: MailboxKey) -> CommandResult<Vec<MetadataEntry>> {
    Ok(call.context.store.metadata(mailbox.account, Some(mailbox.mailbox), call.user()).await?)
}

async fn of_server(call: &CommandContext<'_>) -> CommandResult<Vec<MetadataEntry>> {
    let user = call.user();
    let mut entries = call.context.store.metadata(user, None, user).await?;
    // The address `postmaster` exists in every domain.
    let value = format!("mailto:postmaster@{}", call.session.account().address.domain()).into_bytes();
    entries.push(MetadataEntry { user: None, name: "/admin".into(), value });
    Ok(entries)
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
fn write(call: &mut CommandContext<'_>, mailbox: &str, entries: &[(String, Option<&Vec<u8>>)]) {
    if entries.is_empty() {
        return;
    }
    let names = call.session.enabled.names();
    let out = &mut *call.out.buffer;
    out.extend_from_slice(b"* METADATA ");
    writer::mailbox(out, mailbox, names);
    for (position, (name, value)) in entries.iter().enumerate() {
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
    out.extend_from_slice(b")\r\n");
}
