//! Imports of accounts and mail from other systems.

mod account_files;
mod accounts;
mod gaps;
mod hmailserver;
mod mail;
mod sql;
