//! LSUB (RFC 3501 §6.3.9), for clients without LIST (SUBSCRIBED).

use sterna_node_mailbox::pacer::Pacer;
use sterna_storage_mail::mailstore::Rights;

use super::context::CommandContext;
use super::list::patterns;
use super::mailbox_tree::MailboxTree;
use crate::codec::writer;
use crate::response::{CommandResult, StatusResponse};

/// Lists subscribed names. A pattern with `%` may match an unsubscribed parent but not its subscribed child.
/// The parent is then listed as `\Noselect`.
pub(super) async fn run(
    context: &mut CommandContext<'_>,
    listed: Rights,
    reference: &[u8],
    pattern: &[u8],
) -> CommandResult {
    let encoding = context.session.enabled.names();
    if pattern.is_empty() {
        context.out.buffer.extend_from_slice(b"* LSUB (\\Noselect) \"/\" \"\"\r\n");
        return Ok(StatusResponse::ok("LSUB completed"));
    }
    let patterns = patterns(reference, &[pattern.to_vec()], encoding);
    let names = MailboxTree::read(context, listed, &patterns).await?;
    let matched = names.matching(&patterns).await?;
    let mut pacer = Pacer::new();
    for (name, node) in names.names.iter().filter(|(name, _)| matched.contains(name)) {
        pacer.step().await;
        let hides = || names.any_below(name, |other, below| below.subscribed && !matched.contains(other));
        let attributes = match node.subscribed {
            true => "",
            false if pattern.contains(&b'%') && hides() => "\\Noselect",
            false => continue,
        };
        writer::text(context.out.buffer, format_args!("* LSUB ({attributes}) \"/\" "));
        writer::mailbox(context.out.buffer, name.as_str(), encoding);
        context.out.buffer.extend_from_slice(b"\r\n");
        context.out.drain().await?;
    }
    Ok(StatusResponse::ok("LSUB completed"))
}
