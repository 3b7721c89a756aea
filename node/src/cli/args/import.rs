//! Arguments of `sterna import`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use encoding_rs::Encoding;
use sterna_node_import::imap::Security;
use sterna_node_import::mbox::Quoting;
use sterna_storage_mail::mailstore::MailboxName;
use sterna_storage_types::{Address, DomainName};

use super::list_file::encoding;

/// `sterna import`
#[derive(Debug, Subcommand)]
pub enum ImportCommand {
    /// Copy a Maildir, such as that of Dovecot or Courier
    Maildir {
        /// The account and what to copy.
        #[command(flatten)]
        what: ImportArgs,
        /// Folder with the Maildir: it contains `cur` and `new`
        path: PathBuf,
    },
    /// Copy mbox and .eml files, also those of Google Takeout, Apple Mail and Thunderbird
    #[command(visible_alias = "eml")]
    Mbox {
        /// The account and what to copy.
        #[command(flatten)]
        what: ImportArgs,
        /// File, folder, or archive (ZIP, tar, gzip, Zstandard)
        path: PathBuf,
        /// How the file escapes message lines that begin with "From "
        #[arg(long, value_enum, default_value = "rd")]
        quoting: Quoting,
        /// Mailbox that receives the messages. Default: for each file, a mailbox with the file's name; for
        /// Takeout, one for each label
        #[arg(long, value_name = "NAME")]
        into: Option<MailboxName>,
    },
    /// Copy an account of any IMAP server
    Imap {
        /// The account and what to copy.
        #[command(flatten)]
        what: ImportArgs,
        /// The server, and the login there.
        #[command(flatten)]
        server: ImapServerArgs,
    },
    /// Copy calendars and contacts from .ics, .vcf and .csv files, also those of Google Takeout, Radicale and
    /// `sterna export`
    #[command(visible_alias = "contacts")]
    Calendars {
        /// The account and what to copy.
        #[command(flatten)]
        what: CollectionImportArgs,
        /// File, folder, or archive (ZIP, tar, gzip, Zstandard)
        path: PathBuf,
        /// Encoding of files that are neither UTF-8 nor UTF-16, such as windows-1251; by default it is guessed
        #[arg(long, value_name = "NAME", value_parser = encoding)]
        encoding: Option<&'static Encoding>,
    },
    /// Add the settings from `sterna export`: filters, signatures, lists of senders, preferences and others
    ///
    /// Import the mail and the calendars first. What the account has set stays as it is.
    Settings {
        /// Account that receives the settings
        account: Address,
        /// Folder of the export, or its file settings.json
        path: PathBuf,
        /// Also share the folders, calendars and address books with the addresses that the export names
        #[arg(long)]
        shares: bool,
    },
    /// Copy the calendars and contacts of an account of any CalDAV or CardDAV server
    Dav {
        /// The account and what to copy.
        #[command(flatten)]
        what: CollectionImportArgs,
        /// Host name or URL of the server, or the URL of one calendar or address book
        url: String,
        /// The login there.
        #[command(flatten)]
        login: OtherLoginArgs,
    },
    /// Copy domains, accounts, aliases, lists, rules, public folders and all mail from a backup of hMailServer
    Hmailserver(HmailserverArgs),
    /// Forget what mail an account has imported, so that the next import also copies what was deleted since
    Forget {
        /// Address of the account
        account: Address,
    },
}

/// A backup of hMailServer, and what is copied.
#[derive(Debug, Args)]
pub struct HmailserverArgs {
    /// hMailServerBackup.xml, from the archive of the backup
    pub file: PathBuf,
    /// Folder with the messages: the backup's folder DataBackup, or a copy of the server's folder Data
    pub data: PathBuf,
    /// Copy only this domain; can be repeated
    #[arg(long, value_name = "NAME")]
    pub domain: Vec<DomainName>,
    /// Shared mailbox that receives the public folders. Default: public@DOMAIN, with the first domain in the
    /// backup
    #[arg(long, value_name = "ADDRESS")]
    pub public_folders: Option<Address>,
    /// Show what would be created and the number of messages, and change nothing
    #[arg(long)]
    pub dry_run: bool,
}

/// The account that receives mail, and what is copied.
#[derive(Debug, Args)]
pub struct ImportArgs {
    /// Account that receives the mail
    pub account: Address,
    /// Leave out this folder and those below it; can be repeated. Write the name as --dry-run shows it
    #[arg(long, value_name = "FOLDER")]
    pub exclude: Vec<String>,
    /// Show the folders and the number of new messages, without copying anything
    #[arg(long)]
    pub dry_run: bool,
    /// Also delete the imported mail that was deleted at the source, unless it was changed in Sterna
    #[arg(long)]
    pub delete: bool,
    /// Delete even if the source has lost most of its mail, or of a folder
    #[arg(long, requires = "delete")]
    pub delete_many: bool,
}

/// An IMAP server and the login for it.
#[derive(Debug, Args)]
pub struct ImapServerArgs {
    /// Host name of the server
    pub host: String,
    /// The login there.
    #[command(flatten)]
    pub login: OtherLoginArgs,
    /// How the connection is encrypted
    #[arg(long, value_enum, default_value = "tls")]
    pub security: Security,
    /// Port. Default: 993 with --security tls, otherwise 143
    #[arg(long)]
    pub port: Option<u16>,
    /// Wait as long as the server throttles or is unreachable, for example at Gmail's daily limit
    #[arg(long)]
    pub keep_trying: bool,
}

/// The login at another server. If no option supplies the password, the command prompts for it.
#[derive(Debug, Args)]
pub struct OtherLoginArgs {
    /// Login name. Default: the address of the account
    #[arg(long)]
    pub login: Option<String>,
    /// File with the password in its first line
    #[arg(long, value_name = "FILE", conflicts_with = "password_stdin")]
    pub password_file: Option<PathBuf>,
    /// Read the password from the first line of standard input
    #[arg(long)]
    pub password_stdin: bool,
    /// File with an OAuth access token, which Microsoft 365 requires. The file is read again for each
    /// connection
    #[arg(long, value_name = "FILE", conflicts_with_all = ["password_file", "password_stdin"])]
    pub oauth_file: Option<PathBuf>,
    /// PEM file with a CA certificate to trust, besides those of the system
    #[arg(long, value_name = "FILE")]
    pub authority: Option<PathBuf>,
    /// Accept any certificate, even if it has expired or is for another name
    #[arg(long)]
    pub any_certificate: bool,
}

/// The account that receives calendars and contacts, and what is copied.
#[derive(Debug, Args)]
pub struct CollectionImportArgs {
    /// Account that receives the calendars and contacts
    pub account: Address,
    /// Put all events and tasks into the calendar with this title, and all contacts into such an address book
    #[arg(long, value_name = "TITLE")]
    pub into: Option<String>,
    /// Leave out this calendar or address book; can be repeated. Write the title as --dry-run shows it
    #[arg(long, value_name = "TITLE")]
    pub exclude: Vec<String>,
    /// Also copy what was changed or deleted in Sterna, and overwrite those changes
    #[arg(long)]
    pub replace: bool,
    /// Show the calendars and address books with the number of their objects, without copying anything
    #[arg(long)]
    pub dry_run: bool,
}
