//! Domains, their DKIM keys, aliases and DNS records.

use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sterna_storage_directory::{
    AgeLimit, DEFAULT_QUARANTINE_DAYS, DkimAlgorithm, DkimKey, Domain, FailureAction, InactiveState,
    ListedAction, MailRule, StsMode,
};
use sterna_storage_types::{Address, DomainName, Timestamp};

use super::dkim::DkimState;
use super::nullable;
use super::relay::RelayTarget;
use super::text_schemas::AddressText;
use super::typed_address::TypedAddress;

/// A domain.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct DomainView {
    /// Its name.
    pub name: DomainName,
    /// Whether it accepts mail and logins.
    pub enabled: bool,
    /// Address that receives mail for unknown addresses of the domain.
    pub catch_all: Option<Address>,
    /// Address that receives mail for `postmaster@` and `abuse@`.
    pub contact: Option<Address>,
    /// Quota of all its accounts together.
    pub quota_octets: Option<u64>,
    /// DKIM keys, without their private parts.
    pub dkim: Vec<DkimView>,
    /// When it was created, in milliseconds since 1970.
    pub created: Timestamp,
    /// Action for mail that fails DMARC: `accept`, `junk` or `refuse`. `null` if the server's setting
    /// applies.
    #[serde(default)]
    pub dmarc_fail: Option<FailureAction>,
    /// Action for mail that claims to be from a domain of this system, but that neither SPF nor DKIM
    /// confirms. `null` if the server's setting applies.
    #[serde(default)]
    pub own_domain_unauthenticated: Option<FailureAction>,
    /// Spam score at or above which mail is junk. `null` if the server's setting applies.
    #[serde(default)]
    pub junk_score: Option<f64>,
    /// Action for mail from clients on a block list: `ignore`, `score` or `refuse`. `null` if the server's
    /// setting applies.
    #[serde(default)]
    pub listed_clients: Option<ListedAction>,
    /// Mode of its MTA-STS policy: `testing` or `enforce`; `null` without a policy.
    #[serde(default)]
    pub mta_sts: Option<StsMode>,
    /// The server that hosts the domain's mailboxes, as `HOST:PORT`; `null` if Sterna hosts them.
    #[serde(default)]
    pub relay_to: Option<RelayTarget>,
    /// Whether mail for every address is relayed to `relay_to`, not only mail for the listed recipients.
    #[serde(default)]
    pub any_recipient: bool,
    /// Whether all its accounts must have a second factor.
    #[serde(default)]
    pub needs_second_factor: bool,
    /// Days after which messages in Junk and Trash are deleted; `null`: never. 30 in new domains.
    #[serde(default)]
    pub trash_days: Option<u32>,
    /// Address that receives a copy of all mail from and to the domain's accounts.
    #[serde(default)]
    pub journal: Option<Address>,
    /// Rules for incoming mail. The first one that matches decides.
    #[serde(default)]
    pub rules: Vec<MailRule>,
    /// Number of personal aliases that each account of the domain may create. 0 in new domains.
    #[serde(default)]
    pub personal_aliases: u32,
    /// Whether it also receives the mail of its subdomains.
    #[serde(default)]
    pub subdomains: bool,
    /// Age limits of folders, each `FOLDER=DAYS`. The first that applies to a folder decides.
    #[serde(default)]
    pub age_limits: Vec<AgeLimit>,
    /// Spam score at or above which junk goes into quarantine; `null`: only rules put mail there.
    #[serde(default)]
    pub quarantine_score: Option<f64>,
    /// Days for which a message stays in quarantine.
    #[serde(default = "default_quarantine_days")]
    pub quarantine_days: u32,
    /// Whether incoming mail is checked for signs of phishing.
    #[serde(default)]
    pub phishing_checks: bool,
    /// Whether mail from outside the domain gets a header field and a keyword.
    #[serde(default)]
    pub mark_external: bool,
    /// Whether users may forward their mail to other domains, in the console or with a mail filter.
    #[serde(default = "default_external_forwarding")]
    pub external_forwarding: bool,
    /// Text that is added to the mail that leaves the domain.
    #[serde(default)]
    pub footer: Option<String>,
    /// IP networks from which its accounts may log in; empty: from everywhere.
    #[serde(default)]
    pub login_networks: Vec<String>,
}

fn default_external_forwarding() -> bool {
    true
}

fn default_quarantine_days() -> u32 {
    DEFAULT_QUARANTINE_DAYS
}

/// A DKIM key, without its private part.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct DkimView {
    /// The label below `_domainkey`.
    pub selector: String,
    /// `rsa-sha256` or `ed25519-sha256`.
    pub algorithm: String,
    /// When it was created.
    pub created: Timestamp,
    /// Its state. Only active keys sign.
    #[serde(default)]
    pub state: DkimState,
}

