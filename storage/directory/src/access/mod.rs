//! Credentials, sessions and the roles of administrators.

pub(crate) mod admin_role;
pub(crate) mod api_token;
pub(crate) mod app_password;
pub(crate) mod external_domains;
mod login_dates;
pub(crate) mod login_link;
pub(crate) mod password_hint;
pub(crate) mod password_link;
pub(crate) mod recovery;
pub(crate) mod restored;
pub(crate) mod role_changes;
pub(crate) mod scram;
pub(crate) mod second_factor;
pub(crate) mod secret;
pub(crate) mod web_session;
