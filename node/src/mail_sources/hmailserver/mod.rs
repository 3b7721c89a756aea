//! A backup of hMailServer as a source of mail. `hMailServerBackup.xml` lists domains, accounts, folders and
//! messages. The data folder has a file for each message.
//!
//! Reading order: `attributes`, `rule` and `backup` (the contents of the XML file), `xml` (reads the file),
//! `source` (the mail of one account), `sieve` (translates an account's rules into a script), `rights`
//! (permissions on public folders).

mod attributes;
pub(crate) mod backup;
mod rights;
mod rule;
mod sieve;
mod source;
#[cfg(test)]
mod tests;
mod xml;

pub(crate) use rights::{Entries, public_rights};
pub(crate) use sieve::{Folders, Translation, translate};
pub(crate) use source::{DataFolder, HMailAccount, source_folders};
pub(crate) use xml::read;
