//! The directory: domains, accounts and aliases, and the resolution of addresses to recipients.
//!
//! Reading order:
//! - public types with the declarations of settings, stored records, their tables and their revisions
//! - the change log, the cache that it invalidates, and notifications of changed accounts
//! - lookups of single records, in the database or the local replica
//! - [`Directory`] with its operations on domains, accounts, aliases, personal aliases, groups and recipients
//!   in relay domains
//! - deleted accounts, accounts that change their domain, and what the mail store must learn of both
//! - what a deleted account could do last, and how a restore from a backup follows that
//! - DKIM keys with their encryption, states and tasks
//! - the index of domains by shard, and that of the records which name an address
//! - mail filter scripts, and the secret for tokens in mail
//! - links to the entries of outside sources, and the changes that such a source makes
//! - what `sterna apply` has applied last, and the revisions of the cluster's configuration
//! - roles of administrators, browser sessions, second factors, app passwords, recovery addresses, and their revocation
//! - what ends the tokens, webhooks, shares and scheduled messages of an account
//! - the users and groups that providers send by SCIM
//! - the new encryption of all secrets after a rotation of the cluster key
//! - the merge of what a former primary region has changed
//! - resolution of addresses, the search for what refers to an address, and the addresses of an account
//! - the listing of a domain for its users
//! - the comparison of derived data with its sources

mod access;
mod accounts;
mod acts;
mod addresses;
mod age_limit;
mod applied;
mod batches;
mod caching;
mod change_log;
mod changed_domains;
mod configuration;
pub mod consistency;
mod domains;
mod filters;
#[cfg(any(test, fuzzing, feature = "testing"))]
pub mod fuzzing;
mod groups;
mod lifecycle;
mod link_edits;
mod linked;
mod links;
mod listing;
mod lookup;
mod mail_rule;
mod merge;
mod model;
mod records;
mod referrers;
mod reseal;
mod revision;
mod scim;
mod script_commands;
mod store;
mod tables;
#[cfg(test)]
mod tests;

pub use access::admin_role::AdminRoleReader;
pub use access::app_password::{AppPassword, Restrictions};
pub use access::external_domains::ALL_DOMAINS;
pub use access::recovery::{RecoveryAddress, ResetLink};
pub use access::restored::end_restored_sessions;
pub use access::second_factor::{CodeMatch, CodeResult, SecondFactor};
pub use access::web_session::WebSession;
pub use accounts::account::{NewAccount, check_targets, held_error};
pub use accounts::account_shards::ShardAccounts;
pub use accounts::create_accounts::ACCOUNTS_BATCH;
pub use accounts::create_accounts::AccountCreation;
pub use accounts::given_password::has_helpdesk_password_ended;
pub use accounts::old_server::Placement;
pub use accounts::rehash::{Rehash, password_mark};
pub use accounts::requester::Requester;
pub use accounts::tenure::{Standing, Tenure};
pub use acts::{Act, ActDetail, ActKey, ActObject, ActSum, Actor, Acts};
pub use addresses::occupants::{Holder, Occupant};
pub use addresses::personal_alias::PersonalAlias;
pub use addresses::prefix_search::{AddressKind, FoundAddresses};
pub use addresses::references::{Reference, ReferenceKind};
pub use addresses::resolve::{Crossing, ExternalForwards, Resolution, is_role};
pub use age_limit::AgeLimit;
pub use applied::FINGERPRINTS_BATCH;
pub use caching::applied_changes::AppliedChanges;
pub use change_log::LogPosition;
pub use configuration::{check_configuration_size, former_configuration_history};
pub use domains::dkim_tasks::DkimWork;
pub use domains::domain::{DKIM_KEYS, NewDomain};
pub use domains::relay_recipients::RELAY_RECIPIENTS_BATCH;
pub use filters::script_set::{ScriptId, ScriptSet, StoredScript};
pub use filters::scripts::{ACCOUNT_SCRIPTS, SCRIPT_NAME_CHARACTERS, check_script_name};
pub use groups::group::NewGroup;
pub use groups::group_members::GROUP_MEMBERS_BATCH;
pub use groups::group_members::{GroupMember, MemberCursor, MemberToken};
pub use lifecycle::deletion::{ACCOUNT_RETENTION, RestorableAccount};
pub use lifecycle::domain_deletion::RestorableDomain;
pub use lifecycle::erasures::Erasure;
pub use link_edits::{LinkEdit, interim_address};
pub use linked::{LinkKind, Linked};
pub use links::{LINK_ID_OCTETS, SCIM_SOURCE, SourceAge};
pub use listing::{EntryKind, ListingEntry};
pub use mail_rule::{AddressPattern, Condition, MailRule, RuleAction, RuleDirection, RuleTest};
pub use merge::{DIRECTORY_RANGE, DirectoryMerger, SCRIPT_RANGES, ScriptsMerger};
pub use model::account::{ACCOUNT_DETAIL_OCTETS, AccountDefaults, check_detail, check_display_name};
pub use model::domain::{DomainDefaults, NEW_DOMAIN_TRASH_DAYS};
pub use model::logo::{LOGO_OCTETS, Logo};
pub use model::setting::{ChangedBy, Flags, Items, NeedsMailAccess, Setting, SettingError};
pub use model::{
    Account, Alias, AliasDomain, DEFAULT_QUARANTINE_DAYS, DeletedAccount, DkimAlgorithm, DkimKey, DkimOrigin,
    Domain, DomainDeletion, DomainPolicy, DomainRelay, DomainScripts, ExternalIdentity, FailureAction,
    FilterScript, FilterScriptEntry, ListedAction, MailGroup, Maker, MaybeStale, Page, PasswordOrigin,
    PauseScope, Review, ScramKeys, ScramVerifier, ScriptOwner, ScriptStage, Settings, StsMode,
    TemporaryPassword,
};
pub use model::{
    AddressGroup, AdminRole, GroupSenders, LimitedGrant, LimitedRole, RoleParts, SendAs, SendersOrigin,
};
pub use model::{
    Addressee, ConfigOrigin, ConfigRevision, DetailsChange, DigestLanguage, InactiveKey, InactiveState,
    LanguageTag, QuarantineDigest, Tenths,
};
pub use records::{
    ApiToken, DkimTask, LastAccess, LeftAddress, Link, PurgedAccount, ScimCredential, ScimId, ScimKind,
    ScimResource, SingleSignOn, StoredRole,
};
pub use revision::of_octets as revision_of;
pub use revision::{Precondition, Revised};
pub use scim::{Departure, HeldSuspensions, ScimStore, Suspension};
pub use script_commands::{may_drop_mail, may_send_mail_on};
pub use store::DIRECTORY_PAGE_ITEMS;
pub use store::{Directory, DirectoryConfig, Generation, LeaseCheck, PAGE_ADDRESSES};
pub use tables::{TABLES, is_account_key};
