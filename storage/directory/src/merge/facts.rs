//! The facts of the directory's records. A record must have the same facts after a login, a rotation of the
//! cluster key or other work that nobody has asked for.

use sterna_storage_kv::key::subspace;
use sterna_storage_kv::merge::facts::{Facts, Table};
use sterna_storage_kv::moving::DatabaseRole;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::{KeyReader, KeyWriter};
use sterna_storage_types::Result;

use crate::access::admin_role::{AdminRole, RoleParts, decode_parts};
use crate::access::api_token::ApiToken;
use crate::access::second_factor::SecondFactorRecord;
use crate::filters::scripts::ScriptRecord;
use crate::groups::group::{AddressGroup, GroupRecord};
use crate::groups::group_members::GroupMemberRecord;
use crate::keys;
use crate::keys::MergedAs;
use crate::links::Link;
use crate::model::{Account, Domain};
use crate::records::{AccountRecord, AddressRecord, DomainRecord, NameRecord};
use crate::scim::scim_facts;

pub const DIRECTORY_TABLE: Table =
    Table { role: DatabaseRole::Config, prefix: &[subspace::DIRECTORY], read: facts };

pub(super) const ENABLED: &str = "enabled";
pub(super) const SHARED: &str = "shared";
pub(super) const PASSWORD: &str = "password";
pub(super) const TEMPORARY_PASSWORD: &str = "temporary password";
pub(super) const IDENTITY: &str = "single sign-on";
pub(super) const NETWORKS: &str = "login networks";
pub(super) const FORWARD: &str = "forwarding";
pub(super) const HAS_LEFT: &str = "has left";
pub(super) const FORWARD_PAUSED: &str = "forwarding paused";
pub(super) const SESSIONS: &str = "sessions";
pub(super) const REVOCATIONS: &str = "revocations";
pub(super) const WITHDRAWN: &str = "withdrawn";
pub(super) const NEEDS_SECOND_FACTOR: &str = "second factor required";
pub(super) const SECRET: &str = "secret";
pub(super) const RECOVERY_CODE: &str = "recovery code";
pub(super) const SERVER: &str = "server";
pub(super) const DOMAINS: &str = "domains";
pub(super) const MAIL_ACCESS: &str = "mail access";
pub(super) const TARGETS: &str = "targets";
pub(super) const OWNERS: &str = "owners";
pub(super) const NAMED_SENDERS: &str = "named senders";
pub(super) const SENDERS: &str = "senders";
pub(super) const SEND_AS: &str = "send as";
pub(super) const STATE: &str = "state";

/// Returns a reader for what follows the kind in a key.
pub(super) fn after_kind(key: &[u8]) -> Result<KeyReader<'_>> {
    let mut reader = KeyReader::new(key, subspace::DIRECTORY)?;
    reader.u8()?;
    Ok(reader)
}

fn facts(key: &[u8], value: &[u8]) -> Result<Option<Facts>> {
    let facts = match keys::merged_as(key) {
        MergedAs::Derived => return Ok(None),
        MergedAs::Scim => return scim_facts(key, value),
        MergedAs::Account => of_account(&AccountRecord::decode(value)?.into()),
        MergedAs::Domain => of_domain(&DomainRecord::decode(value)?.into()),
        MergedAs::Name => match NameRecord::decode(value)? {
            NameRecord::AliasOf(domain) => Facts::existing().with("domain", domain),
            NameRecord::Domain(_) => return Ok(None),
        },
        MergedAs::Address => match AddressRecord::decode(value)? {
            AddressRecord::Alias(_, targets) => Facts::existing().with_each(TARGETS, &targets),
            AddressRecord::Relayed => Facts::existing().with("relayed", ()),
            AddressRecord::Account(_) | AddressRecord::Group(_) => return Ok(None),
        },
        MergedAs::Group => of_group(&GroupRecord::decode(value)?.into()),
        MergedAs::GroupMember => of_member(key, &GroupMemberRecord::decode(value)?)?,
        MergedAs::Role => of_role(&decode_parts(Some(value))?),
        MergedAs::SecondFactor => match SecondFactorRecord::decode(value)? {
            factor if factor.is_confirmed => of_second_factor(&factor),
            _ => return Ok(None),
        },
        MergedAs::Link => of_link(&Link::decode(value)?),
        MergedAs::AppPassword | MergedAs::ClosedAccount => Facts::existing(),
        MergedAs::ApiToken => {
            let limit = ApiToken::decode(value)?.limit;
            Facts::existing().with_unreported("limit", limit.as_ref().map(AdminRole::from))
        }
        MergedAs::WebSession => Facts::existing().unreported(),
        MergedAs::SecretLink => Facts::existing().with(SECRET, value).unreported(),
        MergedAs::Script | MergedAs::DomainScript => {
            Facts::whole(ScriptRecord::decode(value)?.text.as_bytes())
        }
        MergedAs::ActiveScript | MergedAs::ActiveDomainScript | MergedAs::Settings | MergedAs::Unknown => {
            Facts::whole(value)
        }
    };
    Ok(Some(facts))
}

