//! The keys are a stored format.

use bytes::Bytes;
use sterna_storage_kv::Versionstamp;
use sterna_storage_kv::testing::tables::assert_keys;
use sterna_storage_types::{AccountId, Address, DomainId, Timestamp};

use crate::linked::{LinkKind, Linked};
use crate::model::ScriptStage;
use crate::records::{ScimId, ScimKind};
use crate::tables::*;

// The ids are legible in the expected keys.
const ANN: AccountId = AccountId(u64::from_be_bytes(*b"account1"));
const HOME: DomainId = DomainId(u64::from_be_bytes(*b"domain_1"));
const TEAM: u64 = u64::from_be_bytes(*b"group__1");
const DUE: Timestamp = Timestamp::from_millis(i64::from_be_bytes(*b"due_time"));
const HASH: [u8; 16] = *b"0123456789abcdef";
const USER: ScimId = ScimId(*b"user____________");
const GROUP: ScimId = ScimId(*b"group___________");

#[test]
fn keys_are_those_of_released_versions() {
    let [ann, info] =
        ["Ann+x@a.example", "Info@b.example"].map(|text| text.parse::<Address>().expect("valid"));
    let term = [&b"dddomain_1\x04\0"[..], blake3::hash(b"term").as_bytes(), b"user____________"].concat();
    let keys: &[(_, &[u8])] = &[
        (DOMAINS.key(HOME), b"dDdomain_1"),
        (DOMAIN_LOGOS.key(HOME), b"d9domain_1"),
        (DOMAIN_NAMES.key(ann.domain()), b"dna.example\0"),
        (ALIAS_DOMAIN_NAMES.key(HOME, ann.domain()), b"dNdomain_1a.example\0"),
        (DELETED_DOMAINS.key(HOME), b"dydomain_1"),
        (KEY_USERS.key(HOME, DomainId(2)), b"dYdomain_1\0\0\0\0\0\0\0\x02"),
        (DOMAIN_SHARDS_STATE.key(), b"dV\0"),
        (domain_in_shard(HOME).key(), b"dV\x011domain_1"),
        (DOMAINS_BY_COMPANY.key(u64::from_be_bytes(*b"company1"), HOME), b"dV\x02company1domain_1"),
        (crate::tables::RESTORABLE_DOMAINS.key(HOME), b"dV\x03domain_1"),
        (DKIM_SETTINGS.key(), b"dI\0"),
        (DKIM_TASKS.key(HOME), b"dI\x01domain_1"),
        (DKIM_TASKS_BY_TIME.key(Timestamp::from_millis(-1), HOME), b"dI\x02\0\0\0\0\0\0\0\0domain_1"),
        (ACCOUNTS.key(ANN), b"dAaccount1"),
        (DOMAIN_ACCOUNTS.key(HOME, ANN), b"dmdomain_1account1"),
        (left_address(HOME, &info).key(), b"d6domain_1info\0"),
        (HELD_ACCOUNTS.key(ANN), b"dHaccount1"),
        (former_address(ANN, &info, &info).key(), b"dRaccount1info\0"),
        (former_address(ANN, &info, &ann).key(), b"dRaccount1info@b.example\0"),
        (UNFINISHED_RESTORES.key(ANN), b"dBaccount1"),
        (UNSETTLED_ACCOUNTS.key(ANN), b"dWaccount1"),
        (UNTOLD_ACCOUNTS.key(ANN), b"dKnaccount1"),
        (CHANGED_ACCOUNTS.key(ANN), b"dJaccount1"),
        (restorable_account(HOME, &info, DUE, ANN).key(), b"dXdomain_1info\0due_timeaccount1"),
        (RESTORABLE_ACCOUNTS_BY_TIME.key(DUE, ANN), b"dZdue_timeaccount1"),
        (FORMER_PLACES.key(ANN, &canonical_address(&info)), b"dQaccount1info@b.example\0"),
        (DELETED_ACCOUNTS.key(ANN), b"dxaccount1"),
        (LAST_ACCESSES.key(ANN, 1), b"d8\0account1\0\0\0\0\0\0\0\x01"),
        (PURGED_ACCOUNTS.key(ANN), b"d8\x03account1"),
        (RESTORED_AS.key(ANN), b"d8\x02account1"),
        (RESTORED_FROM.key(ANN, 1), b"d8\x01account1\0\0\0\0\0\0\0\x01"),
        (address_of(HOME, &ann).key(), b"dadomain_1ann+x\0"),
        (alias_by_target(&ann, HOME, &info).key(), b"dLa.example\0ann\0domain_1info\0"),
        (ALIASES_INDEXED.key(), b"dM"),
        (referrer(&ann, &ACCOUNTS.key(ANN)).key(), b"dCann\0example.a.\0dAaccount1"),
        (PERSONAL_ALIAS_OWNERS.key(HOME, &info), b"dudomain_1info\0"),
        (PERSONAL_ALIASES_BY_OWNER.key(ANN, &info), b"dUaccount1info\0"),
        (PERSONAL_ALIASES_BY_TIME.key(DUE, HOME, &info), b"dzdue_timedomain_1info\0"),
        (GROUPS.key(HOME, TEAM), b"dgdomain_1group__1"),
        (GROUP_MEMBERSHIPS.key(HOME, TEAM, "ann"), b"dGdomain_1group__1ann\0"),
        (FILLED_GROUPS.key(ANN, HOME, TEAM), b"dKgaccount1domain_1group__1"),
        (MEMBER_TOKENS.key(HOME, TEAM, "token"), b"dhdomain_1group__1token\0"),
        (ADMIN_ROLES.key(ANN), b"draccount1"),
        (BROWSER_SESSIONS.key(ANN, HASH), b"dwaccount10123456789abcdef"),
        (APP_PASSWORD_HASHES.key(ANN, HASH), b"dpaccount10123456789abcdef"),
        (API_TOKEN_HASHES.key(ANN, HASH), b"dTaccount10123456789abcdef"),
        (PASSWORD_LINKS.key(ANN), b"dPaccount1"),
        (LOGIN_LINKS.key(ANN), b"dqaccount1"),
        (RECOVERY_ADDRESSES.key(ANN), b"dOaccount1"),
        (SECOND_FACTORS.key(ANN), b"doaccount1"),
        (scripts_of(ANN.into()).and("Name").key(), b"dfaccount1Name\0"),
        (ACTIVE_ACCOUNT_SCRIPTS.key(ANN), b"dFaccount1"),
        (scripts_of(HOME.into()).and("Name").key(), b"dedomain_1Name\0"),
        (ACTIVE_DOMAIN_SCRIPTS.key(HOME, ScriptStage::After), b"dEdomain_1\x01"),
        (LINKS.key("ldap", LinkKind::Group, "id"), b"dbldap\0\x01id\0"),
        (link_of(Linked::Account(ANN)).key(), b"dcaaccount1"),
        (link_of(Linked::Group(HOME, TEAM)).key(), b"dcgdomain_1group__1"),
        (LINK_COUNTS.key("ldap", LinkKind::Account), b"dcnldap\0\0"),
        (GUARDED_SOURCES.key("ldap"), b"dcsldap\0"),
        (PENDING_RENAMES.key("ldap", ANN, "a@b"), b"dcrldap\0account1a@b\0"),
        (SCIM_ENDPOINTS.key(HOME), b"dddomain_1\0"),
        (SCIM_RESOURCES.key(HOME, ScimKind::Group, GROUP), b"dddomain_1\x01\x01group___________"),
        (SCIM_IDS.key(HOME, ScimKind::User, USER), b"dddomain_1\x02\0user____________"),
        (SCIM_COUNTS.key(HOME, ScimKind::User, b'u'), b"dddomain_1\x03\0u"),
        (scim_term(HOME, ScimKind::User, "term").and(USER).key(), &term),
        (SCIM_MEMBERS.key(HOME, GROUP, USER), b"dddomain_1\x05\x01group___________user____________"),
        (SCIM_MEMBERSHIPS.key(HOME, USER, GROUP), b"dddomain_1\x06\0user____________group___________"),
        (HELD_SUSPENSIONS.key(HOME, ANN), b"dddomain_1\x07\0account1"),
        (SCIM_USERS_OF_ACCOUNTS.key(ANN), b"djaccount1"),
    ];
    assert_keys(&TABLES, &[keys, &keys_of_installation()[..]].concat());
}

