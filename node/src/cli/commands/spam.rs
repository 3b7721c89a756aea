//! `sterna spam`

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use clap::{Args, Subcommand};
use serde::Serialize;
use serde_json::json;
use sterna_gateway_checks::spam::list_entries;
use sterna_node_api::client::requests;
use sterna_node_api::{ExplainRequest, SenderListsChange, SpamStatusView, WeightView};
use sterna_node_import::directory_files::address_file::{ListEntry, ListKind};
use sterna_storage_auxiliary::spam::SENDER_LIST_ENTRIES;
use sterna_storage_mail::mailstore::MailboxName;
use sterna_storage_types::Address;

use super::owner::Owner;
use crate::cli::api_commands::ApiCommands;
use crate::cli::consent::Consent;
use crate::cli::output::{Column, columns};

/// `sterna spam`
#[derive(Debug, Subcommand)]
pub enum SpamCommand {
    /// Learn from existing mail: folders for junk as junk; all others but trash and drafts as good
    Learn {
        /// An account or a domain. Default: all domains
        #[arg(value_name = "ADDRESS|DOMAIN")]
        owner: Option<Owner>,
    },
    /// Show how many examples an account or a domain has, and whether its classifier judges mail
    Status {
        /// An account or a domain. Default: all domains
        #[arg(value_name = "ADDRESS|DOMAIN")]
        owner: Option<Owner>,
    },
    /// Delete what an account or a domain has learned
    Forget {
        /// An account or a domain
        #[arg(value_name = "ADDRESS|DOMAIN")]
        owner: Owner,
        /// Confirmation.
        #[command(flatten)]
        consent: Consent,
    },
    /// Show why a message is junk for an account or not, and the words that weigh most
    Explain(ExplainArgs),
    /// Show the senders that an account allows and blocks
    Senders {
        /// Address of the account
        account: Address,
    },
    /// Allow senders: their authenticated mail is not junk for the account
    Allow(SendersArgs),
    /// Block senders: their mail is junk for the account
    Block(SendersArgs),
    /// Remove senders from the account's lists
    Unlist(SendersArgs),
}

/// Arguments of `sterna spam explain`.
#[derive(Debug, Args)]
pub struct ExplainArgs {
    /// Address of the account
    pub account: Address,
    /// File with the message; `-` is standard input
    #[arg(required_unless_present = "uid", conflicts_with_all = ["uid", "mailbox"])]
    pub file: Option<PathBuf>,
    /// UID of a stored message
    #[arg(long)]
    pub uid: Option<u32>,
    /// Mailbox of the stored message
    #[arg(long, default_value = "INBOX")]
    pub mailbox: MailboxName,
}

/// Arguments that change the lists of senders.
#[derive(Debug, Args)]
pub struct SendersArgs {
    /// Address of the account
    pub account: Address,
    /// Addresses, also as `Name <address>`, or domains with their subdomains
    #[arg(required_unless_present = "file")]
    pub senders: Vec<String>,
    /// File with addresses and domains, such as a list or a table; `-` is standard input
    #[arg(long)]
    pub file: Option<PathBuf>,
}

/// Octets of a file that are sent for an explanation. In base64 they fit into one request.
const EXPLAINED_OCTETS: u64 = 180 * 1024;

/// What an account or a domain has learned.
#[derive(Serialize)]
struct StatusRow {
    name: String,
    #[serde(flatten)]
    status: SpamStatusView,
}

const COLUMNS: &[Column<StatusRow>] = columns![
    "NAME": name,
    "CLASSIFYING": status.classifying,
    "GOOD": status.good,
    "JUNK": status.junk,
    "SENT": status.sent,
    "ACCOUNTS": status.accounts,
];

const FEATURE_COLUMNS: &[Column<WeightView>] =
    &[("WEIGHT", |feature| format!("{:+.3}", feature.weight)), ("FEATURE", |feature| feature.name.clone())];

impl ApiCommands {
    pub(in crate::cli) async fn spam(&self, command: SpamCommand) -> anyhow::Result<()> {
        let unchanged = SenderListsChange::default();
        match command {
            SpamCommand::Learn { owner } => self.spam_status(owner, true).await,
            SpamCommand::Status { owner } => self.spam_status(owner, false).await,
            SpamCommand::Forget { owner, consent } => {
                consent.require("what the spam filter has learned")?;
                let request = match &owner {
                    Owner::Account(address) => requests::forget_account_spam(address),
                    Owner::Domain(name) => requests::forget_domain_spam(name),
                };
                self.change(&request, "What was learned is deleted.").await
            }
            SpamCommand::Explain(arguments) => self.explain_spam(arguments).await,
            SpamCommand::Senders { account } => self.show(&requests::senders(&account)).await,
            SpamCommand::Allow(given) => {
                let allow = self.given_senders(&given)?;
                self.change_senders(&given.account, SenderListsChange { allow, ..unchanged }).await
            }
            SpamCommand::Block(given) => {
                let block = self.given_senders(&given)?;
                self.change_senders(&given.account, SenderListsChange { block, ..unchanged }).await
            }
            SpamCommand::Unlist(given) => {
                let remove = self.given_senders(&given)?;
                self.change_senders(&given.account, SenderListsChange { remove, ..unchanged }).await
            }
        }
    }

