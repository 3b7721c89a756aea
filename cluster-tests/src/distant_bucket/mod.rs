//! A server whose mail is scattered in a distant bucket, and what its users read with cold caches. The benchmark
//! `bucket` times this, and a test counts its requests.
//!
//! Reading order: `mail` (the messages), `site` (server and bucket), `client` (IMAP), `rows` and `company` (what is
//! measured).

mod client;
mod company;
mod mail;
mod rows;
mod site;

pub use client::{ImapClient, Responses};
pub use company::{Company, CompanySize};
pub use mail::message;
pub use rows::{Measurement, ROWS, Row};
pub use site::{Site, Sizes};
