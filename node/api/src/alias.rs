//! Aliases, and the result of resolving an address.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sterna_storage_directory::{Alias, PersonalAlias};
use sterna_storage_types::{Address, Timestamp};

use super::text_schemas::AddressText;
use super::typed_address::{TypedAddress, into_addresses};

/// An alias.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema, clap::Args)]
#[serde(deny_unknown_fields)]
pub struct AliasView {
    /// The address.
    #[schemars(with = "AddressText")]
    pub address: TypedAddress,
    /// Addresses that receive its mail. There are at most 500.
    #[schemars(with = "Vec<AddressText>", length(min = 1))]
    #[arg(required = true, value_delimiter = ',')]
    pub targets: Vec<TypedAddress>,
    /// Those of several targets that may send as the alias; absent if there is none. A sole target always may.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<AddressText>")]
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',')]
    pub send_as: Vec<TypedAddress>,
}

impl From<Alias> for AliasView {
    fn from(alias: Alias) -> Self {
        let named = if alias.targets.len() > 1 { alias.senders() } else { &[] };
        let send_as = named.iter().cloned().map(Into::into).collect();
        Self {
            address: alias.address.into(),
            targets: alias.targets.into_iter().map(Into::into).collect(),
            send_as,
        }
    }
}

impl From<AliasView> for Alias {
    fn from(view: AliasView) -> Self {
        let send_as = Some(into_addresses(view.send_as));
        Self { address: view.address.into_inner(), targets: into_addresses(view.targets), send_as }
    }
}

/// An entry in the list of a domain's aliases.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct AliasDetails {
    /// The address.
    #[schemars(with = "AddressText")]
    pub address: TypedAddress,
    /// Addresses that receive its mail.
    #[schemars(with = "Vec<AddressText>")]
    pub targets: Vec<TypedAddress>,
    /// Those of several targets that may send as the alias; absent if there is none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<AddressText>")]
    pub send_as: Vec<TypedAddress>,
    /// Whether this is a personal alias, that is, one that the target account has created for itself; absent
    /// if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub personal: bool,
    /// When the alias expires and is deleted, in milliseconds since 1970; absent if it does not expire.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires: Option<Timestamp>,
    /// With `check`: the targets in local domains that do not exist; absent if there is none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unknown_targets: Vec<Address>,
}

/// Query of a list of aliases. A page of search results may be short or empty even if more pages follow.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct AliasQuery {
    /// Part of the address or of a target; case is ignored.
    pub search: Option<String>,
    /// Whether to look for targets that do not exist.
    pub check: bool,
    /// Cursor: the `next` value returned with the previous page.
    pub after: Option<String>,
    /// Maximum number of items, up to 1,000.
    pub limit: Option<usize>,
}

impl From<(Alias, Option<PersonalAlias>)> for AliasDetails {
    fn from((alias, personal): (Alias, Option<PersonalAlias>)) -> Self {
        let AliasView { address, targets, send_as } = alias.into();
        let expires = personal.as_ref().and_then(|own| own.expires);
        Self { address, targets, send_as, personal: personal.is_some(), expires, unknown_targets: Vec::new() }
    }
}

/// An alias that an account has created for itself.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct PersonalAliasView {
    /// The address.
    #[schemars(with = "AddressText")]
    pub address: Address,
    /// When the alias expires and is deleted, in milliseconds since 1970; `null` if it does not expire.
    pub expires: Option<Timestamp>,
}

impl From<PersonalAlias> for PersonalAliasView {
    fn from(alias: PersonalAlias) -> Self {
        Self { address: alias.address, expires: alias.expires }
    }
}

/// The personal aliases of an account.
#[derive(Debug, Clone, Serialize, JsonSchema)]
pub struct PersonalAliasesView {
    /// The aliases, sorted by address.
    pub items: Vec<PersonalAliasView>,
    /// Number of personal aliases that the domain allows for each account.
    pub allowed: u32,
}

/// A personal alias to create.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct NewPersonalAliasView {
    /// Start of the address: up to 32 ASCII letters and digits. The server appends a random part.
    pub name: Option<String>,
    /// Days until the alias is deleted, from 1 to 3650. By default it does not expire.
    pub days: Option<u32>,
}

/// Result of resolving an address.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ResolutionView {
    /// Whether the domain is local.
    pub local: bool,
    /// Accounts that receive mail for the address.
    pub accounts: Vec<Address>,
    /// Other addresses to which that mail is forwarded.
    pub forwards: Vec<Address>,
    /// Whether the mail also goes to local domains that the caller does not administer; absent if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub other_domains: bool,
    /// Whether the address does not exist, and the domain's catch-all gets its mail; absent if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub catch_all: bool,
    /// Addresses that the mail filters of the first 100 accounts can forward to or notify. Absent without `mail_access`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub filter_forwards: Vec<String>,
    /// The accounts behind `forwards` that are still on the old server; absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub on_old_server: Vec<Address>,
}
