//! Signs of phishing in mail from other servers (docs/admin/phishing.md).
//!
//! Reading order: `lookalike` (compares names), `html_links` and `links` (the links of a message),
//! `own_names` (what a domain is called, and its people), `signs` (the effect on the verdict), `inspector`.

mod html_links;
mod inspector;
mod links;
mod lookalike;
mod own_names;
mod signs;

pub(crate) use inspector::Inspector;
pub use signs::{Sign, apply, is_impersonation};