    /// Returns the senders on the command line, which the server reads, and those in the file.
    fn given_senders(&self, given: &SendersArgs) -> anyhow::Result<Vec<String>> {
        let Some(file) = &given.file else { return Ok(given.senders.clone()) };
        let mut listed = BTreeSet::new();
        for ListEntry { line, text, .. } in self.read_list(file, ListKind::Senders)? {
            // A single word would count as a top-level domain.
            let is_valid = text.contains(['@', '.']) && list_entries(&text).is_ok();
            ensure!(is_valid, "line {line}: the entry is neither an address nor a domain");
            listed.insert(text.to_lowercase());
        }
        ensure!(!listed.is_empty(), "{} has no address and no domain", file.display());
        ensure!(
            listed.len() <= SENDER_LIST_ENTRIES,
            "{} has {} senders, but an account can list at most {SENDER_LIST_ENTRIES}",
            file.display(),
            listed.len()
        );
        Ok(given.senders.iter().cloned().chain(listed).collect())
    }

    async fn change_senders(&self, account: &Address, change: SenderListsChange) -> anyhow::Result<()> {
        self.show(&requests::change_senders(account, &change)).await
    }

    async fn spam_status(&self, owner: Option<Owner>, learns: bool) -> anyhow::Result<()> {
        let owners: Vec<Owner> = match owner {
            Some(owner) => vec![owner],
            None => self.domain_names().await?.into_iter().map(Owner::Domain).collect(),
        };
        let mut rows = Vec::new();
        for owner in &owners {
            let (name, show, learn) = match owner {
                Owner::Account(address) => (
                    address.to_string(),
                    requests::account_spam(address),
                    requests::learn_account_spam(address),
                ),
                Owner::Domain(name) => {
                    (name.to_string(), requests::domain_spam(name), requests::learn_domain_spam(name))
                }
            };
            let status =
                if learns { self.follow(&learn, "messages").await? } else { self.client.send(&show).await? };
            rows.push(StatusRow { name, status });
        }
        self.output.table(&rows, COLUMNS)?;
        if rows.iter().any(|row| !row.status.classifying) {
            self.output.say(
                "A classifier needs 200 good messages and 50 of junk. A domain needs them twice, from different accounts.",
            )?;
        }
        Ok(())
    }

    async fn explain_spam(&self, arguments: ExplainArgs) -> anyhow::Result<()> {
        let ExplainArgs { account, file, uid, mailbox } = arguments;
        let request = match file {
            Some(file) => {
                let message = read_start(&file).with_context(|| format!("reading {}", file.display()))?;
                requests::explain_spam(&account, &ExplainRequest { message_base64: STANDARD.encode(message) })
            }
            None => {
                let mailboxes = self.client.send(&requests::mailboxes(&account)).await?.items;
                let found = mailboxes.iter().find(|one| one.name == mailbox);
                let id = found.with_context(|| format!("{account} has no mailbox {mailbox}"))?.id;
                requests::explain_stored_spam(&account, id, uid.unwrap_or_default())
            }
        };
        let view = self.client.send(&request).await?;
        if self.output.json {
            return Ok(self.output.value(&view)?);
        }
        let reasons: Vec<_> =
            view.reasons.iter().map(|one| format!("{}={:.1}", one.name, one.weight)).collect();
        let margin =
            view.margin.map_or_else(|| "too few examples".to_owned(), |margin| format!("{margin:+.3}"));
        let basis = view.basis.as_deref().map(|code| match code {
            "whole-message" => "the whole message",
            "unknown-language" => {
                "the whole message, at a higher threshold: the good examples lack its language"
            }
            "known-passages" => {
                "the passages in a known language; other text may be padding, and is left out"
            }
            other => other,
        });
        self.output.value(&json!({
            "junk": view.junk,
            "reasons": reasons,
            "authenticated": view.authenticated,
            "margin": margin,
            "basis": basis,
            "on_arrival": view.on_arrival,
        }))?;
        if !view.features.is_empty() {
            self.output.say("")?;
            self.output.table(&view.features, FEATURE_COLUMNS)?;
        }
        Ok(())
    }
}

/// Reads the start of a message, with CRLF at the line ends as on arrival.
fn read_start(file: &Path) -> io::Result<Vec<u8>> {
    let source: Box<dyn Read> =
        if file == Path::new("-") { Box::new(io::stdin()) } else { Box::new(File::open(file)?) };
    let mut octets = Vec::new();
    source.take(EXPLAINED_OCTETS).read_to_end(&mut octets)?;
    let lines = octets.split(|octet| *octet == b'\n').map(|line| line.strip_suffix(b"\r").unwrap_or(line));
    let mut message = lines.collect::<Vec<_>>().join(&b"\r\n"[..]);
    message.truncate(EXPLAINED_OCTETS as usize);
    Ok(message)
}
