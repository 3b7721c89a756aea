//! SUBSCRIBE and UNSUBSCRIBE (RFC 9051 §6.3.7 and §6.3.8).

use sterna_storage_types::Error;

use super::access::Permitted;
use super::context::CommandContext;
use crate::response::{CommandError, CommandResult, StatusResponse};

/// Adds the name to the subscriptions or removes it. Names stay subscribed when their mailbox is deleted. A
/// name without a mailbox can be unsubscribed, but not subscribed.
pub(super) async fn run(
    context: &mut CommandContext<'_>,
    named: Permitted,
    subscribed: bool,
) -> CommandResult {
    let done = completed(subscribed);
    let store = &context.imap.store;
    let user = context.user();
    if named.path.is_shared() {
        // Mailboxes of other accounts are subscribed by default, so the store records only the mailboxes from
        // which the user has unsubscribed.
        return match context.find(named).await {
            Ok(found) => {
                store.set_shared_subscribed(user, found.key(), subscribed).await?;
                Ok(done)
            }
            Err(CommandError::Refused(_)) if !subscribed => Ok(done),
            Err(error) => Err(error),
        };
    }
    let name = match store.mailbox(user, &named.path.name).await {
        Ok(mailbox) => mailbox.name,
        Err(Error::NotFound(_)) if !subscribed => named.path.name,
        Err(error) => return Err(error.into()),
    };
    store.set_subscribed(user, &name, subscribed).await?;
    Ok(done)
}

pub(super) fn completed(subscribed: bool) -> StatusResponse {
    StatusResponse::ok(if subscribed { "SUBSCRIBE completed" } else { "UNSUBSCRIBE completed" })
}
