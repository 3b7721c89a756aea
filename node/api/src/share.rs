//! The users that an account shares its mailboxes with.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sterna_storage_mail::mailstore::{MailboxName, Rights};

/// An entry of an access control list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ShareView {
    /// The shared mailbox, or `null` for all mailboxes. Child mailboxes inherit the entry, unless they have
    /// entries of their own.
    pub mailbox: Option<MailboxName>,
    /// Address of a user or a group, or `anyone` for everyone in the domain.
    pub with: String,
    /// Whether this entry denies the rights. The user then lacks them even if other entries grant them.
    pub negative: bool,
    /// A letter for each right (RFC 4314).
    pub rights: Rights,
    /// Whether `p` lets the user send on behalf of the person that owns the mailbox.
    #[serde(default)]
    pub on_behalf: bool,
    /// Whether the share grants nothing at present, because its user or its owner has moved to another domain.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub paused: bool,
}

/// Sets the rights of one user.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ShareChange {
    /// The mailbox; `null` for all mailboxes of the account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mailbox: Option<MailboxName>,
    /// Address of a user or a group, or `anyone` for everyone in the domain.
    pub with: String,
    /// Whether to deny these rights. The user then lacks them even if other entries grant them.
    #[serde(default)]
    pub negative: bool,
    /// The rights that replace the user's current rights. If empty, the mailbox is no longer shared with the
    /// user.
    pub rights: Rights,
    /// Whether the user may send on behalf of the person that owns the account. That needs `p`, on INBOX or on all
    /// mailboxes, and is not for `anyone`. If absent, such a `p` grants it, unless the account is suspended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on_behalf: Option<bool>,
}

/// Result of repairing an account's access control lists.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct SharesRepaired {
    /// Number of entries that were removed because they referred to deleted accounts.
    pub removed: usize,
}