impl From<(&DkimKey, Option<&InactiveState>)> for DkimView {
    fn from((key, state): (&DkimKey, Option<&InactiveState>)) -> Self {
        let algorithm = key.algorithm.as_str().to_owned();
        Self { selector: key.selector.clone(), algorithm, created: key.created, state: DkimState::of(state) }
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
            dkim: domain.dkim_keys().map(Into::into).collect(),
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
            subdomains: domain.subdomains,
            age_limits: domain.age_limits.clone(),
            quarantine_score: domain.quarantine_score_tenths.map(|tenths| f64::from(tenths) / 10.0),
            quarantine_days: domain.quarantine_days,
            phishing_checks: domain.phishing_checks,
            mark_external: domain.mark_external,
            external_forwarding: domain.external_forwarding,
            footer: domain.footer.clone(),
            login_networks: domain.login_networks.clone(),
        }
    }
}

/// A domain to create. Its DKIM keys are generated.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NewDomainView {
    /// Its name.
    pub name: DomainName,
    /// Address that receives mail for unknown addresses of the domain.
    #[serde(default)]
    #[schemars(with = "Option<AddressText>")]
    pub catch_all: Option<TypedAddress>,
    /// Address that receives mail for `postmaster@` and `abuse@`.
    #[serde(default)]
    #[schemars(with = "Option<AddressText>")]
    pub contact: Option<TypedAddress>,
    /// Quota of all its accounts together.
    #[serde(default)]
    pub quota_octets: Option<u64>,
    /// The server that hosts the domain's mailboxes, as `HOST:PORT`.
    #[serde(default)]
    pub relay_to: Option<RelayTarget>,
    /// Whether mail for every address is relayed to `relay_to`, not only mail for the listed recipients.
    #[serde(default)]
    pub any_recipient: bool,
    /// Whether its DKIM keys sign at once, also with `dkim.first_keys_wait`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub activate_keys: bool,
}

/// Changes to a domain. An absent field keeps its value, and `null` removes the value.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct DomainChange {
    /// Whether it accepts mail and logins.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub enabled: Option<bool>,
    /// Address that receives mail for unknown addresses of the domain.
    #[serde(deserialize_with = "nullable::deserialize", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<AddressText>")]
    pub catch_all: Option<Option<TypedAddress>>,
    /// Address that receives mail for `postmaster@` and `abuse@`.
    #[serde(deserialize_with = "nullable::deserialize", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<AddressText>")]
    pub contact: Option<Option<TypedAddress>>,
    /// Quota of all its accounts together.
    #[serde(deserialize_with = "nullable::deserialize", skip_serializing_if = "Option::is_none")]
    pub quota_octets: Option<Option<u64>>,
    /// Action for mail that fails DMARC.
    #[serde(deserialize_with = "nullable::deserialize", skip_serializing_if = "Option::is_none")]
    pub dmarc_fail: Option<Option<FailureAction>>,
    /// Action for mail that claims to be from a domain of this system, but that neither SPF nor DKIM
    /// confirms.
    #[serde(deserialize_with = "nullable::deserialize", skip_serializing_if = "Option::is_none")]
    pub own_domain_unauthenticated: Option<Option<FailureAction>>,
    /// Spam score at or above which mail is junk, from 1 to 100.
    #[serde(deserialize_with = "nullable::deserialize", skip_serializing_if = "Option::is_none")]
    pub junk_score: Option<Option<f64>>,
    /// Action for mail from clients on a block list.
    #[serde(deserialize_with = "nullable::deserialize", skip_serializing_if = "Option::is_none")]
    pub listed_clients: Option<Option<ListedAction>>,
    /// Replaces all its rules for incoming mail. Each is a text such as `refuse attachment .exe`.
    #[serde(deserialize_with = "nullable::deserialize", skip_serializing_if = "Option::is_none")]
    pub rules: Option<Option<Vec<MailRule>>>,
    /// Mode of its MTA-STS policy.
    #[serde(deserialize_with = "nullable::deserialize", skip_serializing_if = "Option::is_none")]
    pub mta_sts: Option<Option<StsMode>>,
    /// Whether all its accounts must have a second factor.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub needs_second_factor: Option<bool>,
    /// Days after which messages in Junk and Trash are deleted, from 1 to 3650.
    #[serde(deserialize_with = "nullable::deserialize", skip_serializing_if = "Option::is_none")]
    pub trash_days: Option<Option<u32>>,
    /// Address that receives a copy of all mail from and to the domain's accounts, for an archive.
    #[serde(deserialize_with = "nullable::deserialize", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<AddressText>")]
    pub journal: Option<Option<TypedAddress>>,
    /// Number of personal aliases that each account of the domain may create, up to 200.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub personal_aliases: Option<u32>,
    /// Whether it also receives the mail of its subdomains.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subdomains: Option<bool>,
    /// Replaces all its age limits of folders. Each is a text such as `Lists/*=90`.
    #[serde(deserialize_with = "nullable::deserialize", skip_serializing_if = "Option::is_none")]
    pub age_limits: Option<Option<Vec<AgeLimit>>>,
    /// Spam score at or above which junk goes into quarantine, from 1 to 100.
    #[serde(deserialize_with = "nullable::deserialize", skip_serializing_if = "Option::is_none")]
    pub quarantine_score: Option<Option<f64>>,
    /// Days for which a message stays in quarantine, from 1 to 30.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quarantine_days: Option<u32>,
    /// Whether incoming mail is checked for signs of phishing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub phishing_checks: Option<bool>,
    /// Whether mail from outside the domain gets a header field and a keyword.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mark_external: Option<bool>,
    /// Whether users may forward their mail to other domains, in the console or with a mail filter.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub external_forwarding: Option<bool>,
    /// Text that is added to the mail that leaves the domain, up to 4,000 octets.
    #[serde(deserialize_with = "nullable::deserialize", skip_serializing_if = "Option::is_none")]
    pub footer: Option<Option<String>>,
    /// The server that hosts the domain's mailboxes; `null` to host them in Sterna from now on.
    #[serde(deserialize_with = "nullable::deserialize", skip_serializing_if = "Option::is_none")]
    pub relay_to: Option<Option<RelayTarget>>,
    /// Whether mail for every address is relayed to `relay_to`, not only mail for the listed recipients.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub any_recipient: Option<bool>,
    /// Up to 100 IP networks, such as `192.0.2.0/24`, from which its accounts may log in, unless they have a
    /// list of their own. An empty list allows all networks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub login_networks: Option<Vec<String>>,
}

