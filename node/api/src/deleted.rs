//! Deleted mail that can be restored, and the legal hold that keeps it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sterna_storage_mail::mailstore::{DeletedMail, LegalHold, LegalHolds, MailboxName};
use sterna_storage_types::{Address, Timestamp};

use super::text_schemas::AddressText;
use super::typed_address::TypedAddress;

/// A mailbox from which messages were deleted.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct DeletedMailView {
    /// Id of the mailbox.
    pub id: u64,
    /// Name of the mailbox. For a deleted mailbox, this is the last name that it had.
    pub name: MailboxName,
    /// Its UIDVALIDITY.
    pub uid_validity: u32,
    /// Whether the mailbox itself was deleted.
    pub mailbox_deleted: bool,
    /// Messages that can be restored.
    pub messages: u64,
    /// Messages that are recalled or in quarantine. Only the admin token learns of them, and can export them.
    pub withheld: u64,
    /// When the last of them was deleted, in milliseconds since 1970.
    pub at: Timestamp,
}

impl From<DeletedMail> for DeletedMailView {
    fn from(found: DeletedMail) -> Self {
        let DeletedMail { mailbox, name, uid_validity, is_deleted, messages, withheld, last } = found;
        Self { id: mailbox.0, name, uid_validity, mailbox_deleted: is_deleted, messages, withheld, at: last }
    }
}

/// A message that can be restored.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct DeletedMessageView {
    /// UID that the message had before it was deleted.
    pub uid: u32,
    /// When it was deleted, in milliseconds since 1970.
    pub at: Timestamp,
    /// When it arrived, in milliseconds since 1970.
    pub internal_date: Timestamp,
    /// Address of its first author; empty if unknown.
    pub from: String,
    /// Its subject; empty if unknown.
    pub subject: String,
    /// Its size.
    pub size_octets: u64,
}

/// Selects the deleted messages of a mailbox to restore. An empty request restores all of them.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct UndeleteRequest {
    /// Restore only the messages with these UIDs.
    pub uids: Option<Vec<u32>>,
    /// Restore only messages that were deleted since this time, in milliseconds since 1970.
    pub since: Option<Timestamp>,
    /// Mailbox that receives the messages; it is created if necessary. Defaults to the name of the mailbox
    /// from which the messages were deleted.
    pub into: Option<MailboxName>,
    /// Cursor: the `next` value returned with the previous response.
    pub after: Option<u32>,
}

/// What one request has restored.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct UndeletedView {
    /// Number of messages.
    pub restored: u64,
    /// Mailbox that received the messages.
    pub mailbox: MailboxName,
    /// Value of `after` for the next request; absent if nothing is left.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<u32>,
}

/// The legal holds of an account. They keep all mail that the account deletes.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
pub struct HoldView {
    /// Whether any hold is in force.
    pub held: bool,
    /// When the oldest hold in force began, in milliseconds since 1970.
    pub created: Option<Timestamp>,
    /// The names of the holds in force, newest first, separated by `; `.
    pub reason: Option<String>,
    /// All holds, also the released ones, oldest first.
    #[serde(default)]
    pub holds: Vec<NamedHoldView>,
}

impl From<LegalHolds> for HoldView {
    fn from(holds: LegalHolds) -> Self {
        let (created, reason) = holds.summary().map(|summary| (summary.since, summary.reason)).unzip();
        Self {
            held: holds.is_held(),
            created,
            reason,
            holds: holds.list.into_iter().map(Into::into).collect(),
        }
    }
}

/// One legal hold.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct NamedHoldView {
    /// Its name.
    pub name: String,
    /// When it began, in milliseconds since 1970.
    pub created: Timestamp,
    /// The account that began it, or `admin token`. Sterna 1.1 did not store that.
    pub created_by: Option<String>,
    /// When it was released; absent while it is in force.
    pub released: Option<Timestamp>,
    /// The account that released it, or `admin token`.
    pub released_by: Option<String>,
}

impl From<LegalHold> for NamedHoldView {
    fn from(hold: LegalHold) -> Self {
        let (released, released_by) = hold.release.unzip();
        Self { name: hold.name, created: hold.since, created_by: hold.begun_by, released, released_by }
    }
}

/// A legal hold with its account.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct AccountHoldView {
    /// Address of the account.
    pub address: Address,
    /// The hold.
    #[serde(flatten)]
    pub hold: NamedHoldView,
}

/// A legal hold to begin.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NewHoldView {
    /// Its name, such as that of a case.
    pub reason: String,
}

/// Selects one of an account's legal holds.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct HoldQuery {
    /// Name of the hold. Default: the only one.
    pub name: Option<String>,
}

/// Selects legal holds of all accounts.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema, clap::Args)]
#[serde(default, deny_unknown_fields)]
pub struct HoldsQuery {
    /// Only the holds with this name.
    #[arg(long)]
    pub name: Option<String>,
    /// Also the released holds.
    #[arg(long)]
    pub released: bool,
    /// Cursor: the `next` value returned with the previous page.
    #[arg(skip)]
    pub after: Option<String>,
    /// Number of accounts to read, up to 500.
    #[arg(skip)]
    pub limit: Option<usize>,
}

/// Selects one of the deleted accounts that had an address.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct DeletedAccountQuery {
    /// Id of the account. Default: the one that was deleted last.
    pub id: Option<u64>,
}

/// Selects a deleted account, and how it comes back.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct AccountRestoreQuery {
    /// Id of the account. Default: the one that was deleted last.
    pub id: Option<u64>,
    /// Whether to restore it only for its mail: suspended, without forwarding and active mail filter, and outside
    /// its former groups.
    pub suspended: bool,
    /// Address that is to get its mail. Nothing is restored unless the account can share its folders with it.
    #[schemars(with = "Option<AddressText>")]
    pub colleague: Option<TypedAddress>,
}
