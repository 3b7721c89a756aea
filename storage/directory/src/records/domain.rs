//! The records of domains and of the work on their DKIM keys.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_types::{Address, DomainId, DomainName, Secret, Timestamp};

use crate::mail_rule::MailRule;
use crate::model::{
    DEFAULT_QUARANTINE_DAYS, DigestLanguage, DkimAlgorithm, DkimKey, DkimOrigin, Domain, DomainDeletion,
    DomainRelay, FailureAction, InactiveKey, InactiveState, LanguageTag, ListedAction, QuarantineDigest,
    StsMode, Tenths,
};

/// Octets that the fields after `dkim_origins` take in a [`DomainRecord`].
const LATER_FIELDS_OCTETS: usize = 13;

#[derive(Serialize, Deserialize)]
pub(crate) struct DomainRecord {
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
    #[serde(default)]
    login_networks: Vec<String>,
    #[serde(default)]
    forbids_external_forwarding: bool,
    /// The keys that do not sign.
    #[serde(default)]
    inactive_dkim: Vec<(DkimKeyRecord, InactiveState)>,
    /// Selectors of the keys, with their origins.
    #[serde(default)]
    dkim_origins: Vec<(String, DkimOrigin)>,
    /// `None` if the record ends before it.
    #[serde(default, deserialize_with = "read_digest", serialize_with = "write_digest")]
    quarantine_digest: Option<QuarantineDigest>,
    #[serde(default)]
    digest_language: DigestLanguage,
    #[serde(default)]
    password_reset: bool,
    #[serde(default)]
    display_name: Option<String>,
    #[serde(default)]
    pub(crate) logo_digest: Option<String>,
    #[serde(default)]
    pub(crate) company: Option<String>,
    #[serde(default)]
    hold_executables: bool,
    #[serde(default)]
    new_accounts_on_old_server: bool,
    #[serde(default)]
    language: Option<String>,
    /// Whether checks that are off were turned off. Records of 1.1 and earlier lack it.
    #[serde(default)]
    are_checks_chosen: bool,
    #[serde(default)]
    default_quota_octets: Option<u64>,
    #[serde(default)]
    new_accounts_here: bool,
    /// If Sterna 1.1 drops it, the domain remains as a disabled one.
    #[serde(default)]
    pub(crate) deletion: Option<DomainDeletion>,
}

impl Record for DomainRecord {
    const VERSION: u8 = 1;
}

fn read_digest<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Option<QuarantineDigest>, D::Error> {
    QuarantineDigest::deserialize(from).map(Some)
}

fn write_digest<S: serde::Serializer>(digest: &Option<QuarantineDigest>, to: S) -> Result<S::Ok, S::Error> {
    digest.unwrap_or(QuarantineDigest::Off).serialize(to)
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
    /// Encodes the fields up to `dkim_origins`. The baselines of merges have a digest of that form.
    pub(crate) fn encode_compared(&self) -> Bytes {
        let whole = self.encode();
        whole.slice(..whole.len() - LATER_FIELDS_OCTETS)
    }

    /// Turns on the phishing checks and the digest if the domain predates them. Any update up to 1.1 has stored them as
    /// off there. In a later domain, where some checks are on, off is an administrator's choice.
    ///
    /// `hold_executables` stays as it is: it withholds mail, also from recipients that get no digest.
    pub(crate) fn with_later_checks(mut self) -> Self {
        let known = self.dkim_origins.iter().filter(|(_, origin)| *origin != DkimOrigin::Unknown).count();
        let has_old_key = known < self.dkim.len() + self.inactive_dkim.len();
        let has_no_check = !self.phishing_checks
            && !self.hold_executables
            && self.quarantine_digest == Some(QuarantineDigest::Off);
        if !self.are_checks_chosen && (self.quarantine_digest.is_none() || has_old_key || has_no_check) {
            self.phishing_checks = true;
            self.quarantine_digest = self.quarantine_digest.max(Some(QuarantineDigest::Request));
        }
        self
    }

    /// Returns whether a change of the domain may have ended sessions of its accounts.
    pub(crate) fn may_end_sessions(&self) -> bool {
        !self.enabled || self.needs_second_factor || self.session_epoch > 0 || !self.login_networks.is_empty()
    }

    /// Preserves rules that only a later release can parse. If the rules that this release can parse are
    /// unchanged, copies the complete list of rules from `stored`.
    pub(crate) fn keep_unknown_rules(&mut self, stored: Self) {
        if parse_rules(&self.rules) == parse_rules(&stored.rules) {
            self.rules = stored.rules;
        }
    }

    /// Returns the private keys as they are stored.
    pub(crate) fn private_keys(&mut self) -> impl Iterator<Item = &mut Vec<u8>> {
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
            quarantine_digest: Some(domain.quarantine_digest),
            digest_language: domain.digest_language,
            phishing_checks: domain.phishing_checks,
            mark_external: domain.mark_external,
            forbids_external_forwarding: !domain.external_forwarding,
            footer: domain.footer.clone(),
            login_networks: domain.login_networks.clone(),
            password_reset: domain.password_reset,
            display_name: domain.display_name.clone(),
            logo_digest: domain.logo_digest.clone(),
            company: domain.company.clone(),
            hold_executables: domain.hold_executables,
            new_accounts_on_old_server: domain.new_accounts_on_old_server,
            language: domain.language.as_ref().map(|tag| tag.as_str().to_owned()),
            are_checks_chosen: true,
            default_quota_octets: domain.default_quota_octets,
            new_accounts_here: domain.new_accounts_here,
            deletion: domain.deletion,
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
            // Sterna 1.1 and earlier have stored a 0 as it was given.
            quota_octets: record.quota_octets.filter(|octets| *octets > 0),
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
            quarantine_digest: record.quarantine_digest.unwrap_or(QuarantineDigest::Off),
            digest_language: record.digest_language,
            phishing_checks: record.phishing_checks,
            mark_external: record.mark_external,
            external_forwarding: !record.forbids_external_forwarding,
            footer: record.footer,
            login_networks: record.login_networks,
            password_reset: record.password_reset,
            display_name: record.display_name,
            logo_digest: record.logo_digest,
            company: record.company,
            hold_executables: record.hold_executables,
            new_accounts_on_old_server: record.new_accounts_on_old_server,
            language: record.language.map(LanguageTag::stored),
            default_quota_octets: record.default_quota_octets,
            new_accounts_here: record.new_accounts_here,
            deletion: record.deletion,
        }
    }
}

