//! Stored records of the directory. They are separate from the public types, so that a public type that
//! contains a secret cannot be serialized by accident.

use serde::{Deserialize, Serialize};

use super::mail_rule::MailRule;
use super::model::{
    Account, Alias, DEFAULT_QUARANTINE_DAYS, DeletedAccount, DkimAlgorithm, DkimKey, DkimOrigin, Domain,
    DomainRelay, ExternalIdentity, FailureAction, InactiveKey, InactiveState, ListedAction, MailGroup,
    ScramKeys, Settings, StsMode, TemporaryPassword, Tenths,
};
#[cfg(doc)]
use sterna_storage_kv::DataFormat;
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Address, DomainId, DomainName, Secret, Timestamp};

macro_rules! record {
    ($($name:ident = $version:literal),* $(,)?) => {
        $(impl Record for $name {
            const VERSION: u8 = $version;
        })*
    };
}
record!(
    DomainRecord = 1,
    AccountRecord = 1,
    NameRecord = 1,
    AddressRecord = 1,
    DeletedAccountRecord = 1,
    SettingsRecord = 1,
);

#[derive(Serialize, Deserialize)]
pub(super) struct DomainRecord {
    id: u64,
    name: DomainName,
    enabled: bool,
    catch_all: Option<Address>,
    contact: Option<Address>,
    quota_octets: Option<u64>,
    dkim: Vec<DkimKeyRecord>,
    created: Timestamp,
    #[serde(default)]
    dmarc_fail: Option<FailureAction>,
    #[serde(default)]
    own_domain_unauthenticated: Option<FailureAction>,
    #[serde(default)]
    junk_score_tenths: Option<u32>,
    #[serde(default)]
    listed_clients: Option<ListedAction>,
    #[serde(default)]
    mta_sts: Option<StsMode>,
    /// The `host`, `port` and `any_recipient` of a [`DomainRelay`].
    #[serde(default)]
    relay: Option<(String, u16, bool)>,
    /// Set only after all nodes can read [`DataFormat::SECOND_FACTOR`]. The same applies to `second_factor`
    /// in account records.
    #[serde(default)]
    needs_second_factor: bool,
    #[serde(default)]
    trash_days: Option<u32>,
    #[serde(default)]
    journal: Option<Address>,
    /// Stored as text, so that a rule written by a later release does not make the record unreadable.
    #[serde(default)]
    rules: Vec<String>,
    #[serde(default)]
    personal_aliases: u32,
    #[serde(default)]
    session_epoch: u32,
    /// Requires [`DataFormat::SUBDOMAINS`].
    #[serde(default)]
    subdomains: bool,
    /// Stored as text, like `rules`.
    #[serde(default)]
    age_limits: Vec<String>,
    #[serde(default)]
    quarantine_score_tenths: Option<u32>,
    #[serde(default)]
    quarantine_days: Option<u32>,
    #[serde(default)]
    phishing_checks: bool,
    #[serde(default)]
    mark_external: bool,
    #[serde(default)]
    footer: Option<String>,
    /// Requires [`DataFormat::LOGIN_NETWORKS`].
    #[serde(default)]
    login_networks: Vec<String>,
    /// Requires [`DataFormat::FILTER_RULES`].
    #[serde(default)]
    forbids_external_forwarding: bool,
    /// Apart from `dkim`, because earlier releases sign with all keys there. Requires
    /// [`DataFormat::DKIM_STATES`].
    #[serde(default)]
    inactive_dkim: Vec<(DkimKeyRecord, InactiveState)>,
    /// Selectors of the keys, with their origins.
    #[serde(default)]
    dkim_origins: Vec<(String, DkimOrigin)>,
}

#[derive(Serialize, Deserialize)]
struct DkimKeyRecord {
    selector: String,
    algorithm: DkimAlgorithm,
    private_key: Vec<u8>,
    public_key: Vec<u8>,
    created: Timestamp,
}

impl DomainRecord {
    /// Returns whether a change of the domain may have ended sessions of its accounts.
    pub(super) fn may_end_sessions(&self) -> bool {
        !self.enabled || self.needs_second_factor || self.session_epoch > 0 || !self.login_networks.is_empty()
    }

