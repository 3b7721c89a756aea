//! Domains, their DKIM keys, aliases and DNS records.

use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sterna_storage::directory::{
    DkimAlgorithm, DkimKey, Domain, FailureAction, ListedAction, MailRule, StsMode,
};
use sterna_storage::types::{Address, DomainName, Timestamp};

use super::nullable;
use super::relay::RelayTarget;
use super::text_schemas::{
    AddressText, DomainText, FailureActionText, ListedActionText, RelayText, RuleText, StsModeText,
};
use super::typed_address::TypedAddress;

/// A domain.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct DomainView {
    /// Its name.
    #[schemars(with = "DomainText")]
    pub name: DomainName,
    /// Whether it accepts mail and logins.
    pub enabled: bool,
    /// Receives mail to unknown addresses.
    #[schemars(with = "Option<String>")]
    pub catch_all: Option<Address>,
    /// Receives mail to `postmaster@` and `abuse@`.
    #[schemars(with = "Option<String>")]
    pub contact: Option<Address>,
    /// Quota of all its accounts together.
    pub quota_octets: Option<u64>,
    /// DKIM keys, without their private parts.
    pub dkim: Vec<DkimView>,
    /// When it was created, in milliseconds since 1970.
    #[schemars(with = "i64")]
    pub created: Timestamp,
    /// For mail that fails DMARC: `accept`, `junk` or `refuse`. Like the next three, `null` means: as the
    /// server's settings say.
    #[serde(default)]
    #[schemars(with = "Option<FailureActionText>")]
    pub dmarc_fail: Option<FailureAction>,
    /// For mail that claims to be from a domain of this system, and that nothing confirms.
    #[serde(default)]
    #[schemars(with = "Option<FailureActionText>")]
    pub own_domain_unauthenticated: Option<FailureAction>,
    /// Score from which mail is junk.
    #[serde(default)]
    pub junk_score: Option<f64>,
    /// For mail from clients that a block list has: `ignore`, `score` or `refuse`.
    #[serde(default)]
    #[schemars(with = "Option<ListedActionText>")]
    pub listed_clients: Option<ListedAction>,
    /// Mode of its MTA-STS policy: `testing` or `enforce`; `null` without a policy.
    #[serde(default)]
    #[schemars(with = "Option<StsModeText>")]
    pub mta_sts: Option<StsMode>,
    /// The server that has its mailboxes, as `HOST:PORT`; `null` if they are here.
    #[serde(default)]
    #[schemars(with = "Option<RelayText>")]
    pub relay_to: Option<RelayTarget>,
    /// Whether that server gets mail to every address, not only to the listed recipients.
    #[serde(default)]
    pub any_recipient: bool,
    /// Whether all its accounts must have a second factor.
    #[serde(default)]
    pub needs_second_factor: bool,
    /// Days after which messages in Junk and Trash are deleted; `null`: never.
    #[serde(default)]
    pub trash_days: Option<u32>,
    /// Gets a copy of all mail from and to its accounts.
    #[serde(default)]
    #[schemars(with = "Option<String>")]
    pub journal: Option<Address>,
    /// Rules for incoming mail. The first one that matches decides.
    #[serde(default)]
    #[schemars(with = "Vec<RuleText>")]
    pub rules: Vec<MailRule>,
    /// Personal aliases that each of its accounts may create.
    #[serde(default)]
    pub personal_aliases: u32,
}

/// A DKIM key, without its private part.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct DkimView {
    /// The label below `_domainkey`.
    pub selector: String,
    /// `rsa-sha256` or `ed25519-sha256`.
    pub algorithm: String,
    /// When it was created.
    #[schemars(with = "i64")]
    pub created: Timestamp,
}

impl From<&DkimKey> for DkimView {
    fn from(key: &DkimKey) -> Self {
        let algorithm = key.algorithm.as_str().to_owned();
        Self { selector: key.selector.clone(), algorithm, created: key.created }
    }
}

impl From<&Arc<Domain>> for DomainView {
    fn from(domain: &Arc<Domain>) -> Self {
        Self {
            name: domain.name.clone(),
            enabled: domain.enabled,
            catch_all: domain.catch_all.clone(),
            contact: domain.contact.clone(),
            quota_octets: domain.quota_octets,
            dkim: domain.dkim.iter().map(Into::into).collect(),
            created: domain.created,
            dmarc_fail: domain.policy.dmarc_fail,
            own_domain_unauthenticated: domain.policy.own_domain_unauthenticated,
            junk_score: domain.policy.junk_score_tenths.map(|tenths| f64::from(tenths) / 10.0),
            listed_clients: domain.policy.listed_clients,
            mta_sts: domain.mta_sts,
            relay_to: domain.relay.as_ref().map(Into::into),
            any_recipient: domain.relay.as_ref().is_some_and(|relay| relay.any_recipient),
            needs_second_factor: domain.needs_second_factor,
            trash_days: domain.trash_days,
            journal: domain.journal.clone(),
            rules: domain.rules.clone(),
            personal_aliases: domain.personal_aliases,
        }
    }
}

/// A domain to create. Its DKIM keys are generated.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NewDomainView {
    /// Its name.
    #[schemars(with = "DomainText")]
    pub name: DomainName,
    /// Receives mail to unknown addresses.
    #[serde(default)]
    #[schemars(with = "Option<AddressText>")]
    pub catch_all: Option<TypedAddress>,
    /// Receives mail to `postmaster@` and `abuse@`.
    #[serde(default)]
    #[schemars(with = "Option<AddressText>")]
    pub contact: Option<TypedAddress>,
    /// Quota of all its accounts together.
    #[serde(default)]
    pub quota_octets: Option<u64>,
    /// The server that has its mailboxes, as `HOST:PORT`.
    #[serde(default)]
    #[schemars(with = "Option<RelayText>")]
    pub relay_to: Option<RelayTarget>,
    /// Whether that server gets mail to every address, not only to the listed recipients.
    #[serde(default)]
    pub any_recipient: bool,
}

