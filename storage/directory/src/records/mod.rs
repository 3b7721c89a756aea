//! Stored records of the directory. Most are separate from the public types, so that a public type that contains a
//! secret cannot be serialized by accident.

mod account;
mod address;
mod credential;
mod deleted;
pub(crate) mod dkim_sealing;
mod domain;
mod group;
mod installation;
mod link;
mod role;
mod scim;
mod script;

pub(crate) use account::{AccountRecord, DeletedAccountRecord, DeviceRecord};
pub use address::LeftAddress;
pub(crate) use address::{AddressRecord, NameRecord, PersonalAliasRecord};
pub use credential::{ApiToken, SingleSignOn};
pub(crate) use credential::{
    AppPasswordRecord, ExternalDomainRecord, FACTOR_MARK, LinkCreator, PasswordLinkRecord, RecoveryRecord,
    SecondFactorRecord, WebSessionRecord, factor_context,
};
pub(crate) use deleted::{Digest, FactorState, Fate, FormerGroup, FormerPlace, LastPlace};
pub use deleted::{LastAccess, PurgedAccount};
pub use domain::DkimTask;
pub(crate) use domain::DomainRecord;
pub(crate) use group::{GroupMemberRecord, GroupRecord};
pub(crate) use installation::{CacheKey, Change, ConfigRevisionRecord, SettingsRecord};
pub use link::Link;
pub(crate) use link::PendingRename;
pub use role::StoredRole;
pub(crate) use role::{AdminRoleRecord, decode_parts};
pub(crate) use scim::{Endpoint, ScimUser};
pub use scim::{ScimCredential, ScimId, ScimKind, ScimResource};
pub(crate) use script::{ActiveScriptRecord, ScriptRecord};
