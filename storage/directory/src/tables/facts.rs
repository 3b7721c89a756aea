//! The facts of the directory's records. A record must have the same facts after a login, a rotation of the
//! cluster key or other background work.

use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::facts::Facts;
use sterna_storage_types::Result;

use crate::model::{
    Account, AddressGroup, AdminRole, DigestLanguage, Domain, LanguageTag, QuarantineDigest, RoleParts,
};
use crate::records::{
    AccountRecord, AddressRecord, ApiToken, DomainRecord, GroupRecord, Link, NameRecord, RecoveryRecord,
    ScimResource, ScriptRecord, SecondFactorRecord, decode_parts,
};

pub(crate) const ENABLED: &str = "enabled";
pub(crate) const DELETED: &str = "deleted";
pub(crate) const SHARED: &str = "shared";
pub(crate) const HIDDEN: &str = "hidden";
pub(crate) const PASSWORD: &str = "password";
pub(crate) const TEMPORARY_PASSWORD: &str = "temporary password";
pub(crate) const IDENTITY: &str = "single sign-on";
pub(crate) const NETWORKS: &str = "login networks";
pub(crate) const FORWARD: &str = "forwarding";
pub(crate) const HAS_LEFT: &str = "has left";
pub(crate) const FORWARD_PAUSED: &str = "forwarding paused";
pub(crate) const SESSIONS: &str = "sessions";
pub(crate) const REVOCATIONS: &str = "revocations";
pub(crate) const WITHDRAWN: &str = "withdrawn";
pub(crate) const NEEDS_SECOND_FACTOR: &str = "second factor required";
pub(crate) const DIGEST: &str = "quarantine digest";
pub(crate) const PASSWORD_RESET: &str = "password reset";
pub(crate) const COMPANY: &str = "company";
pub(crate) const ADDRESS: &str = "address";
pub(crate) const SECRET: &str = "secret";
pub(crate) const RECOVERY_CODE: &str = "recovery code";
pub(crate) const SERVER: &str = "server";
pub(crate) const DOMAINS: &str = "domains";
pub(crate) const MAIL_ACCESS: &str = "mail access";
pub(crate) const LIMITED_ROLES: &str = "limited roles";
pub(crate) const TARGETS: &str = "targets";
pub(crate) const OWNERS: &str = "owners";
pub(crate) const NAMED_SENDERS: &str = "named senders";
pub(crate) const SENDERS: &str = "senders";
pub(crate) const SEND_AS: &str = "send as";
pub(crate) const STATE: &str = "state";
pub(crate) const ATTRIBUTES: &str = "attributes";

pub(super) fn account(_: &[u8], value: &[u8]) -> Result<Option<Facts>> {
    Ok(Some(of_account(&AccountRecord::decode(value)?.into())))
}

pub(super) fn name(_: &[u8], value: &[u8]) -> Result<Option<Facts>> {
    Ok(match NameRecord::decode(value)? {
        NameRecord::AliasOf(domain) => Some(Facts::existing().with("domain", domain)),
        NameRecord::Domain(_) => None,
    })
}

pub(super) fn address(_: &[u8], value: &[u8]) -> Result<Option<Facts>> {
    Ok(match AddressRecord::decode(value)? {
        AddressRecord::Alias(_, targets, send_as) => {
            let facts = Facts::existing().with_each(TARGETS, &targets);
            // An alias of an earlier release keeps the facts that a baseline may have.
            let named = send_as.filter(|_| targets.len() > 1);
            Some(
                facts
                    .with_each(SEND_AS, named.as_ref().map(|_| true))
                    .with_each(SEND_AS, named.iter().flatten()),
            )
        }
        AddressRecord::Relayed => Some(Facts::existing().with("relayed", ())),
        AddressRecord::Account(_) | AddressRecord::Group(_) => None,
    })
}

pub(super) fn api_token(_: &[u8], value: &[u8]) -> Result<Option<Facts>> {
    let limit = ApiToken::decode(value)?.limit;
    Ok(Some(Facts::existing().with_unreported("limit", limit.as_ref().map(AdminRole::from))))
}

pub(super) fn session(_: &[u8], _: &[u8]) -> Result<Option<Facts>> {
    Ok(Some(Facts::existing().unreported()))
}

