//! EXPUNGE and UID EXPUNGE (RFC 9051 §6.4.3 and §6.4.9).

use super::context::CommandContext;
use crate::codec::sequence_set::SequenceSet;
use crate::response::CommandResult;
use crate::session::selected::Expunges;

/// Removes messages marked `\Deleted`: all of them, or those in the UID set.
pub(super) async fn run(context: &mut CommandContext<'_>, set: Option<&SequenceSet>) -> CommandResult {
    let account = context.account();
    let mailbox = context.mailbox();
    let uids = match set {
        Some(set) => Some(context.session.selected().resolve_set(set, true)?),
        None => None,
    };
    context.imap.store.expunge(account, mailbox, uids.as_ref()).await?;
    context.try_refresh_and_send(Expunges::Send).await?;
    Ok(context.after_expunge("EXPUNGE completed"))
}
