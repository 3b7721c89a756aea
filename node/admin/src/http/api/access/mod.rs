//! Credentials, sessions and roles.

pub(in crate::http) mod app_password;
mod browser;
pub(in crate::http) mod client_setup;
pub(in crate::http) mod credentials;
pub(in crate::http) mod devices;
pub(in crate::http) mod login_link;
pub(in crate::http) mod password;
pub(in crate::http) mod password_link;
pub(in crate::http) mod password_reset;
pub(in crate::http) mod recovery_address;
pub(in crate::http) mod role;
pub(in crate::http) mod second_factor;
pub(in crate::http) mod session;
pub(in crate::http) mod single_sign_on;
pub(in crate::http) mod tokens;