pub(super) fn secret_link(_: &[u8], value: &[u8]) -> Result<Option<Facts>> {
    Ok(Some(Facts::existing().with(SECRET, value).unreported()))
}

pub(super) fn recovery_address(_: &[u8], value: &[u8]) -> Result<Option<Facts>> {
    Ok(Some(Facts::existing().with(ADDRESS, RecoveryRecord::decode(value)?.address.to_string())))
}

pub(super) fn script(_: &[u8], value: &[u8]) -> Result<Option<Facts>> {
    Ok(Some(Facts::whole(ScriptRecord::decode(value)?.text.as_bytes())))
}

pub(super) fn scim_resource(_: &[u8], value: &[u8]) -> Result<Option<Facts>> {
    Ok(Some(Facts::existing().with(ATTRIBUTES, ScimResource::decode(value)?.attributes)))
}

pub(crate) fn password_of(account: &Account) -> Option<&String> {
    account.password_hash.as_ref().map(|hash| hash.expose())
}

pub(crate) fn temporary_password_of(account: &Account) -> Option<&String> {
    account.temporary_password.as_ref().map(|password| password.hash.expose())
}

pub(crate) fn of_account(account: &Account) -> Facts {
    // A setting that is newer than `FACTS_FORMAT` has no fact while it has its default, so earlier baselines stay valid.
    let if_set = |text: &String| Some(text.clone()).filter(|text| !text.is_empty());
    Facts::existing()
        .with(ENABLED, account.enabled)
        .with(SHARED, account.shared)
        .with(PASSWORD, password_of(account))
        .with_each(TEMPORARY_PASSWORD, temporary_password_of(account))
        .with(IDENTITY, &account.identity)
        .with(NETWORKS, &account.login_networks)
        .with_each(FORWARD, &account.forward)
        .with(HAS_LEFT, account.has_left)
        .with(FORWARD_PAUSED, account.pauses_forward())
        .with(ADDRESS, &account.address)
        .with("name", &account.name)
        .with("quota", account.quota_octets)
        .with("keep copy", account.keep_copy)
        .with("recipients per day", account.recipients_per_day)
        .with_each("phone", if_set(&account.phone))
        .with_each("mobile", if_set(&account.mobile))
        .with_each("title", if_set(&account.title))
        .with_each("department", if_set(&account.department))
        .with_each(HIDDEN, account.hidden.then_some(true))
        .with_each("pop3_junk", account.pop3_junk.then_some(true))
        .with_each("room", account.room.then_some(true))
        .with_each("on_old_server", account.on_old_server.then_some(true))
        .with_unreported(SESSIONS, account.session_epoch)
        .with_unreported(REVOCATIONS, account.revocations)
        .with_unreported(WITHDRAWN, account.withdrawn)
}

pub(super) fn domain(_: &[u8], value: &[u8]) -> Result<Option<Facts>> {
    let record = DomainRecord::decode(value)?;
    // Baselines have no fact for the digest of a record that ends before it.
    let has_digest = value.len() > record.encode_compared().len();
    let domain = Domain::from(record);
    let mut keys: Vec<_> = domain.dkim_keys().map(|(key, _)| (&key.selector, &key.public_key)).collect();
    keys.sort();
    // All fields without a fact of their own.
    let rest = Domain {
        enabled: true,
        needs_second_factor: false,
        password_reset: false,
        display_name: None,
        logo_digest: None,
        deletion: None,
        company: None,
        hold_executables: false,
        quarantine_digest: QuarantineDigest::Off,
        digest_language: DigestLanguage::English,
        language: None,
        default_quota_octets: None,
        new_accounts_here: false,
        external_forwarding: true,
        login_networks: Vec::new(),
        catch_all: None,
        journal: None,
        rules: Vec::new(),
        dkim: Vec::new(),
        inactive_dkim: Vec::new(),
        session_epoch: 0,
        ..domain.clone()
    };
    // A setting that is newer than `FACTS_FORMAT` has no fact while it has its default, so earlier baselines stay valid.
    let digest =
        Some(domain.quarantine_digest).filter(|digest| has_digest && *digest != rest.quarantine_digest);
    let language = Some(domain.digest_language).filter(|language| *language != rest.digest_language);
    let facts = Facts::existing()
        .with(ENABLED, domain.enabled)
        .with(NEEDS_SECOND_FACTOR, domain.needs_second_factor)
        .with_each(PASSWORD_RESET, domain.password_reset.then_some(true))
        .with_each(DIGEST, digest)
        .with_each("language of digests", language)
        .with_each("language", domain.language.as_ref().map(LanguageTag::as_str))
        .with_each("default_quota_octets", domain.default_quota_octets)
        .with_each(DELETED, domain.deletion.map(|_| true))
        .with_each("display name", &domain.display_name)
        .with_each(COMPANY, &domain.company)
        .with_each("executables held", domain.hold_executables.then_some(true))
        .with_each("new_accounts_on_old_server", domain.new_accounts_on_old_server.then_some(true))
        .with_each("new_accounts_here", domain.new_accounts_here.then_some(true))
        .with(FORWARD, domain.external_forwarding)
        .with(NETWORKS, &domain.login_networks)
        .with("catch-all", &domain.catch_all)
        .with("journal", &domain.journal)
        .with("rules", domain.rules.iter().map(ToString::to_string).collect::<Vec<_>>())
        .with("DKIM keys", keys)
        .with("settings", DomainRecord::from(&rest).encode_compared());
    Ok(Some(facts))
}

