//! Logins on the command line, with app passwords, and with LDAP, SQL databases and identity providers.

mod app_passwords;
mod burst;
mod command_line;
mod guesses;
pub(crate) mod identity_provider;
pub(crate) mod ldap;
mod leavers;
mod networks;
mod password_reset;
mod removed_users;
mod role_factor;
mod shared_cache;
mod single_sign_on;
mod sql;
mod weak_passwords;
