//! The reset of a stolen account, and what waits for its owner's confirmation.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The reset of a stolen account.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SecureRequest {
    /// The new password.
    pub password: String,
}

/// What the reset of an account has found.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct SecuredView {
    /// Names of the app passwords that are deleted.
    pub app_passwords: Vec<String>,
    /// Names of the API tokens that are deleted.
    pub tokens: Vec<String>,
    /// The recovery address that is deleted.
    pub recovery_address: Option<String>,
    /// Whether a second factor is removed.
    pub second_factor: bool,
    /// Number of the account's queued and scheduled messages, which are on hold.
    pub held_messages: u64,
    /// What is paused.
    pub paused: Vec<PausedView>,
}

/// The kind of something that is paused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum PausedKind {
    /// A forwarding address in the account's settings.
    Forward,
    /// A mail filter script. The rules, the user's forwarding and the out-of-office reply are one script.
    Filter,
    /// The share of a folder, or without a name of all folders.
    Folder,
    /// The share of a calendar or an address book, or without a name of all calendars.
    Collection,
    /// The Reply-To and Bcc of an identity.
    Identity,
    /// A declared device, with its network as the name. It can only be confirmed.
    Device,
    /// Outside members that the account has added to a group.
    Members,
}

/// Something that has no effect until the account's owner confirms it.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct PausedView {
    /// Its id.
    pub id: String,
    /// Its kind.
    pub kind: PausedKind,
    /// Name of the script, folder, calendar, address book, identity or group; may be empty.
    pub name: String,
    /// Who gets mail or rights by it. That of a script or an identity is shown only with `mail_access`, or to the owner.
    pub to: Vec<String>,
}

/// The decision about something that is paused.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PauseDecision {
    /// Its id.
    pub id: String,
    /// Whether it takes effect again. Otherwise it is deleted.
    pub confirm: bool,
    /// The account's password. Only the webmail needs it.
    pub password: Option<String>,
    /// Code of the second factor, with `password`.
    pub code: Option<String>,
}