fn keys_of_installation() -> Vec<(Bytes, &'static [u8])> {
    let keys: &[(Bytes, &'static [u8])] = &[
        (SETTINGS.key(), b"ds"),
        (APPLIED_FINGERPRINTS.key("set", "print"), b"d7set\0print\0"),
        (CONFIG_REVISIONS.key(u64::from_be_bytes(*b"revision")), b"d5revision"),
        (EXTERNAL_DOMAINS.key("a.example"), b"d2a.example\0"),
        (DEVICE_ACCOUNTS.key("digest"), b"dKddigest\0"),
        (NEXT_ID.key(), b"di"),
        (MAIL_SECRET.key(), b"dk"),
        (DIRECTORY_LOG.key(Versionstamp(*b"0123456789")), b"dl0123456789"),
        (DIRECTORY_LOG_START.key(), b"dt"),
        (LATEST_CHANGE.key(), b"dv"),
    ];
    keys.to_vec()
}

#[test]
fn membership_keeps_its_identity_in_baselines() {
    let member = crate::GroupMember {
        address: "ann@a.example".parse().expect("valid"),
        added: DUE,
        bounces: 0,
        last_bounce: None,
        is_suspended: false,
    };
    let record = crate::records::GroupMemberRecord { account: Some(ANN.0), ..member.into() };
    let value = sterna_storage_kv::record::Record::encode(&record);
    let facts =
        TABLES.facts(&GROUP_MEMBERSHIPS.key(HOME, TEAM, "ann"), &value).expect("decodes").expect("compared");
    assert_eq!(facts.identity.as_deref(), Some(&b"\0domain_1group__1account1"[..]));
}