    /// Preserves rules that only a later release can parse. If the rules that this release can parse are
    /// unchanged, copies the complete list of rules from `stored`.
    pub(super) fn keep_unknown_rules(&mut self, stored: Self) {
        if parse_rules(&self.rules) == parse_rules(&stored.rules) {
            self.rules = stored.rules;
        }
    }

    /// Returns the private keys as they are stored.
    pub(super) fn private_keys(&mut self) -> impl Iterator<Item = &mut Vec<u8>> {
        let inactive = self.inactive_dkim.iter_mut().map(|(key, _)| key);
        self.dkim.iter_mut().chain(inactive).map(|key| &mut key.private_key)
    }
}

/// Parses stored rules, and skips those that this release cannot parse.
fn parse_rules(rules: &[String]) -> Vec<MailRule> {
    rules.iter().filter_map(|rule| rule.parse().ok()).collect()
}

impl From<&Domain> for DomainRecord {
    fn from(domain: &Domain) -> Self {
        let key = |key: &DkimKey| DkimKeyRecord {
            selector: key.selector.clone(),
            algorithm: key.algorithm,
            private_key: key.private_key.expose().clone(),
            public_key: key.public_key.clone(),
            created: key.created,
        };
        Self {
            id: domain.id.0,
            name: domain.name.clone(),
            enabled: domain.enabled,
            catch_all: domain.catch_all.clone(),
            contact: domain.contact.clone(),
            quota_octets: domain.quota_octets,
            dkim: domain.dkim.iter().map(key).collect(),
            dkim_origins: domain.dkim_keys().map(|(key, _)| (key.selector.clone(), key.origin)).collect(),
            inactive_dkim: domain
                .inactive_dkim
                .iter()
                .map(|one| (key(&one.key), one.state.clone()))
                .collect(),
            created: domain.created,
            dmarc_fail: domain.dmarc_fail,
            own_domain_unauthenticated: domain.own_domain_unauthenticated,
            junk_score_tenths: domain.junk_score.map(|tenths| tenths.0),
            listed_clients: domain.listed_clients,
            mta_sts: domain.mta_sts,
            relay: domain.relay.as_ref().map(|relay| (relay.host.clone(), relay.port, relay.any_recipient)),
            needs_second_factor: domain.needs_second_factor,
            trash_days: domain.trash_days,
            journal: domain.journal.clone(),
            rules: domain.rules.iter().map(ToString::to_string).collect(),
            personal_aliases: domain.personal_aliases,
            session_epoch: domain.session_epoch,
            subdomains: domain.subdomains,
            age_limits: domain.age_limits.iter().map(ToString::to_string).collect(),
            quarantine_score_tenths: domain.quarantine_score.map(|tenths| tenths.0),
            quarantine_days: Some(domain.quarantine_days),
            phishing_checks: domain.phishing_checks,
            mark_external: domain.mark_external,
            forbids_external_forwarding: !domain.external_forwarding,
            footer: domain.footer.clone(),
            login_networks: domain.login_networks.clone(),
        }
    }
}

impl From<DomainRecord> for Domain {
    fn from(record: DomainRecord) -> Self {
        let origins = record.dkim_origins;
        let key = |key: DkimKeyRecord| DkimKey {
            origin: origins
                .iter()
                .find(|(selector, _)| *selector == key.selector)
                .map_or(DkimOrigin::Unknown, |(_, origin)| *origin),
            selector: key.selector,
            algorithm: key.algorithm,
            private_key: Secret::new(key.private_key),
            public_key: key.public_key,
            created: key.created,
        };
        let inactive = |(stored, state)| InactiveKey { key: key(stored), state };
        Self {
            id: DomainId(record.id),
            name: record.name,
            enabled: record.enabled,
            catch_all: record.catch_all,
            contact: record.contact,
            quota_octets: record.quota_octets,
            dkim: record.dkim.into_iter().map(key).collect(),
            inactive_dkim: record.inactive_dkim.into_iter().map(inactive).collect(),
            created: record.created,
            dmarc_fail: record.dmarc_fail,
            own_domain_unauthenticated: record.own_domain_unauthenticated,
            junk_score: record.junk_score_tenths.map(Tenths),
            listed_clients: record.listed_clients,
            mta_sts: record.mta_sts,
            relay: record.relay.map(|(host, port, any_recipient)| DomainRelay { host, port, any_recipient }),
            needs_second_factor: record.needs_second_factor,
            trash_days: record.trash_days,
            journal: record.journal,
            rules: parse_rules(&record.rules),
            personal_aliases: record.personal_aliases,
            session_epoch: record.session_epoch,
            subdomains: record.subdomains,
            age_limits: record.age_limits.iter().filter_map(|limit| limit.parse().ok()).collect(),
            quarantine_score: record.quarantine_score_tenths.map(Tenths),
            quarantine_days: record.quarantine_days.unwrap_or(DEFAULT_QUARANTINE_DAYS),
            phishing_checks: record.phishing_checks,
            mark_external: record.mark_external,
            external_forwarding: !record.forbids_external_forwarding,
            footer: record.footer,
            login_networks: record.login_networks,
        }
    }
}

