//! `sterna account delete` and `purge`, and the list and restoration of deleted accounts.

use std::io::{self, IsTerminal as _};

use anyhow::bail;
use sterna_node_api::DeletedAccountView;
use sterna_node_api::byte_size::Octets;
use sterna_node_api::client::{Refusal, requests};
use sterna_storage_types::{Address, DomainName};

use crate::cli::api_commands::ApiCommands;
use crate::cli::consent::Consent;
use crate::cli::output::{Column, columns};
use crate::cli::password;

const COLUMNS: &[Column<DeletedAccountView>] = columns![
    "ID": id,
    "ADDRESS": address,
    "NAME": name,
    "KEPT UNTIL": expires,
];

impl ApiCommands {
    pub(super) async fn delete_account(&self, address: &Address, yes: bool) -> anyhow::Result<()> {
        if !yes && !self.confirm_deletion(address).await? {
            return Ok(self.output.say("Nothing is deleted.")?);
        }
        let result = self.client.send(&requests::delete_account(address)).await?;
        let text =
            format!("Account {address} is deleted. `sterna account undelete` restores it within 14 days.");
        self.changed(&text, &result)?;
        self.name_former_references(address, &result.what.references)
    }

    /// Asks whether to delete the account, if the command runs interactively.
    async fn confirm_deletion(&self, address: &Address) -> anyhow::Result<bool> {
        if !io::stdin().is_terminal() {
            return Ok(true);
        }
        let account = self.client.send(&requests::account(address)).await?;
        let question = format!(
            "Delete {address} with {} messages ({})? [y/N] ",
            account.messages,
            Octets(account.used_octets)
        );
        password::confirm(&question)
    }

    pub(super) async fn deleted_accounts(&self, domain: Option<DomainName>) -> anyhow::Result<()> {
        self.list(domain, requests::deleted_accounts, COLUMNS).await
    }

    pub(super) async fn undelete_account(&self, address: &Address, id: Option<u64>) -> anyhow::Result<()> {
        let restored = match self.client.send(&requests::restore_account(address, id)).await {
            Err(error) if Refusal::is(&error, "exists") => {
                bail!("{address} is in use again: free the address, then repeat this command")
            }
            Err(error) if Refusal::is(&error, "not_found") && self.find_account(address).await?.is_some() => {
                bail!("{address} is not deleted. To restore its messages, add --mailbox or --since")
            }
            restored => restored?,
        };
        let state = if restored.what.enabled { "" } else { " It stays suspended." };
        self.changed(
            &format!("Account {address} is restored, without role, app passwords and tokens.{state}"),
            &restored,
        )
    }

    pub(super) async fn purge_account(
        &self,
        address: &Address,
        id: Option<u64>,
        consent: &Consent,
    ) -> anyhow::Result<()> {
        consent.require(&format!("the mail of the deleted account {address}"))?;
        self.change(
            &requests::purge_account(address, id),
            &format!("The deleted account {address} is removed for good."),
        )
        .await
    }
}
