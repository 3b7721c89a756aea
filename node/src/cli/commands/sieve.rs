//! `sterna sieve`

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow};
use clap::Subcommand;
use sterna_gateway_sieve::Script;
use sterna_node_api::client::requests;
use sterna_node_api::{ActiveScriptChange, DomainScriptsChange, ScriptEntryView, ScriptView};

use super::owner::Owner;
use crate::cli::api_commands::ApiCommands;
use crate::cli::consent::Consent;
use crate::cli::output::{Column, Output, columns, shown};

/// `sterna sieve`
#[derive(Debug, Subcommand)]
pub enum SieveCommand {
    /// List the scripts of an account or domain
    List {
        /// Address of the account, or a domain
        owner: Owner,
    },
    /// Print a script
    Get {
        /// Address of the account, or a domain
        owner: Owner,
        /// Name of the script
        name: String,
    },
    /// Store a script. It replaces any script with the same name
    Put {
        /// Address of the account, or a domain
        owner: Owner,
        /// Name of the script
        name: String,
        /// File with the script
        file: PathBuf,
        /// Make it the active script
        #[arg(long)]
        activate: bool,
        /// Activate it as a domain script that runs after the accounts' own scripts
        #[arg(long, conflicts_with = "activate")]
        activate_after: bool,
    },
    /// Choose the active script of an account or domain. A domain's script runs before the scripts of its
    /// accounts
    Activate {
        /// Address of the account, or a domain
        owner: Owner,
        /// Name of the script. Without a name, no script is active
        name: Option<String>,
        /// Choose the domain script that runs after an account's script, if that script keeps the message
        #[arg(long)]
        after: bool,
    },
    /// Delete a script that is not active
    Delete {
        /// Address of the account, or a domain
        owner: Owner,
        /// Name of the script
        name: String,
        /// Confirmation.
        #[command(flatten)]
        consent: Consent,
    },
    /// Check a script without storing it; needs no server
    Check {
        /// File with the script
        file: PathBuf,
    },
}

const COLUMNS: &[Column<ScriptEntryView>] = columns![
    "SCRIPT": name,
    "SIZE": octets,
    "ACTIVE" => |item| match item.active_after {
        true => "after accounts".into(),
        false => shown(&item.active),
    },
];

fn read(file: &Path) -> anyhow::Result<String> {
    fs::read_to_string(file).with_context(|| format!("reading {}", file.display()))
}

/// Checks the syntax of a script in a file.
pub(in crate::cli) fn check(file: &Path, output: &Output) -> anyhow::Result<()> {
    Script::parse(&read(file)?).map_err(|error| anyhow!("{}: {error}", file.display()))?;
    Ok(output.say("The script is valid.")?)
}

impl ApiCommands {
    pub(in crate::cli) async fn sieve(&self, command: SieveCommand) -> anyhow::Result<()> {
        match command {
            SieveCommand::List { owner } => {
                let request = match &owner {
                    Owner::Account(address) => requests::scripts(address),
                    Owner::Domain(domain) => requests::domain_scripts(domain),
                };
                Ok(self.output.table(&self.client.send(&request).await?, COLUMNS)?)
            }
            SieveCommand::Get { owner, name } => {
                let request = match &owner {
                    Owner::Account(address) => requests::script(address, &name),
                    Owner::Domain(domain) => requests::domain_script(domain, &name),
                };
                let script = self.client.send(&request).await?;
                if self.output.json {
                    return Ok(self.output.value(&script)?);
                }
                Ok(self.output.file(&script.text)?)
            }
            SieveCommand::Put { owner, name, file, activate, activate_after } => {
                let script = ScriptView { text: read(&file)? };
                let request = match &owner {
                    Owner::Account(address) => requests::store_script(address, &name, &script),
                    Owner::Domain(domain) => requests::store_domain_script(domain, &name, &script),
                };
                let stored = self.client.send(&request).await?;
                let text = format!("Script {name} is stored.");
                if activate || activate_after {
                    self.output.say(text)?;
                    self.activate(&owner, Some(name), activate_after).await
                } else {
                    self.changed(&text, &stored)
                }
            }
            SieveCommand::Activate { owner, name, after } => self.activate(&owner, name, after).await,
            SieveCommand::Delete { owner, name, consent } => {
                consent.require(&format!("the script {name}"))?;
                let request = match &owner {
                    Owner::Account(address) => requests::delete_script(address, &name),
                    Owner::Domain(domain) => requests::delete_domain_script(domain, &name),
                };
                self.change(&request, &format!("Script {name} is deleted.")).await
            }
            SieveCommand::Check { file } => check(&file, &self.output),
        }
    }

    async fn activate(&self, owner: &Owner, name: Option<String>, after: bool) -> anyhow::Result<()> {
        let whose = match owner {
            Owner::Account(_) if after => {
                return Err(anyhow!("only a script of a domain can run after the accounts' scripts"));
            }
            Owner::Account(address) => address.to_string(),
            Owner::Domain(domain) => {
                let stage = if after { "after" } else { "before" };
                format!("{domain}, {stage} the scripts of its accounts")
            }
        };
        let text = match &name {
            Some(name) => format!("Script {name} filters the mail of {whose}."),
            None => format!("No script filters the mail of {whose}."),
        };
        let request = match owner {
            Owner::Account(address) => requests::activate_script(address, &ActiveScriptChange { name }),
            Owner::Domain(domain) => {
                let change = match after {
                    true => DomainScriptsChange { after: Some(name), before: None },
                    false => DomainScriptsChange { before: Some(name), after: None },
                };
                requests::activate_domain_scripts(domain, &change)
            }
        };
        self.change(&request, &text).await
    }
}
