//! The whole command line: global options and subcommands.

use std::path::PathBuf;

use clap::{Parser, Subcommand};
use sterna_node_api::StatisticsQuery;
use sterna_storage_types::Address;

use super::commands::account::AccountCommand;
use super::commands::alias::AliasCommand;
use super::commands::audit::AuditArgs;
use super::commands::backup::BackupCommand;
use super::commands::bodies::BodiesCommand;
use super::commands::calendar::CalendarCommand;
use super::commands::check::CheckArgs;
use super::commands::cluster::ClusterCommand;
use super::commands::config::ConfigCommand;
use super::commands::damage::DamageCommand;
use super::commands::doctor::DoctorArgs;
use super::commands::domain::DomainCommand;
use super::commands::group::GroupCommand;
use super::commands::import_mail::ImportCommand;
use super::commands::metadata::MetadataCommand;
use super::commands::migrate::MigrateArgs;
use super::commands::moving::MoveCommand;
use super::commands::queue::QueueCommand;
use super::commands::region::RegionCommand;
use super::commands::report::ReportCommand;
use super::commands::salvage::SalvageArgs;
use super::commands::search::SearchCommand;
use super::commands::settings::SettingsCommand;
use super::commands::sieve::SieveCommand;
use super::commands::spam::SpamCommand;
use super::commands::sync::SyncCommand;
use super::commands::trace::TraceArgs;
use super::commands::webhook::WebhookCommand;
use super::commands::withheld::{QuarantineCommand, RecallArgs};
use super::config_file::GlobalOptions;
use super::directory_state::ApplyArgs;
use super::login::LoginArgs;
use super::setup::SetupArgs;
use crate::{demo, witness};

/// The whole command line.
#[derive(Parser)]
#[command(name = "sterna", version, about = "Sterna, a clustered mail server", propagate_version = true)]
pub struct Cli {
    /// Options that every subcommand accepts.
    #[command(flatten)]
    pub options: GlobalOptions,
    /// The subcommand.
    #[command(subcommand)]
    pub command: Command,
}

/// All subcommands.
#[derive(Subcommand)]
pub enum Command {
    /// Make this machine a mail server: install and start it, and create a domain and its administrator
    Setup(SetupArgs),
    /// Run the server
    Serve,
    /// Start a demo server and send a message through it
    Demo(demo::Arguments),
    /// Send a message through running servers and read it, to test an installation
    Probe(demo::ProbeArguments),
    /// Validate the configuration, its certificates and its other files
    Check(CheckArgs),
    /// Check the domains' DNS records and this server's setup as other mail servers see it, and suggest fixes
    Doctor(DoctorArgs),
    /// Manage domains
    #[command(subcommand)]
    Domain(DomainCommand),
    /// Manage accounts
    #[command(subcommand)]
    Account(AccountCommand),
    /// Manage aliases
    #[command(subcommand)]
    Alias(AliasCommand),
    /// Manage groups and mailing lists
    #[command(subcommand)]
    Group(GroupCommand),
    /// List, share and restore calendars and address books
    #[command(subcommand)]
    Calendar(CalendarCommand),
    /// Create and change domains, accounts, aliases, groups and the configuration to match the given files
    Apply(ApplyArgs),
    /// Copy existing mail, calendars and contacts into an account. A repeated run copies only what is new
    #[command(subcommand)]
    Import(ImportCommand),
    /// Write the mail of an account into a Maildir, with its calendars and contacts. A repeated run adds only new messages
    Export {
        /// Address of the account
        #[arg(required_unless_present = "directory")]
        account: Option<Address>,
        /// Folder for the Maildir; created if it does not exist
        #[arg(required_unless_present = "directory")]
        path: Option<PathBuf>,
        /// Also write the deleted messages that are still kept, into folders below `Deleted`, and such events and contacts into `deleted`
        #[arg(long, conflicts_with = "directory")]
        deleted: bool,
        /// Print all domains, accounts, aliases and groups instead of mail, as a file for `sterna apply`
        #[arg(long, conflicts_with_all = ["account", "path"])]
        directory: bool,
    },
    /// Manage the mail filter scripts of accounts
    #[command(subcommand)]
    Sieve(SieveCommand),
    /// Show and control queued messages
    #[command(subcommand)]
    Queue(QueueCommand),
    /// Show what has happened to a message, or find messages by address, subject and time
    Trace(TraceArgs),
    /// Remove a message from all mailboxes, or restore it
    Recall(RecallArgs),
    /// List, release and delete the messages in quarantine
    #[command(subcommand)]
    Quarantine(QuarantineCommand),
    /// Show how much mail was received, sent and refused, by hour or by day
    Statistics(StatisticsQuery),
    /// Show what other mail systems report about your domains
    #[command(subcommand)]
    Report(ReportCommand),
    /// Show changes by administrators and users, with the old and new values
    Audit(AuditArgs),
    /// Send the events of the message trace and the audit log to other programs
    #[command(subcommand)]
    Webhook(WebhookCommand),
    /// Check the storage of message bodies
    #[command(subcommand)]
    Bodies(BodiesCommand),
    /// Show the size of the metadata
    #[command(subcommand)]
    Metadata(MetadataCommand),
    /// List and accept damaged files and objects, and start a scrub
    #[command(subcommand)]
    Damage(DamageCommand),
    /// Make accounts and groups follow LDAP or Active Directory, and approve large changes
    #[command(subcommand)]
    Sync(SyncCommand),
    /// Make backups in another folder or bucket, and restore mail from them
    #[command(subcommand)]
    Backup(BackupCommand),
    /// Train the spam filter, explain its verdicts, and allow or block senders
    #[command(subcommand)]
    Spam(SpamCommand),
    /// Search the mail of many accounts, or show and rebuild the index
    #[command(subcommand)]
    Search(SearchCommand),
    /// Move a domain in from another mail server, or the metadata to or from FoundationDB
    #[command(subcommand)]
    Move(MoveCommand),
    /// Create, join and manage a cluster of servers
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// Show the region of a node and the mail that it holds, or change the primary region
    #[command(subcommand)]
    Region(RegionCommand),
    /// Run the witness, with which a standby region takes over by itself. It stores no mail
    Witness(witness::Arguments),
    /// Migrate all mail to another metadata engine or body storage; stop all servers first
    Migrate(MigrateArgs),
    /// Run once after restoring a backup, before the server starts. The server then skips the ids that were
    /// used since the backup
    Restored {
        /// Only accept that the log of this store of a backup region has lost its end, such as holding
        #[arg(long, value_name = "FOLDER")]
        store: Option<String>,
        /// Keep the accounts that were erased by a purge since the copy, to undo a mistake
        #[arg(long, conflicts_with = "store")]
        skip_erasures: bool,
    },
    /// Write all that is readable of a stopped single server with damaged metadata into a new data folder. The exit
    /// status is 3 if anything is lost
    Salvage(SalvageArgs),
    /// Show and change the configuration of all nodes, and roll it back
    #[command(subcommand)]
    Config(ConfigCommand),
    /// Show and change the default domain and the postmaster
    #[command(subcommand)]
    Settings(SettingsCommand),
    /// Show where mail to an address is delivered
    Resolve {
        /// Address to resolve
        address: Address,
    },
    /// Log in to a server with your account. Later commands go to that server, under your name
    Login(LoginArgs),
    /// End the login of `sterna login`, here and on the server
    Logout,
    /// Print the version
    Version,
    /// Print a script with which a shell completes commands and options
    Completion {
        /// The shell. For bash, add `source <(sterna completion bash)` to ~/.bashrc
        shell: clap_complete::Shell,
    },
    /// Read a PDF file or office document from standard input, and print its text. The server starts this
    /// command to index attachments
    #[command(hide = true)]
    DocumentText,
    /// Read a workbook from standard input, and print its list as CSV. Commands and the server start this
    /// command to read lists
    #[command(hide = true)]
    WorkbookTable,
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use clap::CommandFactory;

