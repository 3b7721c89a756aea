//! Reads import files with accounts and aliases. Accepts common variations: byte order marks, UTF-16,
//! semicolons as separators, and title lines above the header row.
//!
//! Reading order: `utf8` (the encoding), `words` (names of columns, NULL), `table` (CSV), `address_column`;
//! the fields `quota`, `password`, `expiry` and `state`; `account_line`; the formats `account_table`,
//! `lines`, `json`, `passwd` and `ldif`; `accounts` (tells them apart), `aliases`, `recipients`.

pub(super) mod account_line;
mod account_table;
pub(super) mod accounts;
mod address_column;
pub(super) mod aliases;
mod expiry;
mod json;
mod ldif;
mod lines;
mod passwd;
mod password;
pub(super) mod quota;
pub(super) mod recipients;
mod state;
mod table;
pub(super) mod utf8;
mod words;
