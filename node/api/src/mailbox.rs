//! Mailboxes of an account.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sterna_storage_mail::mailstore::{Mailbox, MailboxName};

use super::message::ImportIdView;

/// A mailbox.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct MailboxView {
    /// Id of the mailbox; never reused within the account.
    pub id: u64,
    /// Full name, with `/` between levels.
    pub name: MailboxName,
    /// Special use as in LIST, such as `\Sent`.
    pub special_use: Option<String>,
    /// Whether the name is subscribed.
    pub subscribed: bool,
    /// UIDVALIDITY, which changes if the mailbox's UIDs are reassigned.
    pub uid_validity: u32,
}

impl From<Mailbox> for MailboxView {
    fn from(mailbox: Mailbox) -> Self {
        Self {
            id: mailbox.id.0,
            name: mailbox.name,
            special_use: mailbox.special_use.map(|special_use| special_use.attribute().to_owned()),
            subscribed: mailbox.subscribed,
            uid_validity: mailbox.uid_validity,
        }
    }
}

/// A mailbox to create, if it does not exist.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NewMailboxView {
    /// Full name, with `/` between levels. Missing parent mailboxes are created too.
    pub name: MailboxName,
    /// Whether to subscribe the name. An existing subscription stays.
    #[serde(default)]
    pub subscribe: bool,
    /// Whether to create the mailbox, or only subscribe its name.
    #[serde(default = "yes")]
    pub create: bool,
    /// Id under which the folder is recorded as imported. A look-up then returns this id as its `content`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub import_id: Option<ImportIdView>,
}

fn yes() -> bool {
    true
}