/// Changes to a domain: absent fields keep their value, `null` removes it.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct DomainChange {
    /// Whether it accepts mail and logins.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub enabled: Option<bool>,
    /// Receives mail to unknown addresses.
    #[serde(with = "nullable", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<AddressText>")]
    pub catch_all: Option<Option<TypedAddress>>,
    /// Receives mail to `postmaster@` and `abuse@`.
    #[serde(with = "nullable", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<AddressText>")]
    pub contact: Option<Option<TypedAddress>>,
    /// Quota of all its accounts together.
    #[serde(with = "nullable", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<u64>")]
    pub quota_octets: Option<Option<u64>>,
    /// For mail that fails DMARC.
    #[serde(with = "nullable", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<FailureActionText>")]
    pub dmarc_fail: Option<Option<FailureAction>>,
    /// For mail that claims to be from a domain of this system, and that nothing confirms.
    #[serde(with = "nullable", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<FailureActionText>")]
    pub own_domain_unauthenticated: Option<Option<FailureAction>>,
    /// Score from which mail is junk, from 1 to 100.
    #[serde(with = "nullable", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<f64>")]
    pub junk_score: Option<Option<f64>>,
    /// For mail from clients that a block list has.
    #[serde(with = "nullable", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<ListedActionText>")]
    pub listed_clients: Option<Option<ListedAction>>,
    /// Replaces all its rules for incoming mail.
    #[serde(with = "nullable", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<RuleText>>")]
    pub rules: Option<Option<Vec<MailRule>>>,
    /// Mode of its MTA-STS policy.
    #[serde(with = "nullable", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<StsModeText>")]
    pub mta_sts: Option<Option<StsMode>>,
    /// Whether all its accounts must have a second factor.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub needs_second_factor: Option<bool>,
    /// Days after which messages in Junk and Trash are deleted, from 1 to 3650.
    #[serde(with = "nullable", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<u32>")]
    pub trash_days: Option<Option<u32>>,
    /// Gets a copy of all mail from and to its accounts, for an archive.
    #[serde(with = "nullable", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<AddressText>")]
    pub journal: Option<Option<TypedAddress>>,
    /// Personal aliases that each of its accounts may create, up to 200.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub personal_aliases: Option<u32>,
    /// The server that has its mailboxes; `null` if they are here from now on.
    #[serde(with = "nullable", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<RelayText>")]
    pub relay_to: Option<Option<RelayTarget>>,
    /// Whether that server gets mail to every address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub any_recipient: Option<bool>,
}

/// A DKIM key to create.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NewDkimView {
    /// The label below `_domainkey`.
    pub selector: String,
    /// Signature algorithm.
    pub algorithm: AlgorithmView,
}

/// Signature algorithm of a DKIM key.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, clap::ValueEnum, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum AlgorithmView {
    /// RSA of 2048 bits.
    Rsa,
    /// Ed25519.
    Ed25519,
}

impl From<AlgorithmView> for DkimAlgorithm {
    fn from(algorithm: AlgorithmView) -> Self {
        match algorithm {
            AlgorithmView::Rsa => Self::RsaSha256,
            AlgorithmView::Ed25519 => Self::Ed25519Sha256,
        }
    }
}

/// A DNS record to publish.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DnsRecord {
    /// Name, without a trailing dot.
    pub name: String,
    /// Such as `MX`, `TXT`, `SRV`, `CNAME`.
    #[serde(rename = "type")]
    pub kind: String,
    /// Time to live.
    pub ttl_seconds: u32,
    /// Its value in the form of a zone file, without quotes around text.
    pub value: String,
    /// `false` if mail arrives and is trusted without it.
    #[serde(default)]
    pub required: bool,
    /// Priority of an MX or SRV record. Like the next three, it is a part of `value`.
    #[serde(default)]
    pub priority: Option<u16>,
    /// Weight of an SRV record.
    #[serde(default)]
    pub weight: Option<u16>,
    /// Port of an SRV record.
    #[serde(default)]
    pub port: Option<u16>,
    /// Host to which an MX, SRV, CNAME or PTR record leads, without a trailing dot.
    #[serde(default)]
    pub target: Option<String>,
    /// For the records that `all` adds: where or on what condition to publish it. Do not publish these unread.
    #[serde(default)]
    pub note: Option<String>,
}

impl DnsRecord {
    /// Creates a record without a note, and splits its value into fields.
    pub fn new(name: String, kind: &str, value: String, required: bool) -> Self {
        let has_target = ["MX", "SRV", "CNAME", "PTR"].contains(&kind);
        let mut parts: Vec<&str> = value.split(' ').filter(|_| has_target).collect();
        let target = parts.pop().map(|host| host.trim_end_matches('.').to_owned());
        let [priority, weight, port] = [0, 1, 2].map(|index: usize| parts.get(index)?.parse::<u16>().ok());
        let kind = kind.to_owned();
        Self { name, kind, ttl_seconds: 3600, value, required, priority, weight, port, target, note: None }
    }
}

/// Query of the DNS records.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
pub struct DnsQuery {
    /// Whether to add the server's addresses and its PTR, CAA and TLSA records, each with a `note`.
    pub all: Option<bool>,
}

/// A domain alias.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AliasDomainView {
    /// The alias.
    #[schemars(with = "DomainText")]
    pub name: DomainName,
    /// The domain that it refers to.
    #[schemars(with = "DomainText")]
    pub target: DomainName,
}

/// Result of deleting a domain.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct DeletedView {
    /// Accounts deleted with it.
    pub deleted_accounts: u64,
}
