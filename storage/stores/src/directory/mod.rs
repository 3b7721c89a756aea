//! The directory: domains, accounts and aliases, and the resolution of addresses to recipients.
//!
//! Reading order:
//! - public types, stored records, their keys and their revisions
//! - the change log, the cache that it invalidates, and notifications of changed accounts
//! - lookups of single records, in the database or the local replica
//! - [`Directory`] with its operations on domains, accounts, aliases, personal aliases, groups and recipients
//!   in relay domains
//! - deleted accounts, accounts that change their domain, and what the mail store must learn of both
//! - what a deleted account could do last, and how a restore from a backup follows that
//! - DKIM keys with their encryption, states and tasks
//! - the index of domains by shard
//! - mail filter scripts, and the secret for tokens in mail
//! - links to the entries of outside sources, and the changes that such a source makes
//! - roles of administrators, browser sessions, second factors, app passwords, and their revocation
//! - what ends the tokens, webhooks, shares and scheduled messages of an account
//! - the users and groups that providers send by SCIM
//! - the new encryption of all secrets after a rotation of the cluster key
//! - the merge of what a former primary region has changed
//! - resolution of addresses, the search for what refers to an address, and the addresses of an account

mod account;
mod account_notifier;
mod admin_role;
mod age_limit;
mod alias;
mod alias_index;
mod alias_removal;
mod api_token;
mod app_password;
mod cache;
mod cache_invalidator;
mod change_log;
mod changed_accounts;
mod create_accounts;
mod deletion;
mod dkim_keys;
mod dkim_states;
mod dkim_tasks;
mod domain;
mod domain_moves;
mod domain_shards;
mod former_places;
#[cfg(any(test, fuzzing, feature = "testing"))]
pub mod fuzzing;
mod group;
mod group_members;
mod group_references;
mod keys;
mod last_access;
mod link_edits;
mod linked;
mod links;
mod login_link;
mod lookup;
mod mail_rule;
mod merge;
mod model;
mod occupants;
mod password_hint;
mod password_link;
mod personal_alias;
mod prefix_search;
mod records;
mod recreate;
mod references;
mod relay_recipients;
mod rename;
mod reseal;
mod resolve;
mod revision;
mod revocation;
mod role_changes;
mod scim;
mod scram;
mod script_set;
mod scripts;
mod second_factor;
mod secret;
mod sending_addresses;
mod source;
mod store;
mod subdomains;
mod tenure;
#[cfg(test)]
mod tests;
mod unsettled;
mod web_session;

pub use account::{NewAccount, check_display_name, check_targets, held_error};
pub use admin_role::{AdminRole, RoleParts, StoredRole};
pub use age_limit::AgeLimit;
pub use api_token::ApiToken;
pub use app_password::{AppPassword, Restrictions};
pub use create_accounts::ACCOUNTS_BATCH;
pub use create_accounts::AccountCreation;
pub use deletion::{ACCOUNT_RETENTION, RestorableAccount};
pub use dkim_tasks::{DkimTask, DkimWork};
pub use domain::{DKIM_KEYS, NEW_DOMAIN_TRASH_DAYS, check_footer, check_quarantine_days};
pub use domain::{NewDomain, check_personal_aliases, check_trash_days};
pub use group::{AddressGroup, GroupSenders, NewGroup, SendAs};
pub use group_members::GROUP_MEMBERS_BATCH;
pub use group_members::{GroupMember, MemberCursor, MemberToken};
pub use keys::all_of_log as bound_to_engine;
pub use keys::is_account_key;
pub use last_access::LastAccess;
pub use link_edits::{LinkEdit, interim_address};
pub use linked::{LinkKind, Linked};
pub use links::{LINK_ID_OCTETS, Link};
pub use mail_rule::{MailRule, RuleAction, RuleTest, SenderPattern};
pub(crate) use merge::{DIRECTORY_TABLE, DirectoryMerger};
pub use model::{
    Account, Alias, AliasDomain, DEFAULT_QUARANTINE_DAYS, DeletedAccount, DkimAlgorithm, DkimKey, DkimOrigin,
    Domain, DomainPolicy, DomainRelay, DomainScripts, ExternalIdentity, FailureAction, FilterScript,
    FilterScriptEntry, ListedAction, MailGroup, MaybeStale, Page, ScramKeys, ScramVerifier, ScriptOwner,
    ScriptStage, Settings, StsMode, TemporaryPassword,
};
pub use model::{InactiveKey, InactiveState};
pub use occupants::{Holder, Occupant};
pub use personal_alias::PersonalAlias;
pub use prefix_search::{AddressKind, FoundAddresses};
pub use references::{Reference, ReferenceKind};
pub use relay_recipients::RELAY_RECIPIENTS_BATCH;
pub use resolve::{ExternalForwards, Resolution, is_role};
pub(crate) use revision::of_octets as revision_of;
pub use revision::{Precondition, Revised};
pub use scim::{Departure, HeldSuspensions, ScimId, ScimKind, ScimResource, ScimStore, Suspension};
pub use script_set::{ScriptId, ScriptSet, StoredScript};
pub use scripts::{ACCOUNT_SCRIPTS, SCRIPT_NAME_CHARACTERS, check_script_name};
pub use second_factor::{CodeMatch, CodeResult, SecondFactor};
pub use store::DIRECTORY_PAGE_ITEMS;
pub use store::{Directory, DirectoryConfig, PAGE_ADDRESSES};
pub use tenure::{Standing, Tenure};
pub use web_session::{SingleSignOn, WebSession};
