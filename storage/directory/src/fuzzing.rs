//! Fuzz checks for the stored forms of the directory. The fuzz corpus depends on the order of `CHECKS`, so
//! only append.

use bytes::Bytes;
use sterna_storage_kv::fuzzing::{Check, assert_round_trip, record};
use sterna_storage_types::Result;

use super::change_log::Change;
use super::keys;
use super::link_edits::PendingRename;
use super::links::Link;
use super::records::{
    AccountRecord, AddressRecord, DeletedAccountRecord, DomainRecord, NameRecord, SettingsRecord,
};
use super::scim::{Endpoint, ScimResource};
use crate::access::admin_role::AdminRoleRecord;
use crate::access::api_token::ApiToken;
use crate::access::app_password::AppPasswordRecord;
use crate::access::password_link::PasswordLinkRecord;
use crate::access::second_factor::SecondFactorRecord;
use crate::access::web_session::WebSessionRecord;
use crate::addresses::former_places::FormerPlace;
use crate::addresses::personal_alias::PersonalAliasRecord;
use crate::domains::dkim_tasks::DkimTask;
use crate::filters::scripts::{ActiveScriptRecord, ScriptRecord};
use crate::groups::group::GroupRecord;
use crate::groups::group_members::GroupMemberRecord;
use crate::lifecycle::last_access::LastAccess;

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
    assert_round_trip(octets, |octets| Ok(keys::name(&keys::read_name(octets)?)))
}
