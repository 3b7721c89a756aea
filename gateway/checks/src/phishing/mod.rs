//! Signs of phishing in mail from other servers (docs/admin/spam-filtering.md#phishing).
//!
//! Reading order: `lookalike` (compares names), `web_address`, `html_links` and `links` (the links of a message),
//! `files` (its attachments), `display_name` (a colleague's name among other words), `role_names`, `firm_names`,
//! `own_names` (what a domain is called, and its people), `signs` (the effect on the verdict),
//! `services` (senders that may name a colleague), `inspector`.

mod display_name;
mod files;
mod firm_names;
mod html_links;
mod inspector;
mod links;
mod lookalike;
mod own_names;
mod role_names;
mod services;
mod signs;
mod web_address;

pub(crate) use inspector::Inspector;
pub(crate) use signs::excuse_authenticated;
pub use signs::{Origin, Sign, apply};

pub use crate::sign_codes::{PHISHING_KEYWORD, is_impersonation};