#[derive(Serialize, Deserialize)]
pub(super) struct AccountRecord {
    id: u64,
    domain: u64,
    pub(super) address: Address,
    name: String,
    password_hash: Option<String>,
    quota_octets: Option<u64>,
    enabled: bool,
    forward: Vec<Address>,
    keep_copy: bool,
    mail_group: u32,
    created: Timestamp,
    /// Hash and expiry.
    #[serde(default)]
    temporary_password: Option<(String, Timestamp)>,
    #[serde(default)]
    recipients_per_day: Option<u32>,
    #[serde(default)]
    session_epoch: u32,
    #[serde(default)]
    shared: bool,
    #[serde(default)]
    second_factor: bool,
    #[serde(default)]
    pub(super) scram: Vec<ScramKeys>,
    /// Issuer and subject. An older release drops the field when it changes the record; the next login with a
    /// token then sets it again.
    #[serde(default)]
    identity: Option<(String, String)>,
    /// An older release drops the field when it changes the record, which ends the newer push subscriptions.
    #[serde(default)]
    revocations: u32,
    #[serde(default)]
    address_since: Option<Timestamp>,
    /// Requires [`DataFormat::LOGIN_NETWORKS`].
    #[serde(default)]
    login_networks: Vec<String>,
    /// Only sources set this field and the next, so they require [`DataFormat::SOURCE_LINKS`].
    #[serde(default)]
    has_left: bool,
    #[serde(default)]
    is_forward_paused: bool,
    #[serde(default)]
    withdrawn: Option<Timestamp>,
}

impl AccountRecord {
    /// Ends all open sessions of the account.
    pub(super) fn end_sessions(&mut self) {
        self.session_epoch += 1;
    }
}

impl From<&Account> for AccountRecord {
    fn from(account: &Account) -> Self {
        Self {
            id: account.id.0,
            domain: account.domain.0,
            address: account.address.clone(),
            name: account.name.clone(),
            password_hash: account.password_hash.as_ref().map(|hash| hash.expose().clone()),
            quota_octets: account.quota_octets,
            enabled: account.enabled,
            forward: account.forward.clone(),
            keep_copy: account.keep_copy,
            mail_group: account.mail_group.0,
            created: account.created,
            temporary_password: account
                .temporary_password
                .as_ref()
                .map(|password| (password.hash.expose().clone(), password.expires)),
            recipients_per_day: account.recipients_per_day,
            session_epoch: account.session_epoch,
            revocations: account.revocations,
            address_since: account.address_since,
            shared: account.shared,
            second_factor: account.second_factor,
            scram: account.scram.clone(),
            login_networks: account.login_networks.clone(),
            has_left: account.has_left,
            is_forward_paused: account.is_forward_paused,
            withdrawn: account.withdrawn,
            identity: account.identity.clone().map(|identity| (identity.issuer, identity.subject)),
        }
    }
}

