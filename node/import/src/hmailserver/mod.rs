//! A backup of hMailServer as a source of mail. `hMailServerBackup.xml` lists domains, accounts, folders and
//! messages. The data folder has a file for each message.
//!
//! Reading order: `attributes`, `rule` and `backup` (the contents of the XML file), `xml` (reads the file),
//! `source` (the mail of one account), `sieve` (translates an account's rules into a script), `rights`
//! (permissions on public folders).

mod attributes;
pub mod backup;
mod rights;
mod rule;
mod sieve;
mod source;
#[cfg(test)]
mod tests;
mod xml;

pub use rights::Entries;
pub use rights::public_rights;
pub use sieve::Folders;
pub use sieve::Translation;
pub use sieve::translate;
pub use source::DataFolder;
pub use source::HMailAccount;
pub use source::source_folders;
pub use xml::read;
