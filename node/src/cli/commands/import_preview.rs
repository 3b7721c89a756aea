//! `sterna account import --dry-run`: shows how a file is read. It shows no password and no hash.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use sterna_gateway_login::password::is_usable_hash;
use sterna_node_api::client::{Refusal, requests};
use sterna_node_import::directory_files::account_line::{AccountLine, FileAccount};
use sterna_node_import::directory_files::accounts::AccountFile;
use sterna_node_import::directory_files::remarks::Remarks;
use sterna_storage_types::DomainName;

use crate::cli::api_commands::ApiCommands;
use crate::cli::output::{Column, cell};
use crate::cli::rejected_lines::RejectedLines;

/// Number of accounts that are shown.
const SHOWN_ACCOUNTS: usize = 10;

const COLUMNS: &[Column] = &[
    ("LINE", |item| cell(item, "line")),
    ("ADDRESS", |item| cell(item, "address")),
    ("NAME", |item| cell(item, "name")),
    ("PASSWORD", |item| cell(item, "password_kind")),
    ("QUOTA", |item| cell(item, "quota_octets")),
    ("STATE", |item| if item["enabled"] == true { "active" } else { "suspended" }.to_owned()),
    ("FORWARD", |item| cell(item, "forward")),
    ("ALIASES", |item| cell(item, "aliases")),
    ("EXISTS", |item| cell(item, "exists")),
];

impl ApiCommands {
    /// Reads the whole file, and fails if it has invalid lines.
    pub(super) async fn preview_import(
        &self,
        file: AccountFile<'_>,
        mut remarks: Remarks,
    ) -> anyhow::Result<()> {
        let mut valid = 0_u64;
        let mut shown = Vec::new();
        let mut rejected = RejectedLines::default();
        let mut domains = BTreeMap::new();
        for line in file.lines {
            let AccountLine { number, account } = line?;
            let account = match account {
                Ok(account) => self.refusal(&account, &mut domains).await?.map_or(Ok(account), Err),
                invalid => invalid,
            };
            match account {
                Ok(account) => {
                    valid += 1;
                    remarks.add(number, &account);
                    if shown.len() < SHOWN_ACCOUNTS {
                        shown.push(self.preview_row(number, &account, &remarks).await?);
                    }
                }
                Err(error) => rejected.add(&self.output, number, &error)?,
            }
        }
        let read = file.columns.read();
        let ignored = file.columns.ignored();
        let mut result = rejected.totals(0, 0);
        self.report_remarks(&remarks, &mut result)?;
        if self.output.json {
            result["columns"] =
                read.iter().map(|(name, role)| json!({ "name": name, "read_as": role })).collect();
            (result["format"], result["ignored_columns"]) = (file.format.into(), ignored.into());
            (result["dry_run"], result["valid"], result["accounts"]) =
                (true.into(), valid.into(), shown.into());
            self.output.value(&result)?;
            return rejected.ensure_none();
        }
        self.output.say(format!("Format: {}", file.format))?;
        read.iter()
            .try_for_each(|(name, role)| self.output.say(format!("Column {name} is read as {role}")))?;
        if !ignored.is_empty() {
            self.output.say(format!("Ignored columns: {}", ignored.join(", ")))?;
        }
        self.output.say("")?;
        self.output.table(&shown, COLUMNS)?;
        self.output
            .say(format!("\nValid accounts: {valid}; rejected: {}. Nothing is changed.", rejected.count))?;
        rejected.ensure_none()
    }

    /// Returns why the server would refuse the account, as far as its hash and domain tell. `domains` caches
    /// which domains exist.
    async fn refusal(
        &self,
        account: &FileAccount,
        domains: &mut BTreeMap<DomainName, bool>,
    ) -> anyhow::Result<Option<String>> {
        if account.view.password_hash.as_ref().is_some_and(|hash| !is_usable_hash(hash)) {
            return Ok(Some("the password is a hash of an unknown kind".to_owned()));
        }
        let domain = account.view.address.domain();
        if !domains.contains_key(domain) {
            let exists = match self.client.send(&requests::domain(domain)).await {
                Err(error) if Refusal::is(&error, "not_found") => false,
                found => found.map(|_| true)?,
            };
            domains.insert(domain.clone(), exists);
        }
        Ok((!domains[domain]).then(|| format!("domain {domain} not found")))
    }

    async fn preview_row(
        &self,
        number: u64,
        account: &FileAccount,
        remarks: &Remarks,
    ) -> anyhow::Result<Value> {
        let view = &account.view;
        let password_kind = match (&view.password_hash, &account.password) {
            (Some(_), _) => "hash",
            _ if remarks.has_short_password(account) => "too short",
            (_, Some(_)) => "plaintext",
            _ => "none",
        };
        Ok(json!({
            "line": number,
            "address": view.address,
            "name": view.name,
            "password_kind": password_kind,
            "quota_octets": view.quota_octets,
            "enabled": view.enabled,
            "forward": view.forward,
            "aliases": account.aliases,
            "exists": self.find_account(&view.address).await?.is_some(),
        }))
    }
}
