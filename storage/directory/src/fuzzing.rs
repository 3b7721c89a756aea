//! Fuzz checks for the stored forms of the directory. The fuzz corpus depends on the order of `CHECKS`, so
//! only append.

use bytes::Bytes;
use sterna_storage_kv::fuzzing::{Check, assert_round_trip, record};
use sterna_storage_types::Result;

use super::records::{
    AccountRecord, AddressRecord, DeletedAccountRecord, DomainRecord, NameRecord, SettingsRecord,
};
use crate::records::{
    ActiveScriptRecord, AdminRoleRecord, ApiToken, AppPasswordRecord, Change, DkimTask, Endpoint,
    FormerPlace, GroupMemberRecord, GroupRecord, LastAccess, Link, PasswordLinkRecord, PendingRename,
    PersonalAliasRecord, ScimResource, ScriptRecord, SecondFactorRecord, WebSessionRecord,
};
use crate::tables::DOMAIN_NAMES;

/// Checks of this module's decoders.
pub const CHECKS: &[Check] = &[
    record::<DomainRecord>,
    record::<AccountRecord>,
    record::<NameRecord>,
    record::<AddressRecord>,
    record::<DeletedAccountRecord>,
    record::<SettingsRecord>,
    record::<Change>,
    name,
    record::<ScriptRecord>,
    record::<ActiveScriptRecord>,
    record::<AdminRoleRecord>,
    record::<WebSessionRecord>,
    record::<AppPasswordRecord>,
    record::<GroupRecord>,
    record::<GroupMemberRecord>,
    record::<SecondFactorRecord>,
];

/// Fuzz check for the stored form of admin API tokens.
pub const TOKEN_CHECKS: &[Check] = &[record::<ApiToken>];

/// Fuzz checks for the stored forms of SCIM.
pub const SCIM_CHECKS: &[Check] = &[record::<ScimResource>, record::<Endpoint>];

/// Fuzz check for the stored form of personal aliases.
pub const ALIAS_CHECKS: &[Check] = &[record::<PersonalAliasRecord>];

/// Fuzz checks for the stored forms of password links, and of what deleted accounts have lost.
pub const ACCOUNT_CHECKS: &[Check] = &[record::<PasswordLinkRecord>, record::<FormerPlace>];

/// Fuzz check for the stored form of the tasks of DKIM keys.
pub const DKIM_CHECKS: &[Check] = &[record::<DkimTask>];
/// Fuzz checks for the stored forms of links to outside sources.
pub const LINK_CHECKS: &[Check] = &[record::<Link>, record::<PendingRename>];
/// Fuzz check for the stored form of what deleted accounts could do last.
pub const LAST_ACCESS_CHECKS: &[Check] = &[record::<LastAccess>];

fn name(octets: &Bytes) -> Result<()> {
    assert_round_trip(octets, |octets| Ok(DOMAIN_NAMES.key(&DOMAIN_NAMES.parse(octets)?)))
}
