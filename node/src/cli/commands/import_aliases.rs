//! `sterna alias import`, and the aliases that `sterna account import` finds.

use std::collections::BTreeSet;

use anyhow::Context as _;
use serde_json::json;
use sterna_node_api::client::{Refusal, Temporary, requests};
use sterna_node_api::{AccountChange, AccountDetails, AliasView, TypedAddress};
use sterna_node_import::directory_files::aliases::{self, AliasFile, AliasLine};
use sterna_node_import::directory_files::forwarding;
use sterna_node_import::directory_files::limits::Limits;
use sterna_storage_types::Address;

use super::import::open;
use crate::cli::api_commands::ApiCommands;
use crate::cli::args::ListFileArgs;
use crate::cli::output::{Column, cell};
use crate::cli::rejected_lines::RejectedLines;

const COLUMNS: &[Column] = &[
    ("LINE", |item| cell(item, "line")),
    ("ALIAS", |item| cell(item, "address")),
    ("TARGETS", |item| cell(item, "targets")),
];

impl ApiCommands {
    /// Creates the aliases that a file lists, and skips existing aliases. Reports invalid lines.
    pub(super) async fn import_aliases(&self, given: &ListFileArgs) -> anyhow::Result<()> {
        let AliasFile { lines, warnings } =
            aliases::read(open(&given.file)?, given.domain.as_ref(), given.encoding, Limits::NONE)?;
        warnings.iter().try_for_each(|warning| self.output.warn(warning))?;
        if given.dry_run {
            return self.preview_aliases(lines);
        }
        let mut targets = BTreeSet::new();
        let mut made = 0;
        let mut existed = 0;
        let mut rejected = RejectedLines::default();
        for AliasLine { number, alias } in lines {
            let own = alias.as_ref().map(|alias| alias.targets.clone()).unwrap_or_default();
            let created = match alias {
                Ok(alias) => self.import_alias(alias).await,
                Err(error) => Err(anyhow::anyhow!(error)),
            };
            match created {
                Ok(true) => {
                    made += 1;
                    targets.extend(own);
                }
                Ok(false) => existed += 1,
                Err(error) if error.downcast_ref::<Temporary>().is_some() => return Err(error),
                Err(error) => rejected.add(&self.output, number, &error.to_string())?,
            }
        }
        self.warn_of_missing(&Vec::from_iter(targets)).await?;
        let text =
            format!("Aliases created: {made}; already existing: {existed}; rejected: {}.", rejected.count);
        self.changed(&text, &rejected.totals(made, existed))?;
        rejected.ensure_none()
    }

    fn preview_aliases(&self, lines: Vec<AliasLine>) -> anyhow::Result<()> {
        let mut rejected = RejectedLines::default();
        let mut shown = Vec::new();
        for AliasLine { number, alias } in lines {
            match alias {
                Ok(alias) => {
                    shown.push(json!({ "line": number, "address": alias.address, "targets": alias.targets }))
                }
                Err(error) => rejected.add(&self.output, number, &error)?,
            }
        }
        if self.output.json {
            let mut result = rejected.totals(0, 0);
            result["dry_run"] = true.into();
            result["aliases"] = shown.into();
            self.output.value(&result)?;
        } else {
            self.output.table(&shown, COLUMNS)?;
            let valid = shown.len();
            self.output.say(format!(
                "\nValid aliases: {valid}; rejected: {}. Nothing is changed.",
                rejected.count
            ))?;
        }
        rejected.ensure_none()
    }

    /// Imports an alias, and returns whether anything has changed.
    ///
    /// If an account already has the alias's address, the alias's targets become the account's forwarding
    /// addresses, because Postfix expresses forwarding as an alias. If the alias also lists its own address
    /// as a target, the account keeps a copy of forwarded mail.
    async fn import_alias(&self, mut alias: AliasView) -> anyhow::Result<bool> {
        let keep_copy = forwarding::take_own_address(&mut alias);
        if !keep_copy {
            match self.client.send(&requests::create_alias(&alias)).await {
                Err(error) if Refusal::is(&error, "exists") => {}
                created => return created.map(|_| true),
            }
        }
        let AliasView { address, targets } = &alias;
        let found = self.find_account(address).await?;
        if found.is_none() && !keep_copy {
            if !self.has_alias(address, targets).await? {
                self.output
                    .warn(format!("Warning: {address} exists with other targets, and stays as it is."))?;
            }
            return Ok(false);
        }
        let AccountDetails { account, messages, .. } = found.with_context(|| {
            format!("{address} lists itself as a target, but no account has this address")
        })?;
        if !forwarding::changes_account(&alias, keep_copy, &account, messages).map_err(anyhow::Error::msg)? {
            return Ok(false);
        }
        let change = AccountChange {
            forward: Some(targets.clone()),
            keep_copy: Some(keep_copy),
            ..AccountChange::default()
        };
        self.client.send(&requests::change_account(address, &change)).await.map(|_| true)
    }

    /// Creates an alias for the account in line `number`, and returns whether it is new. Unlike
    /// [`Self::import_alias`], it never changes another account.
    pub(super) async fn import_further_address(
        &self,
        number: u64,
        alias: &AliasView,
        rejected: &mut RejectedLines,
    ) -> anyhow::Result<bool> {
        let Err(error) = self.client.send(&requests::create_alias(alias)).await else { return Ok(true) };
        let reason = format!("the alias {} is left out: {error}", alias.address);
        if error.downcast_ref::<Temporary>().is_some() {
            return Err(error);
        } else if Refusal::is(&error, "not_found") {
            // Directories also list addresses at other providers.
            self.output.warn(format!("line {number}: {reason}"))?;
        } else if !self.has_alias(&alias.address, &alias.targets).await? {
            rejected.add(&self.output, number, &reason)?;
        }
        Ok(false)
    }

    /// Returns whether the alias exists and has all these targets.
    async fn has_alias(&self, address: &Address, targets: &[TypedAddress]) -> anyhow::Result<bool> {
        let found: AliasView = match self.client.send(&requests::alias(address)).await {
            Err(error) if Refusal::is(&error, "not_found") => return Ok(false),
            found => found?.parse()?,
        };
        Ok(targets.iter().all(|target| found.targets.contains(target)))
    }
}
