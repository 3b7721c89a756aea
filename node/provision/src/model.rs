//! The content of the file that `sterna apply` reads. Fields are named as in the API. An absent field has its
//! default value, so that a file describes a domain or account completely.

#![allow(missing_docs, reason = "each field is the API's field of the same name")]

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Deserializer, Serialize};
use sterna_gateway_login::login_networks;
use sterna_node_api::byte_size::Octets;
use sterna_node_api::{RelayTarget, RoleView, TypedAddress};
use sterna_storage_directory::{
    AgeLimit, DEFAULT_QUARANTINE_DAYS, FailureAction, GroupSenders, ListedAction, MailRule,
    NEW_DOMAIN_TRASH_DAYS, SendAs, StsMode,
};
use sterna_storage_types::DomainName;

/// The directory of domains and accounts, or a part of it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DirectoryState {
    pub settings: Option<SettingsState>,
    pub domains: BTreeMap<DomainName, DomainState>,
    /// The domain that each domain alias refers to.
    pub domain_aliases: BTreeMap<DomainName, DomainName>,
    pub accounts: BTreeMap<TypedAddress, AccountState>,
    /// The targets of each alias.
    pub aliases: BTreeMap<TypedAddress, BTreeSet<TypedAddress>>,
    pub groups: BTreeMap<TypedAddress, GroupState>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SettingsState {
    pub default_domain: Option<DomainName>,
    pub postmaster: Option<TypedAddress>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DomainState {
    pub enabled: bool,
    pub catch_all: Option<TypedAddress>,
    pub contact: Option<TypedAddress>,
    pub quota_octets: Option<Quota>,
    pub dmarc_fail: Option<FailureAction>,
    pub own_domain_unauthenticated: Option<FailureAction>,
    pub junk_score: Option<f64>,
    pub listed_clients: Option<ListedAction>,
    pub rules: Vec<MailRule>,
    pub mta_sts: Option<StsMode>,
    pub needs_second_factor: bool,
    /// In the file, 0 means that messages in Junk and Trash are never deleted.
    #[serde(deserialize_with = "zero_is_never")]
    pub trash_days: Option<u32>,
    pub journal: Option<TypedAddress>,
    pub personal_aliases: u32,
    pub subdomains: bool,
    pub age_limits: Vec<AgeLimit>,
    pub quarantine_score: Option<f64>,
    pub quarantine_days: u32,
    pub phishing_checks: bool,
    pub mark_external: bool,
    pub external_forwarding: bool,
    pub footer: Option<String>,
    #[serde(deserialize_with = "stored_networks")]
    pub login_networks: Vec<String>,
    pub relay_to: Option<RelayTarget>,
    pub any_recipient: bool,
    /// Recipients of a domain that relays its mail.
    pub recipients: BTreeSet<TypedAddress>,
}

impl Default for DomainState {
    fn default() -> Self {
        Self {
            enabled: true,
            catch_all: None,
            contact: None,
            quota_octets: None,
            dmarc_fail: None,
            own_domain_unauthenticated: None,
            junk_score: None,
            listed_clients: None,
            rules: Vec::new(),
            mta_sts: None,
            needs_second_factor: false,
            trash_days: Some(NEW_DOMAIN_TRASH_DAYS),
            journal: None,
            personal_aliases: 0,
            subdomains: false,
            age_limits: Vec::new(),
            quarantine_score: None,
            quarantine_days: DEFAULT_QUARANTINE_DAYS,
            phishing_checks: false,
            mark_external: false,
            external_forwarding: true,
            footer: None,
            login_networks: Vec::new(),
            relay_to: None,
            any_recipient: false,
            recipients: BTreeSet::new(),
        }
    }
}

/// Reads networks in the form in which the server returns them, so that an unchanged file changes nothing.
fn stored_networks<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<String>, D::Error> {
    login_networks::normalize(&Vec::<String>::deserialize(deserializer)?).map_err(serde::de::Error::custom)
}

fn zero_is_never<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u32>, D::Error> {
    Ok(Option::deserialize(deserializer)?.filter(|days| *days > 0))
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AccountState {
    pub name: String,
    pub enabled: bool,
    pub quota_octets: Option<Quota>,
    pub forward: BTreeSet<TypedAddress>,
    pub keep_copy: bool,
    pub recipients_per_day: Option<u32>,
    #[serde(deserialize_with = "stored_networks")]
    pub login_networks: Vec<String>,
    pub shared: bool,
    pub role: Role,
    /// The hash of the initial password. It is used only when the account is created. After that, the user
    /// manages the password.
    pub password_hash: Option<String>,
}

impl Default for AccountState {
    fn default() -> Self {
        Self {
            name: String::new(),
            enabled: true,
            quota_octets: None,
            forward: BTreeSet::new(),
            keep_copy: true,
            recipients_per_day: None,
            login_networks: Vec::new(),
            shared: false,
            role: Role::default(),
            password_hash: None,
        }
    }
}

/// What an account may administer.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Role {
    pub server: bool,
    pub domains: BTreeSet<DomainName>,
    pub mail_access: bool,
}

impl Default for Role {
    fn default() -> Self {
        Self { server: false, domains: BTreeSet::new(), mail_access: true }
    }
}

impl From<RoleView> for Role {
    fn from(RoleView { server, domains, mail_access }: RoleView) -> Self {
        Self { server, domains: domains.into_iter().collect(), mail_access: mail_access.unwrap_or(true) }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct GroupState {
    pub name: String,
    pub list: bool,
    pub owners: BTreeSet<TypedAddress>,
    /// Which senders may write to the group. The default is the same as for a new group: the members for a
    /// mailing list, otherwise anyone.
    pub senders: Option<GroupSenders>,
    pub named_senders: BTreeSet<TypedAddress>,
    pub send_as: SendAs,
    pub members: BTreeSet<TypedAddress>,
}

/// A number of octets, or text such as `5GB`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "QuotaText", into = "u64")]
pub struct Quota(pub u64);

#[derive(Deserialize)]
#[serde(untagged)]
enum QuotaText {
    Number(u64),
    Text(String),
}

impl TryFrom<QuotaText> for Quota {
    type Error = String;

    fn try_from(text: QuotaText) -> Result<Self, String> {
        let octets = match text {
            QuotaText::Number(octets) => octets,
            QuotaText::Text(text) => text.parse::<Octets>()?.0,
        };
        match octets {
            0 => Err("a quota of 0 would reject all mail: for no limit, leave out the quota".into()),
            _ => Ok(Self(octets)),
        }
    }
}

impl From<Quota> for u64 {
    fn from(Quota(octets): Quota) -> Self {
        octets
    }
}
