//! Types for creating many accounts or aliases at once.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::reply::ErrorView;
use super::text_schemas::AddressText;
use super::typed_address::TypedAddress;

/// Maximum targets of all aliases that are created in one transaction. A single alias may have more.
///
/// Past the limit: the admin API rejects the import: `413`. `sterna alias import` sends several requests.
pub const IMPORTED_ALIAS_TARGETS: usize = 128;

/// An account to create. In an import with the command-line tool, each line of the input file describes one
/// such account.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ImportedAccountView {
    /// Its address; the domain must exist.
    #[schemars(with = "AddressText")]
    pub address: TypedAddress,
    /// The person's name.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub name: String,
    /// Password hash: argon2, or a hash from another mail server. Without a hash the account cannot log in
    /// yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password_hash: Option<String>,
    /// Quota of the account; 0 for no limit. Default: the domain's `default_quota_octets`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quota_octets: Option<u64>,
    /// Addresses to which its mail is forwarded. The account keeps a copy.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<AddressText>")]
    pub forward: Vec<TypedAddress>,
    /// Whether the user may log in; true by default. A suspended account still receives mail.
    #[serde(default = "is_enabled_by_default", skip_serializing_if = "Clone::clone")]
    pub enabled: bool,
    /// Telephone number at work, for the company's address book.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub phone: String,
    /// Mobile telephone number, for the company's address book.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub mobile: String,
    /// Job title, for the company's address book.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub title: String,
    /// Department, for the company's address book.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub department: String,
    /// Whether its mail is relayed to the domain's old server. By default it is if the domain has
    /// `new_accounts_on_old_server`, or if its address is relayed now. With `new_accounts_here`, that
    /// holds only for an account without a password.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on_old_server: Option<bool>,
}

fn is_enabled_by_default() -> bool {
    true
}

/// Result of an import.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
pub struct ImportView {
    /// Accounts created.
    pub made: u64,
    /// Accounts that existed already; they are not changed.
    pub existed: u64,
    /// Accounts that were rejected.
    pub refused: Vec<RefusedView>,
}

/// Result of an import of aliases.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
pub struct ImportedAliasesView {
    /// Aliases that were not created. The kind of error is `exists` if the address is in use.
    pub refused: Vec<RefusedView>,
}

/// An account or alias that was not created.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct RefusedView {
    /// Index in the request, starting at 0.
    pub place: usize,
    /// The reason.
    pub error: ErrorView,
}
