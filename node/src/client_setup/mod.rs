//! Automatic set-up of mail programs, which request the names and ports of the mail servers by HTTPS. The
//! answers do not depend on any account, so known and unknown addresses get the same answer.
//!
//! Reading order: `mail_servers` (what is announced), `autoconfig` (Thunderbird and others), `autodiscover`
//! (Outlook), `apple_profile`, `signature` and `signed_profile`, `xml` (escaping), `routes`.

mod apple_profile;
mod autoconfig;
mod autodiscover;
mod mail_servers;
mod routes;
mod signature;
mod signed_profile;
#[cfg(test)]
mod tests;
mod xml;

pub use mail_servers::MailServers;
pub(crate) use routes::requested_host;
pub use routes::{redirect_to_https, router};
pub use signed_profile::{ClientSetup, signed_profile_path};
