//! A backup of hMailServer: `hMailServerBackup.xml` lists domains, accounts, folders and messages, and the data folder has
//! a file for each message.
//!
//! Reading order: `backup` (what the XML file has), `xml` (reads it), `source` (the mail of one account).

pub(crate) mod backup;
mod source;
mod xml;

pub(crate) use source::HMailAccount;
pub(crate) use xml::read;
