//! Accounts.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sterna_storage_directory::{Account, RestorableAccount, account_settings};
use sterna_storage_types::{Address, DomainName, Timestamp};

use super::account_filter::{AccountFilter, AccountSort};
use super::setting_structs::{change_with_settings, view_with_settings};
use super::text_schemas::AddressText;
use super::typed_address::TypedAddress;

macro_rules! declare_view_and_change {
    ($name:tt $enabled:tt $quota:tt $forwarding:tt $shared:tt $limit:tt $newest:tt) => {
        view_with_settings! {
            /// An account.
            AccountView(account: Account) {
                /// Id of the account; never reused.
                id: u64 = account.id.0,
                /// Address of the account, which is also its login name.
                address: Address = account.address.clone(),
            }
            $name $enabled
            {
                /// Whether the account has a password in Sterna. A password in LDAP or SQL does not count.
                has_password: bool = account.password_hash.is_some(),
            }
            $quota $forwarding
            {
                /// When it was created, in milliseconds since 1970.
                created: Timestamp = account.created,
            }
            $limit
            {
                /// When the temporary password expires; absent if the account has none.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                temporary_password_expires: Option<Timestamp> =
                    account.temporary_password.as_ref().map(|password| password.expires),
            }
            $shared $newest
            {
                /// Whether the account has a second factor. Releases before 2.0 do not send it.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                has_second_factor: Option<bool> = Some(account.second_factor),
                /// Whether that factor is only for a role, and so leaves mail programs the password; absent if not.
                #[serde(default, skip_serializing_if = "std::ops::Not::not")]
                factor_only_for_role: bool = false,
            }
        }
        change_with_settings! {
            /// Changes to an account. An absent field keeps its value, and `null` removes the value.
            AccountChange(Account) {}
            $name $enabled
            {
                /// The password. It needs at least `login.password_characters` (12) characters. `null` forbids logins.
                password: Option<String>,
                /// A second password for a tool that copies the account's mail. It is valid for one day. Each login with
                /// it is logged.
                temporary_password: Option<String>,
            }
            $quota $forwarding $shared $limit $newest
            {
                /// Whether to store nothing. The reply shows the result, or the refusal, that the change would have.
                dry_run: bool,
            }
        }
    };
}
account_settings!(declare_view_and_change);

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
    /// Addresses that its own mail filter forwards to or notifies. Absent in lists, and without `mail_access`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub filter_forwards: Vec<String>,
    /// Whether the queue holds mail because the account has exceeded its hourly limit. Absent if not, and in lists.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub sending_held: bool,
}

/// Where an account forwards its mail.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ForwardingView {
    /// Address of the account.
    pub address: Address,
    /// Whether the account may log in.
    pub enabled: bool,
    /// Addresses that an administrator has set.
    pub forward: Vec<Address>,
    /// Addresses that its own mail filter forwards to or notifies, under any condition. They may contain variables.
    pub filter_forwards: Vec<String>,
    /// Those of both lists that get no mail, because of a suspension or the domain's ban.
    pub stopped: Vec<String>,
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
    /// Quota of the account; 0 for no limit. Default: the domain's `default_quota_octets`.
    #[serde(default)]
    pub quota_octets: Option<u64>,
    /// Whether to create a shared mailbox, which has members and no password.
    #[serde(default)]
    pub shared: bool,
    /// Whether its mail is relayed to the domain's old server. By default it is if the domain has
    /// `new_accounts_on_old_server`, or if the address is relayed now and the domain lacks `new_accounts_here`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on_old_server: Option<bool>,
}

/// Selects accounts. An account must match all given filters.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct AccountQuery {
    /// Domain, or a domain alias.
    pub domain: Option<DomainName>,
    /// Part of the address, or of the person's name, department or job title; case is ignored. In a sorted list, each word must be the
    /// beginning of the address, of a part of its local part, of `@` with its domain, or of a word of the other three; accents are ignored too.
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
    /// Whether somebody else has chosen or known the current password. All app passwords and API tokens then end, and
    /// so do the recovery address, webhooks and scheduled messages. Shares, mail filters, Reply-To and Bcc pause.
    #[serde(default)]
    pub was_given: bool,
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
    /// Whether it would come back suspended. Absent if false, and before 2.0.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub suspended: bool,
    /// Whether it is a shared mailbox. Absent if false, and before 2.0.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub shared: bool,
}

impl From<RestorableAccount> for DeletedAccountView {
    fn from(account: RestorableAccount) -> Self {
        let RestorableAccount { id, address, name, expires, is_suspended, is_shared, .. } = account;
        Self { id: id.0, address, name, expires, suspended: is_suspended, shared: is_shared }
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

/// Maximum number of accounts in one request for password links.
///
/// Past the limit: `POST /password-links` gets `413`.
pub const PASSWORD_LINKS_BATCH: usize = 100;

/// Asks for password links for those of some accounts that have no way to log in.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PasswordLinksRequest {
    /// Addresses of up to 100 accounts.
    #[schemars(with = "Vec<AddressText>")]
    pub addresses: Vec<Address>,
    /// Whether to include accounts with a link that is still valid. That link then ends.
    #[serde(default)]
    pub replace: bool,
    /// Whether to create no links, and only list the accounts.
    #[serde(default)]
    pub dry_run: bool,
}

/// An account that has no way to log in.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct AccountLinkView {
    /// Its address.
    pub address: Address,
    /// Its new link; `null` in a dry run.
    pub link: Option<PasswordLinkView>,
}

/// How the accounts of a domain log in.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct DomainLoginsView {
    /// Whether LDAP or SQL checks the passwords of accounts that have none in Sterna. Those get no password link.
    pub external_passwords: bool,
}
