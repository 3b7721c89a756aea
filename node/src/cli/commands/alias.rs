//! `sterna alias` and `sterna resolve`

use std::path::Path;

use anyhow::{Context as _, bail};
use sterna_node_api::client::{Refusal, Temporary, requests};
use sterna_node_api::{AccountChange, AccountDetails, AliasDetails, AliasView};
use sterna_storage_types::Address;

use super::import::open;
use crate::cli::api_commands::ApiCommands;
use crate::cli::args::AliasCommand;
use crate::cli::directory_files::aliases::{self, AliasLine};
use crate::cli::output::{ApiColumn, must_finish, shown};
use crate::cli::rejected_lines::RejectedLines;

const ALIAS_COLUMNS: &[ApiColumn<AliasDetails>] =
    &[("ALIAS", |item| shown!(item, address)), ("TARGETS", |item| shown!(item, targets))];

impl ApiCommands {
    pub(in crate::cli) async fn alias(&self, command: AliasCommand) -> anyhow::Result<()> {
        match command {
            AliasCommand::Add { address, targets } => {
                let new = AliasView { address, targets };
                let made = self.client.send(&requests::create_alias(&new)).await?;
                self.changed(&format!("Alias {} is created.", new.address), &made)?;
                self.warn_of_missing(&new.targets).await
            }
            AliasCommand::Import { file } => must_finish(self.import_aliases(&file).await),
            AliasCommand::List { domain } => self.list(domain, requests::aliases, ALIAS_COLUMNS).await,
            AliasCommand::Show { address } => self.show(&requests::alias(&address)).await,
            AliasCommand::Set { address, targets } => {
                let changed = self.client.send(&requests::set_alias(&address, &targets)).await?;
                self.changed(&format!("Alias {address} is changed."), &changed)?;
                self.warn_of_missing(&targets).await
            }
            AliasCommand::Delete { address } => {
                let result = self.client.send(&requests::delete_alias(&address)).await?;
                self.changed(&format!("Alias {address} is deleted."), &result)
            }
        }
    }

    /// Creates the aliases that a file lists, and skips existing aliases. Reports invalid lines.
    async fn import_aliases(&self, file: &Path) -> anyhow::Result<()> {
        let mut made = 0;
        let mut existed = 0;
        let mut rejected = RejectedLines::default();
        for AliasLine { number, alias } in aliases::read(open(file)?)? {
            let created = match alias {
                Ok(alias) => self.import_alias(alias).await,
                Err(error) => Err(anyhow::anyhow!(error)),
            };
            match created {
                Ok(true) => made += 1,
                Ok(false) => existed += 1,
                Err(error) if error.downcast_ref::<Temporary>().is_some() => return Err(error),
                Err(error) => rejected.add(&self.output, number, &error.to_string())?,
            }
        }
        let text =
            format!("Aliases created: {made}; already existing: {existed}; rejected: {}.", rejected.count);
        self.changed(&text, &rejected.totals(made, existed))?;
        rejected.ensure_none()
    }

    /// Imports an alias, and returns whether anything has changed.
    ///
    /// If an account already has the alias's address, the alias's targets become the account's forwarding
    /// addresses, because Postfix expresses forwarding as an alias. If the alias also lists its own address
    /// as a target, the account keeps a copy of forwarded mail.
    async fn import_alias(&self, mut alias: AliasView) -> anyhow::Result<bool> {
        let count = alias.targets.len();
        let own = alias.address.lookup_key();
        alias.targets.retain(|target| target.lookup_key() != own);
        let keep_copy = alias.targets.len() < count;
        if !keep_copy {
            match self.client.send(&requests::create_alias(&alias)).await {
                Err(error) if Refusal::is(&error, "exists") => {}
                created => return created.map(|_| true),
            }
        }
        let AliasView { address, targets } = alias;
        let found = self.find_account(&address).await?;
        if found.is_none() && !keep_copy {
            return Ok(false);
        }
        let AccountDetails { account, messages, .. } = found.with_context(|| {
            format!("{address} lists itself as a target, but no account has this address")
        })?;
        let is_same = account.keep_copy == keep_copy
            && account.forward.iter().map(Address::lookup_key).eq(targets.iter().map(|one| one.lookup_key()));
        if targets.is_empty() || is_same {
            return Ok(false);
        }
        // An earlier import may have created this alias, and the alias may later have been replaced by an
        // account. Repeating the import must not make that account forward its mail without keeping a copy.
        if !keep_copy && (messages > 0 || account.shared || !account.forward.is_empty()) {
            bail!(
                "{address} is an account in use. To forward its mail without a copy, use `sterna account set`"
            );
        }
        let change =
            AccountChange { forward: Some(targets), keep_copy: Some(keep_copy), ..AccountChange::default() };
        self.client.send(&requests::change_account(&address, &change)).await.map(|_| true)
    }

    pub(in crate::cli) async fn resolve(&self, address: &Address) -> anyhow::Result<()> {
        self.show(&requests::resolve(&address.to_string())).await
    }
}
