//! CREATE (RFC 9051 §6.3.4), optionally with a special-use attribute (RFC 6154 §3).

use sterna_node_mailbox::object_id;
use sterna_storage_mail::mailstore::SpecialUse;

use super::access::Permitted;
use super::context::CommandContext;
use crate::response::{CommandResult, StatusResponse};

/// Creates the mailbox and its missing superiors.
pub(super) async fn run(
    context: &mut CommandContext<'_>,
    target: Permitted,
    uses: &[String],
) -> CommandResult {
    let path = target.path;
    let special_use = match uses {
        [] => None,
        [one] => Some(special_use(one).ok_or_else(|| refused("Unknown special use"))?),
        _ => return Err(refused("A mailbox has one special use").into()),
    };
    if special_use.is_some() && path.is_shared() {
        return Err(refused("Special uses are for your own mailboxes").into());
    }
    let created = context.imap.store.create_mailbox(path.account, &path.name, special_use).await?;
    let id = object_id::mailbox(path.account, created.uid_validity);
    Ok(StatusResponse::ok_with(format!("MAILBOXID ({id})"), "CREATE completed"))
}

fn refused(why: &'static str) -> StatusResponse {
    StatusResponse::no("USEATTR", why)
}

/// Parses a special-use attribute. `\All` and `\Flagged` are rejected, because a mailbox with one of these
/// attributes would have to show the messages of other mailboxes.
fn special_use(attribute: &str) -> Option<SpecialUse> {
    Some(match attribute {
        "ARCHIVE" => SpecialUse::Archive,
        "DRAFTS" => SpecialUse::Drafts,
        "JUNK" => SpecialUse::Junk,
        "SENT" => SpecialUse::Sent,
        "SNOOZED" => SpecialUse::Snoozed,
        "TRASH" => SpecialUse::Trash,
        _ => return None,
    })
}