pub(super) fn group(_: &[u8], value: &[u8]) -> Result<Option<Facts>> {
    let group = AddressGroup::from(GroupRecord::decode(value)?);
    let mut facts = Facts::existing();
    // An account among the owners or named senders stays the same, however often it is renamed.
    for (name, list) in [(OWNERS, &group.owners), (NAMED_SENDERS, &group.named_senders)] {
        for account in list.iter().filter_map(|address| group.accounts.as_ref()?.get(address)) {
            facts = facts.with_unreported(name, account.0);
        }
    }
    let facts = facts
        .with_each(OWNERS, &group.owners)
        .with_each(NAMED_SENDERS, &group.named_senders)
        .with(SENDERS, group.senders)
        .with(SEND_AS, group.send_as)
        .with_each(HIDDEN, group.hidden.then_some(true))
        .with("name", &group.name);
    Ok(Some(facts))
}

/// Returns the parts of a role, each with its provider.
pub(crate) fn parts_of(parts: &RoleParts) -> Vec<(Option<&str>, &AdminRole)> {
    let of_providers = parts.providers.iter().map(|(id, role)| (Some(id.as_str()), role));
    std::iter::once((None, &parts.manual)).chain(of_providers).collect()
}

pub(super) fn role(_: &[u8], value: &[u8]) -> Result<Option<Facts>> {
    let parts = &decode_parts(Some(value))?;
    let mut facts = Facts::existing();
    for (provider, role) in parts_of(parts) {
        facts = facts
            .with_each(SERVER, role.server.then_some(provider))
            .with_each(MAIL_ACCESS, (role.mail_access && role.is_any()).then_some(provider))
            .with_each(DOMAINS, role.domains.iter().map(|domain| (provider, domain.0)));
    }
    let facts = facts
        .with_each(LIMITED_ROLES, &parts.limited.roles)
        .with_each(SERVER, parts.limited.server.then_some(LIMITED_ROLES))
        .with_each(DOMAINS, parts.limited.domains.iter().map(|domain| (LIMITED_ROLES, domain.0)));
    Ok(Some(facts))
}

pub(super) fn second_factor(_: &[u8], value: &[u8]) -> Result<Option<Facts>> {
    let factor = SecondFactorRecord::decode(value)?;
    if !factor.is_confirmed {
        return Ok(None);
    }
    let facts =
        Facts::existing().with(SECRET, factor.created).with_each(RECOVERY_CODE, &factor.recovery_codes);
    Ok(Some(facts.with_unreported("last code", factor.last_step)))
}

pub(crate) fn state_of(link: &Link) -> [bool; 3] {
    [link.is_active, link.is_gone, link.has_suspended]
}

pub(super) fn link(_: &[u8], value: &[u8]) -> Result<Option<Facts>> {
    let link = &Link::decode(value)?;
    let facts = Facts::existing()
        .with(STATE, state_of(link))
        .with("account or group", link.object)
        .with("aliases", &link.aliases)
        .with("attributes", &link.data);
    Ok(Some(facts))
}