/// A DKIM key to create.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NewDkimView {
    /// The label below `_domainkey`.
    pub selector: String,
    /// Signature algorithm. Default: that of `private_key`, or else `rsa`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub algorithm: Option<AlgorithmView>,
    /// An existing key to use instead of a new one, in PEM or base64: RSA of 2048 to 4096 bits, or Ed25519.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub private_key: Option<String>,
    /// Whether the key signs at once, before DNS shows it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub activate: bool,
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
    /// Record type, such as `MX`, `TXT`, `SRV` or `CNAME`.
    #[serde(rename = "type")]
    pub kind: String,
    /// Time to live.
    pub ttl_seconds: u32,
    /// Value of the record as in a zone file, but without quotes around text.
    pub value: String,
    /// Whether the record is required. A record is optional if mail arrives and is trusted without it.
    #[serde(default)]
    pub required: bool,
    /// Priority of an MX or SRV record. `priority`, `weight`, `port` and `target` repeat parts of `value`.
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
    /// Where or on what condition to publish the record; read it before you publish. Only the extra records
    /// that the query parameter `all` adds have a note.
    #[serde(default)]
    pub note: Option<String>,
    /// State of the DKIM key that the record publishes; `null` for other records.
    #[serde(default)]
    pub key_state: Option<DkimState>,
}

impl DnsRecord {
    /// Creates a record without a note, and splits its value into fields.
    pub fn new(name: String, kind: &str, value: String, required: bool) -> Self {
        let has_target = ["MX", "SRV", "CNAME", "PTR"].contains(&kind);
        let mut parts: Vec<&str> = value.split(' ').filter(|_| has_target).collect();
        let target = parts.pop().map(|host| host.trim_end_matches('.').to_owned());
        let [priority, weight, port] = [0, 1, 2].map(|index: usize| parts.get(index)?.parse::<u16>().ok());
        let kind = kind.to_owned();
        Self {
            name,
            kind,
            ttl_seconds: 3600,
            value,
            required,
            priority,
            weight,
            port,
            target,
            note: None,
            key_state: None,
        }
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
    pub name: DomainName,
    /// The domain that it refers to.
    pub target: DomainName,
}

/// Query of the domain aliases.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct AliasDomainQuery {
    /// Only the aliases of this domain.
    pub target: Option<DomainName>,
    /// Cursor: the `next` value returned with the previous page.
    pub after: Option<String>,
    /// Maximum number of items, up to 1,000.
    pub limit: Option<usize>,
}

/// A domain with its figures.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct DomainSummaryView {
    /// Its name.
    pub name: DomainName,
    /// Whether it accepts mail and logins.
    pub enabled: bool,
    /// Whether it relays its mail to another server.
    pub relays: bool,
    /// Number of its accounts; `null` while the index of accounts is built after an upgrade.
    pub accounts: Option<u64>,
    /// Size of the mail of all its accounts.
    pub used_octets: u64,
    /// Quota of all its accounts together.
    pub quota_octets: Option<u64>,
    /// Problems that the last stored run of the checks has found, without accepted ones; `null` if that run has
    /// not checked the domain.
    pub dns_problems: Option<usize>,
    /// Number of its DKIM keys that wait for DNS.
    pub pending_keys: usize,
}

/// Result of deleting a domain.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct DeletedView {
    /// Accounts deleted with it.
    pub deleted_accounts: u64,
}

/// Options of deleting a domain.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct DeleteDomainQuery {
    /// Delete its accounts too.
    pub accounts: bool,
}
