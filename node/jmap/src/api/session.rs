//! The session object (RFC 8620 §2).

use serde_json::{Value, json};
use sterna_storage_stores::directory::Account;

use super::capabilities;
use crate::context::JmapContext;
use crate::protocol::ids;
use crate::store::state;

/// Returns the session object. All URLs in it are absolute and begin with `base`, because some clients do not
/// accept relative URLs.
pub(crate) fn session(context: &JmapContext, account: &Account, base: &str) -> Value {
    let message_octets = context.message_octets();
    let id = ids::account(account.id);
    let address = account.address.to_string();
    let mut session = json!({
        "capabilities": capabilities::server(message_octets, base),
        "accounts": {
            &id: {
                "name": address,
                "isPersonal": true,
                "isReadOnly": false,
                "accountCapabilities": capabilities::account(message_octets),
            },
        },
        "primaryAccounts": capabilities::primary_accounts(&id),
        "username": address,
        "apiUrl": format!("{base}/jmap/api"),
        "downloadUrl": format!("{base}/jmap/download/{{accountId}}/{{blobId}}/{{name}}?type={{type}}"),
        "uploadUrl": format!("{base}/jmap/upload/{{accountId}}/"),
        "eventSourceUrl": format!("{base}/jmap/eventsource?types={{types}}&closeafter={{closeafter}}&ping={{ping}}"),
    });
    if let Some(push) = &context.services.push {
        session["capabilities"][capabilities::VAPID] = json!({"applicationServerKey": push.public_key()});
    }
    session["state"] = state::of_content(&session).into();
    session
}
