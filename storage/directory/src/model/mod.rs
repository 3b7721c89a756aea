//! Public types of the directory. Types that contain secrets cannot be serialized, so a secret can only be
//! read with [`Secret::expose`](sterna_storage_types::Secret::expose).
//!
//! Reading order: `types`, `language_tag`, `setting` (how a setting is declared), then `domain` and `account` with their settings,
//! `details`, `group` and `role`.

pub(crate) mod account;
mod details;
pub(crate) mod domain;
mod group;
mod language_tag;
pub(crate) mod logo;
mod role;
pub(crate) mod setting;
mod types;

pub use account::Account;
pub use details::DetailsChange;
pub use domain::{DEFAULT_QUARANTINE_DAYS, Domain};
pub use group::{AddressGroup, GroupSenders, SendAs, SendersOrigin};
pub use language_tag::LanguageTag;
pub use role::{AdminRole, LimitedGrant, LimitedRole, RoleParts};
pub use types::{
    Addressee, Alias, AliasDomain, ConfigOrigin, ConfigRevision, DeletedAccount, DigestLanguage,
    DkimAlgorithm, DkimKey, DkimOrigin, DomainDeletion, DomainPolicy, DomainRelay, DomainScripts,
    ExternalIdentity, FailureAction, FilterScript, FilterScriptEntry, InactiveKey, InactiveState,
    ListedAction, MailGroup, Maker, MaybeStale, Page, PasswordOrigin, PauseScope, QuarantineDigest, Review,
    ScramKeys, ScramVerifier, ScriptOwner, ScriptStage, Settings, StsMode, TemporaryPassword, Tenths,
};
