//! Accounts.

use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sterna_storage_directory::{Account, RestorableAccount};
use sterna_storage_types::{Address, DomainName, Timestamp};

use super::account_filter::{AccountFilter, AccountSort};
use super::nullable;
use super::text_schemas::AddressText;
use super::typed_address::TypedAddress;

/// An account.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct AccountView {
    /// Id of the account; never reused.
    pub id: u64,
    /// Address of the account, which is also its login name.
    pub address: Address,
    /// The person's name.
    pub name: String,
    /// Whether the account may log in. A disabled account still receives mail.
    pub enabled: bool,
    /// Whether the account has a password in Sterna. A password in LDAP or SQL does not count.
    pub has_password: bool,
    /// Quota of the account.
    pub quota_octets: Option<u64>,
    /// Addresses to which its mail is forwarded.
    pub forward: Vec<Address>,
    /// Whether the account keeps a copy of forwarded mail.
    pub keep_copy: bool,
    /// When it was created, in milliseconds since 1970.
    pub created: Timestamp,
    /// Maximum number of external recipients per day; absent if `smtp.recipients_per_day` applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recipients_per_day: Option<u32>,
    /// When the temporary password expires; absent if the account has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub temporary_password_expires: Option<Timestamp>,
    /// Whether it is a shared mailbox, which has members and no password.
    #[serde(default)]
    pub shared: bool,
    /// IP networks from which the account may log in. If the list is empty, that of its domain applies.
    #[serde(default)]
    pub login_networks: Vec<String>,
}

impl From<&Arc<Account>> for AccountView {
    fn from(account: &Arc<Account>) -> Self {
        Self {
            id: account.id.0,
            address: account.address.clone(),
            name: account.name.clone(),
            enabled: account.enabled,
            has_password: account.password_hash.is_some(),
            quota_octets: account.quota_octets,
            forward: account.forward.clone(),
            keep_copy: account.keep_copy,
            created: account.created,
            recipients_per_day: account.recipients_per_day,
            temporary_password_expires: account.temporary_password.as_ref().map(|password| password.expires),
            shared: account.shared,
            login_networks: account.login_networks.clone(),
        }
    }
}

/// An account with its storage use.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct AccountDetails {
    /// The account.
    #[serde(flatten)]
    pub account: AccountView,
    /// Size of all its messages, as counted against the quota.
    pub used_octets: u64,
    /// Number of its messages.
    pub messages: u64,
    /// Name of the LDAP or SCIM source that manages it, if there is one. Lists leave it out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
}

/// An account to create.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NewAccountView {
    /// Its address; the domain must exist.
    #[schemars(with = "AddressText")]
    pub address: TypedAddress,
    /// The person's name.
    #[serde(default)]
    pub name: String,
    /// Password. Without one the account cannot log in yet. It needs at least `login.password_characters`
    /// (12) characters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password: Option<String>,
    /// Password hash to use instead of a password: argon2, or a hash from another mail server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password_hash: Option<String>,
    /// Quota of the account.
    #[serde(default)]
    pub quota_octets: Option<u64>,
    /// Whether to create a shared mailbox, which has members and no password.
    #[serde(default)]
    pub shared: bool,
}

/// Changes to an account. An absent field keeps its value, and `null` removes the value.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct AccountChange {
    /// The person's name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Whether the account may log in.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub enabled: Option<bool>,
    /// The password. It needs at least `login.password_characters` (12) characters. `null` forbids logins.
    #[serde(deserialize_with = "nullable::deserialize", skip_serializing_if = "Option::is_none")]
    pub password: Option<Option<String>>,
    /// A second password for a tool that copies the account's mail. It is valid for one day. Each login with
    /// it is logged.
    #[serde(deserialize_with = "nullable::deserialize", skip_serializing_if = "Option::is_none")]
    pub temporary_password: Option<Option<String>>,
    /// Quota of the account.
    #[serde(deserialize_with = "nullable::deserialize", skip_serializing_if = "Option::is_none")]
    pub quota_octets: Option<Option<u64>>,
    /// Addresses to which its mail is forwarded.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<AddressText>>")]
    pub forward: Option<Vec<TypedAddress>>,
    /// Whether the account keeps a copy of forwarded mail.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep_copy: Option<bool>,
    /// Whether the account is a shared mailbox. An account loses its password when it becomes shared.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shared: Option<bool>,
    /// Maximum number of external recipients per day; `null` to use `smtp.recipients_per_day`.
    #[serde(deserialize_with = "nullable::deserialize", skip_serializing_if = "Option::is_none")]
    pub recipients_per_day: Option<Option<u32>>,
    /// Up to 100 IP networks, such as `192.0.2.0/24`, from which the account may log in. They replace the list
    /// of its domain; with an empty list, that list applies.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub login_networks: Option<Vec<String>>,
}

/// Selects accounts. An account must match all given filters.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct AccountQuery {
    /// Domain, or a domain alias.
    pub domain: Option<DomainName>,
    /// Part of the address or of the person's name; case is ignored. In a sorted list, each word must be the
    /// beginning of the address, of a part of its local part, of `@` with its domain, or of a word of the name; accents are ignored too.
    pub search: Option<String>,
    /// What to sort by. With `sort`, `descending` or `state`, the list is sorted and has a `total`. Default: `address`.
    pub sort: Option<AccountSort>,
    /// Whether the highest value comes first.
    pub descending: Option<bool>,
    /// State of the accounts.
    pub state: Option<AccountFilter>,
    /// Cursor: the `next` value returned with the previous page.
    pub after: Option<String>,
    /// Maximum number of items, up to 1,000.
    pub limit: Option<usize>,
}

/// A user's change of their own password.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PasswordChange {
    /// The current password.
    pub current: String,
    /// The new password.
    pub new: String,
}

/// The new address of an account.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AccountRename {
    /// The address. It may be in another domain that the caller administers.
    pub address: TypedAddress,
}

/// A deleted account that can still be restored.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct DeletedAccountView {
    /// Id of the account.
    pub id: u64,
    /// Its former address.
    pub address: Address,
    /// The person's name.
    pub name: String,
    /// When it is deleted for good, in milliseconds since 1970.
    pub expires: Timestamp,
}

impl From<RestorableAccount> for DeletedAccountView {
    fn from(account: RestorableAccount) -> Self {
        Self { id: account.id.0, address: account.address, name: account.name, expires: account.expires }
    }
}

/// A link with which a user sets the account's password, once.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct PasswordLinkView {
    /// The link; `null` without the setting `public.https`.
    pub url: Option<String>,
    /// Its path, which the port of the admin API serves too.
    pub path: String,
    /// When it expires, in milliseconds since 1970.
    pub expires: Timestamp,
}