pub(super) fn password_of(account: &Account) -> Option<&String> {
    account.password_hash.as_ref().map(|hash| hash.expose())
}

pub(super) fn temporary_password_of(account: &Account) -> Option<&String> {
    account.temporary_password.as_ref().map(|password| password.hash.expose())
}

pub(super) fn of_account(account: &Account) -> Facts {
    Facts::existing()
        .with(ENABLED, account.enabled)
        .with(SHARED, account.shared)
        .with(PASSWORD, password_of(account))
        .with_each(TEMPORARY_PASSWORD, temporary_password_of(account))
        .with(IDENTITY, &account.identity)
        .with(NETWORKS, &account.login_networks)
        .with_each(FORWARD, &account.forward)
        .with(HAS_LEFT, account.has_left)
        .with(FORWARD_PAUSED, account.is_forward_paused)
        .with("address", &account.address)
        .with("name", &account.name)
        .with("quota", account.quota_octets)
        .with("keep copy", account.keep_copy)
        .with("recipients per day", account.recipients_per_day)
        .with_unreported(SESSIONS, account.session_epoch)
        .with_unreported(REVOCATIONS, account.revocations)
        .with_unreported(WITHDRAWN, account.withdrawn)
}

fn of_domain(domain: &Domain) -> Facts {
    let mut keys: Vec<_> = domain.dkim_keys().map(|(key, _)| (&key.selector, &key.public_key)).collect();
    keys.sort();
    // All fields without a fact of their own.
    let rest = Domain {
        enabled: true,
        needs_second_factor: false,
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
    Facts::existing()
        .with(ENABLED, domain.enabled)
        .with(NEEDS_SECOND_FACTOR, domain.needs_second_factor)
        .with(FORWARD, domain.external_forwarding)
        .with(NETWORKS, &domain.login_networks)
        .with("catch-all", &domain.catch_all)
        .with("journal", &domain.journal)
        .with("rules", domain.rules.iter().map(ToString::to_string).collect::<Vec<_>>())
        .with("DKIM keys", keys)
        .with("settings", DomainRecord::from(&rest).encode())
}

fn of_group(group: &AddressGroup) -> Facts {
    let mut facts = Facts::existing();
    // An account among the owners or named senders stays the same, however often it is renamed.
    for (name, list) in [(OWNERS, &group.owners), (NAMED_SENDERS, &group.named_senders)] {
        for account in list.iter().filter_map(|address| group.accounts.as_ref()?.get(address)) {
            facts = facts.with_unreported(name, account.0);
        }
    }
    facts
        .with_each(OWNERS, &group.owners)
        .with_each(NAMED_SENDERS, &group.named_senders)
        .with(SENDERS, group.senders)
        .with(SEND_AS, group.send_as)
        .with("name", &group.name)
}

/// The membership of an account keeps its identity when the account is renamed.
fn of_member(key: &[u8], member: &GroupMemberRecord) -> Result<Facts> {
    let Some(account) = member.account else { return Ok(Facts::existing()) };
    let group: [u8; 16] = after_kind(key)?.fixed()?;
    Ok(Facts::existing().identified_by(KeyWriter::new(0).fixed(&group).u64(account).finish()))
}

/// Returns the parts of a role, each with its provider.
pub(super) fn parts_of(parts: &RoleParts) -> Vec<(Option<&str>, &AdminRole)> {
    let of_providers = parts.providers.iter().map(|(id, role)| (Some(id.as_str()), role));
    std::iter::once((None, &parts.manual)).chain(of_providers).collect()
}

fn of_role(parts: &RoleParts) -> Facts {
    let mut facts = Facts::existing();
    for (provider, role) in parts_of(parts) {
        facts = facts
            .with_each(SERVER, role.server.then_some(provider))
            .with_each(MAIL_ACCESS, (role.mail_access && role.is_any()).then_some(provider))
            .with_each(DOMAINS, role.domains.iter().map(|domain| (provider, domain.0)));
    }
    facts
}

fn of_second_factor(factor: &SecondFactorRecord) -> Facts {
    let facts =
        Facts::existing().with(SECRET, factor.created).with_each(RECOVERY_CODE, &factor.recovery_codes);
    facts.with_unreported("last code", factor.last_step)
}

pub(super) fn state_of(link: &Link) -> [bool; 3] {
    [link.is_active, link.is_gone, link.has_suspended]
}

fn of_link(link: &Link) -> Facts {
    Facts::existing()
        .with(STATE, state_of(link))
        .with("account or group", link.object)
        .with("aliases", &link.aliases)
        .with("attributes", &link.data)
}