/// The task of a domain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DkimTask {
    /// When it is due, by the store clock.
    pub due: Timestamp,
    /// Names of records of pending keys that DNS did not show at the last look.
    pub missing: Vec<String>,
    /// Why the last look at DNS had no result.
    pub lookup_error: Option<String>,
    /// Why the last update of a zone failed.
    pub update_error: Option<String>,
}

impl Record for DkimTask {
    const VERSION: u8 = 1;
}

impl DkimTask {
    /// Returns a task without results.
    pub fn due_at(due: Timestamp) -> Self {
        Self { due, missing: Vec::new(), lookup_error: None, update_error: None }
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_kv::{Database, MemoryEngine};

    use super::*;
    use crate::tables::DOMAINS;
    use crate::{Directory, NewDomain};

    #[test]
    fn new_fields_leave_compared_form_unchanged() {
        let domain = Domain::new(DomainId(1), "a.example".parse().expect("a name"), Timestamp::from_secs(0));
        let dkim_origins = vec![("last".to_owned(), DkimOrigin::Imported)];
        let record = DomainRecord { dkim_origins, ..DomainRecord::from(&domain) };
        assert!(record.encode_compared().ends_with(b"last\x01"));
    }

    #[tokio::test]
    async fn stored_domain_gets_checks_unless_turned_off() {
        use DkimOrigin::{Generated, Unknown};
        use QuarantineDigest::{Off, Release, Request};
        let directory = Directory::open(Database::new(MemoryEngine::new())).await.expect("opens");
        let checks = |value: &[u8]| {
            let domain = directory.shared.decode_domain(value).expect("decodes");
            (domain.phishing_checks, domain.quarantine_digest, domain.hold_executables)
        };
        let new = Domain::new(DomainId(1), "a.example".parse().expect("a name"), Timestamp::from_secs(0));
        for (origin, quarantine_digest, hold_executables, expected) in [
            (Unknown, Off, false, (true, Request, false)),
            (Unknown, Off, true, (true, Request, true)),
            (Unknown, Release, false, (true, Release, false)),
            (Generated, Off, false, (true, Request, false)),
            (Generated, Request, false, (false, Request, false)),
            (Generated, Off, true, (false, Off, true)),
        ] {
            let key = DkimKey {
                origin,
                selector: "one".into(),
                algorithm: DkimAlgorithm::Ed25519Sha256,
                private_key: Secret::new(vec![1; 32]),
                public_key: vec![2; 32],
                created: new.created,
            };
            let domain = Domain {
                dkim: vec![key],
                phishing_checks: false,
                quarantine_digest,
                hold_executables,
                ..new.clone()
            };
            let value = DomainRecord::from(&domain).encode();
            assert_eq!(checks(&value), (false, quarantine_digest, hold_executables));
            assert_eq!(checks(&value[..value.len() - 4]), expected, "as 1.1 stores it");
            let before_digests = &value[..value.len() - LATER_FIELDS_OCTETS];
            assert_eq!(checks(before_digests), (true, Request, false));
        }
    }

    #[tokio::test]
    async fn domain_update_keeps_rules_of_later_releases() {
        let database = Database::new(MemoryEngine::new());
        let directory = Directory::open(database.clone()).await.expect("opens");
        let new = NewDomain::named("a.example".parse().expect("a name"));
        let domain = directory.create_domain(new).await.expect("created");
        let key = DOMAINS.key(domain.id);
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