    use super::*;

    #[test]
    fn command_line_rejects_conflicting_arguments() {
        Cli::command().debug_assert();
        let typed = ["sterna", "account", "add", "ann@a.example", "--password-stdin", "--config", "x.toml"];
        let arguments = Cli::try_parse_from(typed).expect("valid");
        assert_eq!(arguments.options.config.as_deref(), Some(Path::new("x.toml")));
        let both = ["sterna", "account", "add", "ann@a.example", "--password-stdin", "--generate"];
        assert!(Cli::try_parse_from(both).is_err());
        assert!(Cli::try_parse_from(["sterna", "account", "add", "no address"]).is_err());
        let small = Cli::try_parse_from(["sterna", "account", "set", "ann@a.example", "--quota", "5"]);
        assert!(small.err().expect("a small quota needs a unit").to_string().contains("5GB"));
        let list = ["sterna", "alias", "add", "s@a.example", "ann@a.example,bob@a.example"];
        let Command::Alias(AliasCommand::Add(alias)) = Cli::try_parse_from(list).expect("valid").command
        else {
            panic!("expected `alias add`");
        };
        assert_eq!(alias.targets.len(), 2);
    }

    /// Commands take their arguments from the API's requests, which have further fields.
    #[test]
    fn requests_keep_their_rules_as_arguments() {
        let is_valid = |line: &str| Cli::try_parse_from(format!("sterna {line}").split(' ')).is_ok();
        for line in [
            "backup restore --all --at 3d",
            "backup restore --account ann@a.example --message a@b --at 2027-01-31",
            "calendar share ann@a.example --with anyone --level free-busy",
            "move start --hold",
            "move start a.example old.example --security none --dav https://old.example/",
            "queue cancel --older-than 3d --state held",
            "recall --list --domain a.example",
            "webhook add https://a.example/ --events audit,trace",
        ] {
            assert!(is_valid(line), "{line}");
        }
        for line in [
            "audit --after 1",
            "backup restore --all --to ann@a.example",
            "backup restore --folder INBOX",
            "bodies repack --stop --older-than 3",
            "move start a.example",
            "move start --security none",
            "move start a.example old.example --hold",
            "queue list --all",
            "queue list --state lost",
            "quarantine list --limit 1",
            "recall no-id",
            "recall --sender a.example --restore --dry-run",
            "settings set --postmaster",
            "trace --search a.example",
            "webhook add https://a.example/ --password secret",
            "webhook add https://a.example/ --code 123456",
            "webhook set 1 --paused true",
        ] {
            assert!(!is_valid(line), "{line}");
        }
    }
}
