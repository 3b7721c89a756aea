//! `sterna domain delete`, `undelete` and `purge`, and the list of deleted domains.

use std::io::{self, IsTerminal as _};

use clap::Args;
use sterna_node_api::DeletedDomainView;
use sterna_node_api::client::requests;
use sterna_storage_types::DomainName;

use crate::cli::api_commands::ApiCommands;
use crate::cli::consent::Consent;
use crate::cli::output::{Column, columns};
use crate::cli::password::confirm;

/// `sterna domain delete`
#[derive(Debug, Args)]
pub struct DomainDeleteArgs {
    /// Domain name
    name: DomainName,
    /// Also delete its accounts and their mail
    #[arg(long)]
    with_accounts: bool,
    /// Do not ask for confirmation. Without a terminal, as in a script, the command never asks
    #[arg(long)]
    yes: bool,
}

const COLUMNS: &[Column<DeletedDomainView>] = columns![
    "DOMAIN": name,
    "KEPT UNTIL": expires,
];

impl ApiCommands {
    pub(super) async fn delete_domain(&self, given: &DomainDeleteArgs) -> anyhow::Result<()> {
        let DomainDeleteArgs { ref name, with_accounts, yes } = *given;
        let question = if with_accounts {
            format!(
                "No undelete returns the roles, app passwords and tokens of the accounts.\n\
                 Delete {name} with all its accounts and their mail? [y/N] "
            )
        } else {
            format!("Delete {name} with its aliases and keys? [y/N] ")
        };
        if !yes && io::stdin().is_terminal() && !confirm(&question)? {
            return Ok(self.output.say("Nothing is deleted.")?);
        }
        let result = self.follow(&requests::delete_domain(name, with_accounts), "accounts deleted").await?;
        let text = format!("Domain {name} is deleted. `sterna domain undelete` restores it within 14 days.");
        self.changed(&text, &result)
    }

    pub(super) async fn deleted_domains(&self) -> anyhow::Result<()> {
        self.show_all(&requests::deleted_domains(), COLUMNS).await
    }

    pub(super) async fn undelete_domain(&self, name: &DomainName) -> anyhow::Result<()> {
        let restored = self.client.send(&requests::restore_domain(name)).await?;
        let state = if restored.what.enabled { "" } else { " It stays disabled." };
        let text = format!(
            "Domain {name} is restored, without roles, app passwords and tokens.{state} \
             `sterna account role` grants a role again."
        );
        self.changed(&text, &restored)
    }

    pub(super) async fn purge_domain(&self, name: &DomainName, consent: &Consent) -> anyhow::Result<()> {
        consent.require(&format!("the domain {name} with all its accounts and their mail"))?;
        let result = self.follow(&requests::purge_domain(name), "accounts deleted").await?;
        self.changed(&format!("The deleted domain {name} is removed for good."), &result)
    }
}
