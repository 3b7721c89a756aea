//! All tables of the directory, with their fates. Their keys begin with `d`.
//!
//! Reading order: `spelling` (addresses in keys), `facts` (what a merge compares), then the tables by subject:
//! `domains`, `accounts`, `addresses`, `credentials`, `scripts`, `links`, `scim`, `installation`. `list` joins them.

mod accounts;
mod addresses;
mod credentials;
mod domains;
pub(crate) mod facts;
mod installation;
mod links;
mod list;
mod scim;
mod scripts;
mod spelling;

pub use accounts::is_account_key;
pub(crate) use accounts::{
    ACCOUNTS, CHANGED_ACCOUNTS, DELETED_ACCOUNTS, DOMAIN_ACCOUNTS, FORMER_ADDRESSES, FORMER_PLACES,
    HELD_ACCOUNTS, LAST_ACCESSES, PURGED_ACCOUNTS, RESTORABLE_ACCOUNTS, RESTORABLE_ACCOUNTS_BY_TIME,
    RESTORED_AS, RESTORED_FROM, UNFINISHED_RESTORES, UNSETTLED_ACCOUNTS, UNTOLD_ACCOUNTS, former_address,
    restorable_account, restorable_at,
};
pub(crate) use addresses::{
    ADDRESSES, ALIASES_BY_TARGET, ALIASES_INDEXED, FILLED_GROUPS, GROUP_MEMBERSHIPS, GROUPS, LEFT_ADDRESSES,
    MEMBER_TOKENS, PERSONAL_ALIAS_OWNERS, PERSONAL_ALIASES_BY_OWNER, PERSONAL_ALIASES_BY_TIME, REFERRERS,
    address_of, alias_by_target, aliases_of_target, left_address, referrer, referrers_of,
};
pub(crate) use credentials::{
    ADMIN_ROLES, API_TOKEN_HASHES, APP_PASSWORD_HASHES, BROWSER_SESSIONS, EXTERNAL_DOMAINS, LOGIN_LINKS,
    PASSWORD_LINKS, RECOVERY_ADDRESSES, SECOND_FACTORS,
};
pub(crate) use domains::{
    ALIAS_DOMAIN_NAMES, DELETED_DOMAINS, DKIM_SETTINGS, DKIM_TASKS, DKIM_TASKS_BY_TIME, DOMAIN_LOGOS,
    DOMAIN_NAMES, DOMAIN_SHARDS_STATE, DOMAINS, DOMAINS_BY_COMPANY, DOMAINS_BY_SHARD, KEY_USERS,
    RESTORABLE_DOMAINS, company_hash, domain_in_shard,
};
pub(crate) use installation::{
    APPLIED_FINGERPRINTS, CONFIG_REVISIONS, DEVICE_ACCOUNTS, DIRECTORY_LOG, DIRECTORY_LOG_START,
    LATEST_CHANGE, MAIL_SECRET, NEXT_ID, SETTINGS,
};
pub(crate) use links::{GUARDED_SOURCES, LINK_COUNTS, LINKS, LINKS_OF_GROUPS, PENDING_RENAMES, link_of};
pub use list::TABLES;
pub(crate) use scim::{
    HELD_SUSPENSIONS, SCIM_COUNTS, SCIM_ENDPOINTS, SCIM_IDS, SCIM_MEMBERS, SCIM_MEMBERSHIPS, SCIM_RESOURCES,
    SCIM_TERMS, SCIM_USERS_OF_ACCOUNTS, scim_term,
};
pub(crate) use scripts::{
    ACTIVE_ACCOUNT_SCRIPTS, ACTIVE_DOMAIN_SCRIPTS, SCRIPTS_OF_ACCOUNTS, SCRIPTS_OF_DOMAINS, script_name,
    scripts_of,
};
pub(crate) use spelling::{canonical_address, folded};
