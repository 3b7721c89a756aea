//! `sterna account delete`, `purge` and `remains`, and the list and restoration of deleted accounts.

use std::io::{self, IsTerminal as _};

use anyhow::bail;
use sterna_node_api::byte_size::Octets;
use sterna_node_api::client::{Refusal, requests};
use sterna_node_api::{DeletedAccountView, RemainsView};
use sterna_storage_types::{Address, DomainName};

use crate::cli::api_commands::ApiCommands;
use crate::cli::consent::Consent;
use crate::cli::output::{self, Column, columns};
use crate::cli::password;

const COLUMNS: &[Column<DeletedAccountView>] = columns![
    "ID": id,
    "ADDRESS": address,
    "NAME": name,
    "KEPT UNTIL": expires,
];

const REMAINS_COLUMNS: &[Column<RemainsView>] = columns![
    "ID": account,
    "PLACE": place,
    "UNTIL" => |remains| remains.until.map_or_else(|| "-".to_owned(), output::time),
    "WHAT" => describe_remains,
];

fn describe_remains(remains: &RemainsView) -> String {
    let detail = remains.detail.as_deref().unwrap_or_default();
    match remains.place.as_str() {
        "account" => "everything, until `sterna account delete`".to_owned(),
        "hold" => format!("{detail}: keeps the account and its deleted mail"),
        "deleted_account" => "everything; a purge brings all dates forward".to_owned(),
        "bodies" => "messages and the search index, encrypted".to_owned(),
        "orphans" if detail == "unsearched" => {
            "unknown: a restore or promotion can leave objects, and the server has not searched for them yet"
                .to_owned()
        }
        "orphans" => "perhaps messages, in objects left by a restore: see `sterna bodies verify`".to_owned(),
        "metadata" if remains.until.is_none() => {
            "subjects, addresses and keys, in files whose rewriting is late: see `sterna doctor`".to_owned()
        }
        "metadata" => "subjects, addresses and keys, in the files of all nodes".to_owned(),
        "foundationdb" => "deleted values, until FoundationDB reuses their space".to_owned(),
        "trace" => "senders, recipients and subjects".to_owned(),
        "audit_log" => "the address, and the changes of the account".to_owned(),
        "backups" if detail.is_empty() => "unknown: `sterna backup list` fails".to_owned(),
        "backups" => format!("up to {detail} now. Object Lock or versions keep expired ones longer"),
        "purge_record" => "the address and the time of the purge".to_owned(),
        _ => detail.to_owned(),
    }
}

impl ApiCommands {
    pub(super) async fn remains(&self, address: &Address) -> anyhow::Result<()> {
        let items = self.client.send(&requests::remains(address)).await?.items;
        if items.is_empty() {
            bail!(
                "no account has or last had the address {address}. Purges before Sterna 2.0 are not recorded"
            );
        }
        Ok(self.output.table(&items, REMAINS_COLUMNS)?)
    }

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
        let purged = self.client.send(&requests::purge_account(address, id)).await?;
        // The report is only for administrators of the server.
        let advice = match self.client.send(&requests::remains(address)).await {
            Ok(_) => format!(" `sterna account remains {address}` shows when the last of it is gone."),
            Err(_) => String::new(),
        };
        self.changed(&format!("The deleted account {address} is purged.{advice}"), &purged)
    }
}