impl From<AccountRecord> for Account {
    fn from(record: AccountRecord) -> Self {
        Self {
            id: AccountId(record.id),
            domain: DomainId(record.domain),
            address: record.address,
            name: record.name,
            password_hash: record.password_hash.map(Secret::new),
            quota_octets: record.quota_octets,
            enabled: record.enabled,
            forward: record.forward,
            keep_copy: record.keep_copy,
            mail_group: MailGroup(record.mail_group),
            created: record.created,
            temporary_password: record
                .temporary_password
                .map(|(hash, expires)| TemporaryPassword { hash: Secret::new(hash), expires }),
            recipients_per_day: record.recipients_per_day,
            session_epoch: record.session_epoch,
            revocations: record.revocations,
            address_since: record.address_since,
            shared: record.shared,
            second_factor: record.second_factor,
            scram: record.scram,
            login_networks: record.login_networks,
            has_left: record.has_left,
            is_forward_paused: record.is_forward_paused,
            withdrawn: record.withdrawn,
            login_source: None,
            identity: record.identity.map(|(issuer, subject)| ExternalIdentity { issuer, subject }),
            login: None,
        }
    }
}

/// What a domain name refers to.
#[derive(Serialize, Deserialize)]
pub(super) enum NameRecord {
    Domain(u64),
    AliasOf(u64),
}

/// What a local part refers to.
#[derive(Clone, Serialize, Deserialize)]
pub(super) enum AddressRecord {
    Account(u64),
    /// The address as it was entered, and the targets.
    Alias(Address, Vec<Address>),
    /// A recipient with a mailbox on the server to which the domain relays. Requires
    /// [`DataFormat::RELAY_DOMAINS`].
    Relayed,
    /// The id of a group. Requires [`DataFormat::GROUPS`].
    Group(u64),
}

impl From<&Alias> for AddressRecord {
    fn from(alias: &Alias) -> Self {
        Self::Alias(alias.address.clone(), alias.targets.clone())
    }
}

#[derive(Serialize, Deserialize)]
pub(super) struct DeletedAccountRecord {
    id: u64,
    domain: u64,
    address: Address,
    deleted: Timestamp,
}

impl From<&DeletedAccount> for DeletedAccountRecord {
    fn from(deleted: &DeletedAccount) -> Self {
        Self {
            id: deleted.id.0,
            domain: deleted.domain.0,
            address: deleted.address.clone(),
            deleted: deleted.deleted,
        }
    }
}

impl From<DeletedAccountRecord> for DeletedAccount {
    fn from(record: DeletedAccountRecord) -> Self {
        Self {
            id: AccountId(record.id),
            domain: DomainId(record.domain),
            address: record.address,
            deleted: record.deleted,
        }
    }
}

#[derive(Serialize, Deserialize)]
pub(super) struct SettingsRecord {
    default_domain: Option<u64>,
    postmaster: Option<Address>,
}

impl From<&Settings> for SettingsRecord {
    fn from(settings: &Settings) -> Self {
        Self {
            default_domain: settings.default_domain.map(|id| id.0),
            postmaster: settings.postmaster.clone(),
        }
    }
}

impl From<SettingsRecord> for Settings {
    fn from(record: SettingsRecord) -> Self {
        Self { default_domain: record.default_domain.map(DomainId), postmaster: record.postmaster }
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_kv::{Database, MemoryEngine};

    use super::*;
    use crate::{Directory, NewDomain, keys};

    #[tokio::test]
    async fn domain_update_keeps_rules_of_later_releases() {
        let database = Database::new(MemoryEngine::new());
        let directory = Directory::open(database.clone()).await.expect("opens");
        let new = NewDomain::named("a.example".parse().expect("a name"));
        let domain = directory.create_domain(new).await.expect("created");
        let key = keys::domain(domain.id);
        let rules = ["future rule", "junk header x"].map(String::from);
        let record = DomainRecord { rules: rules.to_vec(), ..DomainRecord::from(&*domain) };
        let write = database.run(async |tx| {
            tx.set(key.clone(), record.encode());
            Ok(())
        });
        write.await.expect("written");
        let stored_rules = async || {
            let value = database.begin().get(&key).await.expect("reads").expect("exists");
            DomainRecord::decode(&value).expect("decodes").rules
        };
        directory.update_domain(&domain.name, |_| Ok(())).await.expect("updated");
        assert_eq!(stored_rules().await, rules);
        let clear = |domain: &mut Domain| {
            domain.rules.clear();
            Ok(())
        };
        directory.update_domain(&domain.name, clear).await.expect("updated");
        assert!(stored_rules().await.is_empty());
    }
}
