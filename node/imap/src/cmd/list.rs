//! LIST with the options of LIST-EXTENDED, LIST-STATUS and SPECIAL-USE (RFC 9051 §6.3.9, RFC 5258,
//! RFC 5819, RFC 6154).

use std::collections::HashMap;

use sterna_node_mailbox::mailbox_name::{self, NameEncoding};
use sterna_node_mailbox::pacer::Pacer;
use sterna_storage_mail::mailstore::{MailboxName, Reading, Rights};
use sterna_storage_types::MailboxKey;

use super::context::CommandContext;
use super::list_pattern::Pattern;
use super::mailbox_tree::{MailboxNode, MailboxTree};
use super::{acl, metadata, status};
use crate::codec::command::{List, ListSelection};
use crate::codec::writer;
use crate::response::{CommandError, CommandResult, StatusResponse};

/// Number of mailboxes whose counters are read together.
const STATUS_BATCH: usize = 256;

/// Lists the mailboxes that match.
pub(super) async fn run(context: &mut CommandContext<'_>, listed: Rights, list: List) -> CommandResult {
    let encoding = context.session.enabled.names();
    if !list.extended && list.patterns.iter().all(Vec::is_empty) {
        // An empty pattern requests the hierarchy separator and the root.
        context.out.buffer.extend_from_slice(b"* LIST (\\Noselect) \"/\" \"\"\r\n");
        return Ok(StatusResponse::ok("LIST completed"));
    }
    let patterns = patterns(&list.reference, &list.patterns, encoding);
    if context.imap.store.gains_by_preparing() {
        let reading = Reading::Mailboxes(context.user(), !list.returns.status.is_empty());
        context.imap.store.prepare(reading).await?;
    }
    let names = MailboxTree::read(context, listed, &patterns).await?;
    let matched = names.matching(&patterns).await?;
    let mut pacer = Pacer::new();
    let mut counters = HashMap::new();
    for (at, (name, node)) in names.names.iter().filter(|(name, _)| matched.contains(name)).enumerate() {
        pacer.step().await;
        if !list.returns.status.is_empty() && at.is_multiple_of(STATUS_BATCH) {
            let following = names.names.range(name..).filter(|(name, _)| matched.contains(name));
            let keys: Vec<_> = following.take(STATUS_BATCH).filter_map(|(_, node)| node.key()).collect();
            // RFC 5819 §2: STATUS may be left out if it cannot be read.
            let read = context.imap.store.statuses(&keys).await.unwrap_or_default();
            counters = keys.into_iter().zip(read).collect();
        }
        let children =
            list.select.recursive_match && names.any_below(name, |_, below| satisfies(below, list.select));
        let hidden_child = children
            && names
                .any_below(name, |other, below| satisfies(below, list.select) && !matched.contains(other));
        if !(satisfies(node, list.select) || hidden_child) {
            continue;
        }
        let (account, rights) = node.access;
        let is_deleted = node.key().is_some_and(|key| matches!(counters.get(&key), Some(None)));
        let lacks_status = !list.returns.status.is_empty() && (is_deleted || !rights.contains(Rights::READ));
        ListResponse { name, node, list: &list, children, lacks_status }.write(context);
        context.out.drain().await?;
        let Some(mailbox) = node.mailbox.as_ref().filter(|_| satisfies(node, list.select)) else { continue };
        if list.returns.my_rights {
            acl::write_my_rights(context, name.as_str(), rights);
        }
        if !list.returns.metadata.is_empty() {
            metadata::write_listed(context, name.as_str(), node, &list.returns.metadata).await?;
        }
        if !list.returns.status.is_empty() && rights.contains(Rights::READ) {
            // RFC 5819 §2: the STATUS response follows its LIST response. It is omitted for a mailbox that
            // was deleted meanwhile, and for a mailbox that is listed only because of its children (§3).
            let mailbox = MailboxKey { account, mailbox: mailbox.id };
            let Some(Some(counters)) = counters.remove(&mailbox) else { continue };
            let subject = status::Subject { name: name.as_str(), mailbox, rights };
            match status::respond(context, subject, counters, &list.returns.status).await {
                Err(CommandError::Refused(_)) | Ok(()) => {}
                Err(error) => return Err(error),
            }
        }
    }
    Ok(StatusResponse::ok("LIST completed"))
}

/// Compiles the client's patterns, and drops patterns that cannot match any name.
pub(super) fn patterns(reference: &[u8], patterns: &[Vec<u8>], encoding: NameEncoding) -> Vec<Pattern> {
    let Ok(reference) = mailbox_name::decode(reference, encoding) else { return Vec::new() };
    let decoded = patterns.iter().filter(|pattern| !pattern.is_empty());
    let decoded = decoded.filter_map(|pattern| mailbox_name::decode(pattern, encoding).ok());
    decoded.filter_map(|pattern| Pattern::new(&reference, &pattern)).collect()
}

fn satisfies(node: &MailboxNode, select: ListSelection) -> bool {
    if select.special_use && node.mailbox.as_ref().is_none_or(|mailbox| mailbox.special_use.is_none()) {
        return false;
    }
    match select.subscribed {
        true => node.subscribed,
        // A superior of an existing mailbox is listed too, although it cannot be selected.
        false => node.mailbox.is_some() || node.has_children,
    }
}

struct ListResponse<'l> {
    name: &'l MailboxName,
    node: &'l MailboxNode,
    list: &'l List,
    children: bool,
    /// Whether STATUS was requested, but the mailbox cannot be selected (RFC 5819 §2).
    lacks_status: bool,
}

impl ListResponse<'_> {
    fn write(&self, context: &mut CommandContext<'_>) {
        let enabled = context.session.enabled;
        let out = &mut *context.out.buffer;
        out.extend_from_slice(b"* LIST (");
        if self.node.mailbox.is_none() {
            let extended = self.list.extended || enabled.rev2;
            out.extend_from_slice(if extended { b"\\NonExistent " } else { b"\\Noselect " });
        } else if self.lacks_status {
            out.extend_from_slice(b"\\NoSelect ");
        }
        out.extend_from_slice(if self.node.has_children { b"\\HasChildren" } else { b"\\HasNoChildren" });
        if self.node.subscribed && (self.list.select.subscribed || self.list.returns.subscribed) {
            out.extend_from_slice(b" \\Subscribed");
        }
        if let Some(special_use) = self.node.mailbox.as_ref().and_then(|mailbox| mailbox.special_use) {
            out.push(b' ');
            out.extend_from_slice(special_use.attribute().as_bytes());
        }
        out.extend_from_slice(b") \"/\" ");
        writer::mailbox(out, self.name.as_str(), enabled.names());
        if self.children {
            out.extend_from_slice(match (self.list.select.subscribed, self.list.select.special_use) {
                (true, true) => b" (\"CHILDINFO\" (\"SUBSCRIBED\" \"SPECIAL-USE\"))".as_slice(),
                (true, false) => b" (\"CHILDINFO\" (\"SUBSCRIBED\"))",
                (false, _) => b" (\"CHILDINFO\" (\"SPECIAL-USE\"))",
            });
        }
        out.extend_from_slice(b"\r\n");
    }
}
