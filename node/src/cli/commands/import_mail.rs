//! `sterna import`: copies mail, calendars and contacts from files or from another server.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use encoding_rs::Encoding;
use sterna_node_api::AccountSettingsView;
use sterna_node_api::client::requests;
use sterna_node_import::collections::{DavServer, files, server};
use sterna_node_import::copy::Follow;
use sterna_node_import::failure::FailureKind;
use sterna_node_import::imap::{ImapServer, ImapSource, LoginProof, Security};
use sterna_node_import::maildir::Maildir;
use sterna_node_import::mbox::{Mbox, Quoting};
use sterna_storage_mail::mailstore::MailboxName;
use sterna_storage_types::Address;

use super::import_hmailserver::HmailserverArgs;
use super::list_input::encoding;
use crate::cli::api_commands::ApiCommands;
use crate::cli::consent::Consent;
use crate::cli::mail_import::{
    CollectionImportArgs, ImportOptions, copy_collections, copy_settings, message_limit, run,
};
use crate::cli::password;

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
        /// Confirmation.
        #[command(flatten)]
        consent: Consent,
    },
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

impl ApiCommands {
    pub(in crate::cli) async fn import_mail(&self, command: ImportCommand) -> anyhow::Result<()> {
        match command {
            ImportCommand::Maildir { what, path } => {
                let mut source = Maildir::open(&path)?;
                self.mention_others(&path)?;
                run(&self.client, &self.output, &mut source, &options(what)).await
            }
            ImportCommand::Mbox { what, path, quoting, into } => {
                let limit_octets = message_limit(&self.client, &what.account).await?;
                let mut source = Mbox::open(&path, quoting, limit_octets, into.is_none())?;
                self.mention_others(source.unpacked_path().unwrap_or(&path))?;
                run(&self.client, &self.output, &mut source, &ImportOptions { into, ..options(what) }).await
            }
            ImportCommand::Imap { what, server } => {
                let limit_octets = message_limit(&self.client, &what.account).await?;
                let server = imap_server(server, &what.account)?;
                let options = options(what);
                loop {
                    let mut source = ImapSource::connect(server.clone(), limit_octets).await?;
                    let Err(error) = run(&self.client, &self.output, &mut source, &options).await else {
                        return Ok(());
                    };
                    drop(source);
                    match FailureKind::of(&error) {
                        FailureKind::Throttled(Some(pause)) if server.keeps_trying => {
                            self.output.warn(format!("{error}: the import continues then"))?;
                            tokio::time::sleep(pause).await;
                        }
                        _ => return Err(error),
                    }
                }
            }
            ImportCommand::Calendars { what, path, encoding } => {
                // This request is not retried, so that a wrong address or token is reported at once.
                self.client.send(&requests::import_target(&what.account)).await?;
                copy_collections(&self.client, &self.output, files::open(&path, encoding)?, &what).await
            }
            ImportCommand::Settings { account, path, shares } => {
                copy_settings(&self.client, &self.output, &account, &path, shares).await
            }
            ImportCommand::Dav { what, url, login } => {
                self.client.send(&requests::import_target(&what.account)).await?;
                let proof = proof(&login)?;
                let OtherLoginArgs { login, authority, any_certificate, .. } = login;
                let login = login.unwrap_or_else(|| what.account.to_string());
                let source =
                    server::open(DavServer { url, login, proof, authority, any_certificate }).await?;
                copy_collections(&self.client, &self.output, source, &what).await
            }
            ImportCommand::Hmailserver(arguments) => self.import_hmailserver(arguments).await,
            ImportCommand::Forget { account, consent } => {
                consent.require(&format!("the records of what {account} has imported"))?;
                self.change(
                    &requests::forget_imports(&account),
                    &format!("The next import copies all mail that {account} lacks."),
                )
                .await
            }
        }
    }

    fn mention_others(&self, folder: &Path) -> std::io::Result<()> {
        if folder.join(AccountSettingsView::FILE_NAME).exists() {
            self.output.warn("there are also settings: copy them with `sterna import settings`")?;
        }
        match files::are_below(folder) {
            true => self
                .output
                .warn("there are also calendars or contacts: copy them with `sterna import calendars`"),
            false => Ok(()),
        }
    }
}

fn proof(given: &OtherLoginArgs) -> anyhow::Result<LoginProof> {
    Ok(match &given.oauth_file {
        Some(file) => LoginProof::TokenFile(file.clone()),
        None => LoginProof::Password(password::of_other_server(
            given.password_file.as_deref(),
            given.password_stdin,
        )?),
    })
}

fn options(what: ImportArgs) -> ImportOptions {
    let ImportArgs { account, exclude, dry_run, delete, delete_many } = what;
    let follow = if delete { Follow::ChangesAndDeletions } else { Follow::Changes };
    ImportOptions { account, exclude, dry_run, into: None, follow, accepts_mass_deletion: delete_many }
}

fn imap_server(given: ImapServerArgs, account: &Address) -> anyhow::Result<ImapServer> {
    let port = if given.security == Security::Tls { 993 } else { 143 };
    Ok(ImapServer {
        proof: proof(&given.login)?,
        login: given.login.login.unwrap_or_else(|| account.to_string()),
        known_as: None,
        host: given.host,
        port: given.port.unwrap_or(port),
        security: given.security,
        authority: given.login.authority,
        any_certificate: given.login.any_certificate,
        keeps_trying: given.keep_trying,
        guard: None,
    })
}
