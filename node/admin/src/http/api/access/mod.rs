//! Credentials, sessions and roles.

pub(crate) mod app_password;
mod browser;
pub(crate) mod client_setup;
pub(crate) mod credentials;
pub(crate) mod devices;
pub(crate) mod login_link;
pub(crate) mod password;
pub(crate) mod password_link;
pub(crate) mod password_reset;
pub(crate) mod paused;
pub(crate) mod recovery_address;
pub(crate) mod role;
pub(crate) mod second_factor;
pub(crate) mod session;
pub(crate) mod single_sign_on;
pub(crate) mod tokens;
