//! CLOSE and UNSELECT (RFC 9051 §6.4.1 and §6.4.2).

use sterna_storage_mail::mailstore::Rights;
use sterna_storage_types::Error;

use super::context::CommandContext;
use crate::response::{CommandResult, StatusResponse};

/// Closes the mailbox. CLOSE first removes messages marked `\Deleted`, without EXPUNGE responses.
pub(super) async fn run(context: &mut CommandContext<'_>, expunge: bool) -> CommandResult {
    let selected = context.session.selected();
    // Without the right to expunge, CLOSE only closes the mailbox (RFC 4314 §4).
    if expunge && !selected.read_only && selected.rights.contains(Rights::EXPUNGE) {
        // Other sessions may have marked messages as `\Deleted` since this session's last response.
        let view = context.session.selected().view.clone();
        match view.refresh().await {
            Ok(current) if current.deleted() > 0 => {
                let account = context.account();
                let mailbox = context.mailbox();
                context.imap.store.expunge(account, mailbox, None).await?;
            }
            Ok(_) | Err(Error::NotFound(_)) => {}
            Err(error) => return Err(error.into()),
        }
    }
    context.session.selected = None;
    Ok(StatusResponse::ok(if expunge { "CLOSE completed" } else { "UNSELECT completed" }))
}
