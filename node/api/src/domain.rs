//! Domains, their DKIM keys, aliases and DNS records.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sterna_storage_directory::{DkimAlgorithm, DkimKey, Domain, InactiveState, domain_settings};
use sterna_storage_types::{DomainName, Timestamp};

use super::dkim::DkimState;
use super::dns_advice::{AdviceAction, DnsStage, RecordAdvice};
use super::relay::RelayTarget;
use super::setting_structs::{change_with_settings, view_with_settings};
use super::text_schemas::AddressText;
use super::typed_address::TypedAddress;

macro_rules! declare_view_and_change {
    ($basics:tt $spam:tt $rules:tt $tls:tt $relay:tt $accounts:tt $mail:tt $newest:tt) => {
        view_with_settings! {
            /// A domain.
            DomainView(domain: Domain) {
                /// Its name.
                name: DomainName = domain.name.clone(),
            }
            $basics
            {
                /// DKIM keys, without their private parts.
                dkim: Vec<DkimView> = domain.dkim_keys().map(Into::into).collect(),
                /// When it was created, in milliseconds since 1970.
                created: Timestamp = domain.created,
            }
            $spam $tls $relay $accounts $rules $mail $newest
        }
        change_with_settings! {
            /// Changes to a domain. An absent field keeps its value, and `null` removes the value.
            #[derive(Debug, Clone)]
            DomainChange(Domain) {}
            $basics $spam $rules $tls $accounts $mail $relay $newest
            {
                /// Whether to store nothing. The reply shows the result, or the refusal, that the change would have.
                dry_run: bool,
            }
        }
    };
}
domain_settings!(declare_view_and_change);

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
    pub state: DkimState,
}

impl From<(&DkimKey, Option<&InactiveState>)> for DkimView {
    fn from((key, state): (&DkimKey, Option<&InactiveState>)) -> Self {
        let algorithm = key.algorithm.as_str().to_owned();
        Self { selector: key.selector.clone(), algorithm, created: key.created, state: DkimState::of(state) }
    }
}

/// A domain to create. Its DKIM keys are generated.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema, clap::Args)]
#[serde(deny_unknown_fields)]
pub struct NewDomainView {
    /// Its name.
    pub name: DomainName,
    /// Address that receives mail for unknown addresses of the domain.
    #[serde(default)]
    #[schemars(with = "Option<AddressText>")]
    #[arg(long, value_name = "ADDRESS")]
    pub catch_all: Option<TypedAddress>,
    /// Address that receives mail for `postmaster@` and `abuse@`.
    #[serde(default)]
    #[schemars(with = "Option<AddressText>")]
    #[arg(long, value_name = "ADDRESS")]
    pub contact: Option<TypedAddress>,
    /// Quota of all its accounts together.
    #[serde(default)]
    #[arg(long = "quota", value_name = "SIZE", help = "Quota of all its accounts together. Examples: 500MB, 20GiB", value_parser = super::byte_size::quota_octets)]
    pub quota_octets: Option<u64>,
    /// The server that hosts the domain's mailboxes, as `HOST:PORT`.
    #[serde(default)]
    #[arg(long, value_name = "HOST[:PORT]")]
    pub relay_to: Option<RelayTarget>,
    /// Whether mail for every address is relayed to `relay_to`, not only mail for the listed recipients.
    #[serde(default)]
    #[arg(long, requires = "relay_to")]
    pub any_recipient: bool,
    /// Accepted, and changes nothing: a new domain's DKIM keys always sign at once.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[arg(long)]
    pub activate_keys: bool,
}

/// A DKIM key to create.
#[derive(Clone, Serialize, Deserialize, JsonSchema, clap::Args)]
#[serde(deny_unknown_fields)]
pub struct NewDkimView {
    /// The label below `_domainkey`.
    pub selector: String,
    /// Signature algorithm. Default: that of `private_key`, or else `rsa`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[arg(long, value_enum, help = "Signature algorithm. Default: that of --key-file, or else rsa")]
    pub algorithm: Option<AlgorithmView>,
    /// An existing key to use instead of a new one, in PEM or base64: RSA of 2048 to 4096 bits, or Ed25519.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[arg(skip)]
    pub private_key: Option<String>,
    /// Whether the key signs at once, before DNS shows it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[arg(long)]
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
    pub required: bool,
    /// Priority of an MX or SRV record. `priority`, `weight`, `port` and `target` repeat parts of `value`.
    pub priority: Option<u16>,
    /// Weight of an SRV record.
    pub weight: Option<u16>,
    /// Port of an SRV record.
    pub port: Option<u16>,
    /// Host to which an MX, SRV, CNAME or PTR record leads, without a trailing dot.
    pub target: Option<String>,
    /// Where or on what condition to publish the record; read it before you publish. Only the extra records
    /// that the query parameters `all` and `held` add have a note.
    pub note: Option<String>,
    /// State of the DKIM key that the record publishes; `null` for other records.
    pub key_state: Option<DkimState>,
    /// How the record relates to what is published.
    pub advice: Option<RecordAdvice>,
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
            advice: None,
        }
    }

    /// Returns whether the record must not be published now.
    pub fn is_held(&self) -> bool {
        self.advice.as_ref().is_some_and(|advice| advice.action == AdviceAction::Hold)
    }

    /// Returns whether this is an MX record that is left out for good, because a declared gateway gets the mail.
    pub fn yields_to_gateway(&self) -> bool {
        let is_final =
            |advice: &RecordAdvice| advice.stage == DnsStage::After && !advice.published.is_empty();
        self.kind == "MX" && self.is_held() && self.advice.as_ref().is_some_and(is_final)
    }
}

/// Query of the DNS records.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
pub struct DnsQuery {
    /// Whether to add the server's addresses and its PTR, CAA and TLSA records, each with a `note`.
    pub all: Option<bool>,
    /// Whether to add the records that must not be published now, each with a `note`. `all` includes them.
    pub held: Option<bool>,
    /// The stage of a move to advise on. Default: the one that the MX records show.
    pub stage: Option<DnsStage>,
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
    /// Whether its new accounts start on the old server.
    pub new_accounts_on_old_server: bool,
    /// Number of its accounts; `null` while the index of accounts is built after an upgrade.
    pub accounts: Option<u64>,
    /// Size of the mail of all its accounts.
    pub used_octets: u64,
    /// Quota of all its accounts together.
    pub quota_octets: Option<u64>,
    /// Problems that the last stored run of the checks has found, without accepted ones; `null` if that run has
    /// not checked the domain, or has found none while some checks had no result.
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

/// A deleted domain that can still be restored.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct DeletedDomainView {
    /// Its name.
    pub name: DomainName,
    /// When it is deleted for good, in milliseconds since 1970.
    pub expires: Timestamp,
}

/// Options of deleting a domain.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct DeleteDomainQuery {
    /// Delete its accounts too.
    pub accounts: bool,
}
