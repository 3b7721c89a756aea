//! Reads import files with accounts and aliases. Accepts common variations: byte order marks, UTF-16,
//! semicolons as separators, and title lines above the header row.
//!
//! Reading order: `utf8` (the encoding), `table` (CSV), `quota` (sizes), `account_line`, `ldif`, `accounts`,
//! `aliases`, `recipients`.

pub(super) mod account_line;
pub(super) mod accounts;
pub(super) mod aliases;
mod ldif;
mod quota;
pub(super) mod recipients;
mod table;
pub(super) mod utf8;
