//! The messages of SCIM 2.0 (RFC 7643, RFC 7644), without I/O. It accepts the deviations of Entra ID, Okta,
//! Keycloak and authentik; the code names the provider that needs each.
//!
//! Reading order: `error`, `schema` (the attributes that are kept), `discovery`, `document` (the attributes of
//! one resource), `filter` and `parser`, `members` and `patch` (changes), `query` (searches), `response`.

pub mod discovery;
pub mod document;
pub mod error;
pub mod filter;
pub mod members;
mod parser;
pub mod patch;
pub mod query;
pub mod response;
pub mod schema;
#[cfg(test)]
mod tests;
