//! Authentication for all protocols: SASL, password hashing, throttling, and a cache of successful logins.
//! SMTP submission uses this crate, and so do IMAP, POP3 and HTTP in the layer above, so that failures are
//! counted across protocols.
//!
//! Reading order: [`sasl`] (turns client lines into credentials), `throttle` (limits on failed logins),
//! `ranked_slots`, `argon2_memory` and [`password`] (hashing in a bounded pool), [`scram`] (proofs of passwords),
//! [`app_password`], [`totp`] (codes of authenticator apps), `failover`, `ldap`, `sql` and `external`
//! (passwords that are kept elsewhere), `provider_client`, `introspection`, `subject`, `token_claims` and
//! `identity_provider` (tokens), `console_config`, `id_token`, `sign_on_limits` and [`single_sign_on`] (logins
//! to the console), [`login_networks`], [`SharedLoginCache`] (passwords that other nodes have verified),
//! [`Authenticator`] (combines all of the above), [`session_validity`] (when sessions end), [`RecentLogins`]
//! (the login history that account owners see), [`guessable`] (weak passwords).

pub mod app_password;
mod argon2_memory;
mod authenticator;
mod config;
mod console_config;
mod error;
mod external;
mod failover;
mod foreign_hash;
mod given_password;
pub mod guessable;
mod id_token;
mod identity_provider;
mod introspection;
mod ldap;
mod ldap_search;
mod ldap_transport;
pub mod login_networks;
mod md5_crypt;
pub mod metrics;
pub mod password;
mod password_source;
mod placeholders;
mod protocol;
mod provider_client;
mod ranked_slots;
mod recent_logins;
pub mod sasl;
pub mod scram;
pub mod session_validity;
mod shared_cache;
mod sign_on_limits;
pub mod single_sign_on;
mod sql;
mod subject;
mod throttle;
mod token_claims;
pub mod totp;
mod yescrypt_hash;

pub use authenticator::{Authenticator, LoginChange};
pub use config::LoginConfig;
pub use console_config::{ConsoleConfig, GroupRole};
pub use error::LoginError;
pub use identity_provider::IdentityProviderConfig;
pub use introspection::IntrospectionConfig;
pub use ldap::{LdapConfig, LdapIds, LdapUser, ldap_id_text};
pub use ldap_search::{LdapEntry, LdapSearcher, SYNC_ENTRIES, is_ldap_filter};
pub use password_source::{InlinePassword, PasswordSource};
pub use protocol::Protocol;
pub use recent_logins::RecentLogins;
pub use scram::StoredPassword;
pub use shared_cache::{LoginPeers, SharedLoginCache};
pub use sql::{SqlConfig, SqlKind, SqlServer};
pub use throttle::LOGIN_FAILURES;
pub use token_claims::{ClaimRules, HostedDomain};
