//! Automatic set-up of mail programs. A mail program requests the names and ports of the mail servers by
//! HTTPS. The answer does not depend on any account, so it is the same for known and unknown mail addresses.
//!
//! Reading order: `autoconfig` (Thunderbird and others), `autodiscover`
//! (Outlook), `apple_profile`, `signature` and `signed_profile`, `xml` (escaping), `routes`.

mod apple_profile;
mod autoconfig;
mod autodiscover;
mod routes;
mod signature;
mod signed_profile;
#[cfg(test)]
mod tests;
mod xml;

pub(crate) use routes::requested_host;
pub use routes::{redirect_to_https, router};
pub use signed_profile::{ClientSetup, signed_profile_path};
