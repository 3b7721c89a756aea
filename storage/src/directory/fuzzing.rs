//! Fuzz checks for the stored forms of the directory. The fuzz corpus depends on the order of `CHECKS`, so
//! only append.

use bytes::Bytes;

use super::admin_role::AdminRoleRecord;
use super::api_token::ApiToken;
use super::app_password::AppPasswordRecord;
use super::change_log::Change;
use super::group::GroupRecord;
use super::group_members::GroupMemberRecord;
use super::keys;
use super::personal_alias::PersonalAliasRecord;
use super::records::{
    AccountRecord, AddressRecord, DeletedAccountRecord, DomainRecord, NameRecord, SettingsRecord,
};
use super::scripts::{ActiveScriptRecord, ScriptRecord};
use super::second_factor::SecondFactorRecord;
use super::web_session::WebSessionRecord;
use crate::Result;
use crate::fuzzing::{Check, assert_round_trip, record};

pub(crate) const CHECKS: &[Check] = &[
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
pub(crate) const TOKEN_CHECKS: &[Check] = &[record::<ApiToken>];

/// Fuzz check for the stored form of personal aliases.
pub(crate) const ALIAS_CHECKS: &[Check] = &[record::<PersonalAliasRecord>];

fn name(octets: &Bytes) -> Result<()> {
    assert_round_trip(octets, |octets| Ok(keys::name(&keys::read_name(octets)?)))
}
