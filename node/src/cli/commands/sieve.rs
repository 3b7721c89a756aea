//! `sterna sieve`

use std::fs;
use std::path::Path;

use anyhow::{Context as _, anyhow};
use hyper::Method;
use sterna_gateway_sieve::Script;
use sterna_node_api::{ActiveScriptChange, DomainScriptsChange, ScriptView};

use super::account::at_account;
use crate::cli::api_client::percent_encode;
use crate::cli::api_commands::ApiCommands;
use crate::cli::args::{ScriptOwner, SieveCommand};
use crate::cli::output::{Column, Output, cell};

const COLUMNS: &[Column] = &[
    ("SCRIPT", |item| cell(item, "name")),
    ("SIZE", |item| cell(item, "octets")),
    ("ACTIVE", |item| match item["active_after"].as_bool() {
        Some(true) => "after accounts".into(),
        _ => cell(item, "active"),
    }),
];

fn at_owner(owner: &ScriptOwner, rest: &str) -> String {
    match owner {
        ScriptOwner::Account(address) => format!("{}/{rest}", at_account(address)),
        ScriptOwner::Domain(name) => format!("/domains/{name}/{rest}"),
    }
}

fn at_script(owner: &ScriptOwner, name: &str) -> String {
    at_owner(owner, &format!("scripts/{}", percent_encode(name)))
}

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
                let scripts = self.client.get(&at_owner(&owner, "scripts")).await?;
                Ok(self.output.table(scripts.as_array().map(Vec::as_slice).unwrap_or_default(), COLUMNS)?)
            }
            SieveCommand::Get { owner, name } => {
                let script = self.client.get(&at_script(&owner, &name)).await?;
                if self.output.json {
                    return Ok(self.output.value(&script)?);
                }
                Ok(self.output.file(script["text"].as_str().unwrap_or_default())?)
            }
            SieveCommand::Put { owner, name, file, activate, activate_after } => {
                let script = ScriptView { text: read(&file)? };
                let stored = self.client.call(Method::PUT, &at_script(&owner, &name), Some(&script)).await?;
                self.changed(&format!("Script {name} is stored."), &stored)?;
                if activate || activate_after {
                    self.activate(&owner, Some(name), activate_after).await
                } else {
                    Ok(())
                }
            }
            SieveCommand::Activate { owner, name, after } => self.activate(&owner, name, after).await,
            SieveCommand::Delete { owner, name } => {
                let deleted = self.client.delete(&at_script(&owner, &name)).await?;
                self.changed(&format!("Script {name} is deleted."), &deleted)
            }
            SieveCommand::Check { file } => check(&file, &self.output),
        }
    }

    async fn activate(&self, owner: &ScriptOwner, name: Option<String>, after: bool) -> anyhow::Result<()> {
        let (whose, path) = match owner {
            ScriptOwner::Account(_) if after => {
                return Err(anyhow!("only a script of a domain can run after the accounts' scripts"));
            }
            ScriptOwner::Account(address) => (address.to_string(), at_owner(owner, "active-script")),
            ScriptOwner::Domain(domain) => {
                let stage = if after { "after" } else { "before" };
                (format!("{domain}, {stage} the scripts of its accounts"), at_owner(owner, "active-scripts"))
            }
        };
        let text = match &name {
            Some(name) => format!("Script {name} filters the mail of {whose}."),
            None => format!("No script filters the mail of {whose}."),
        };
        let changed = match owner {
            ScriptOwner::Account(_) => {
                self.client.call(Method::PUT, &path, Some(&ActiveScriptChange { name })).await?
            }
            ScriptOwner::Domain(_) => {
                let change = match after {
                    true => DomainScriptsChange { after: Some(name), before: None },
                    false => DomainScriptsChange { before: Some(name), after: None },
                };
                self.client.call(Method::PATCH, &path, Some(&change)).await?
            }
        };
        self.changed(&text, &changed)
    }
}
