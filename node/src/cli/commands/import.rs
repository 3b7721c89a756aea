//! `sterna account import`: creates accounts from a file, in batches.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use anyhow::Context;
use hyper::Method;
use serde::Deserialize;
use serde_json::Value;
use sterna_gateway::login::password::{HashCost, PasswordPool};
use sterna_storage::limits::ACCOUNTS_BATCH;
use sterna_storage::types::DomainName;

use crate::cli::api_commands::ApiCommands;
use crate::cli::directory_files::account_line::AccountLine;
use crate::cli::directory_files::accounts;
use crate::cli::rejected_lines::RejectedLines;
use crate::http::types::{ImportView, ImportedAccountView, PropagationView, WithPropagation};
use crate::limits;

/// Accounts of one request, with their line numbers.
#[derive(Default)]
struct ImportBatch {
    lines: Vec<u64>,
    accounts: Vec<ImportedAccountView>,
    octets: usize,
}

/// Totals of all batches so far.
#[derive(Default)]
struct ImportTotals {
    made: u64,
    existed: u64,
    rejected: RejectedLines,
    in_force: Option<PropagationView>,
}

impl ImportBatch {
    fn push(&mut self, number: u64, account: ImportedAccountView) -> anyhow::Result<()> {
        self.octets += serde_json::to_vec(&account)?.len();
        self.lines.push(number);
        self.accounts.push(account);
        Ok(())
    }

    /// Returns whether one more account could make the request exceed its limit of accounts or of octets.
    fn is_full(&self) -> bool {
        self.accounts.len() == ACCOUNTS_BATCH || self.octets > limits::ADMIN_REQUEST_OCTETS / 2
    }
}

impl ApiCommands {
    /// Imports a whole file; `-` means standard input. Reports invalid lines, and creates the accounts of the
    /// valid lines.
    pub(in crate::cli) async fn import(&self, file: &Path, domain: Option<DomainName>) -> anyhow::Result<()> {
        // Hashes the passwords that the file contains in plain text.
        let passwords = PasswordPool::new(HashCost::default(), 1)?;
        let (mut part, mut sum) = (ImportBatch::default(), ImportTotals::default());
        let file = accounts::read(open(file)?, domain)?;
        if !file.ignored_columns.is_empty() {
            self.output.warn(format!("ignored columns: {}", file.ignored_columns.join(", ")))?;
        }
        for line in file.lines {
            let AccountLine { number, account, password } = line?;
            match account {
                Ok(mut account) => {
                    if let Some(password) = password {
                        account.password_hash =
                            Some(passwords.hash(password.expose()).await?.expose().clone());
                    }
                    part.push(number, account)?;
                }
                Err(error) => sum.rejected.add(&self.output, number, &error)?,
            }
            if part.is_full() {
                self.make(std::mem::take(&mut part), &mut sum).await?;
            }
        }
        self.make(part, &mut sum).await?;
        self.print_totals(&sum)
    }

    async fn make(&self, part: ImportBatch, sum: &mut ImportTotals) -> anyhow::Result<()> {
        let Some(first) = part.lines.first() else { return Ok(()) };
        let answer = self.client.call(Method::POST, "/accounts/import", Some(&part.accounts)).await;
        let answer = answer.with_context(|| {
            format!("import stopped: accounts from line {first} on may be missing. Fix the cause and run the command again; existing accounts are skipped")
        })?;
        let WithPropagation { what: ImportView { made, existed, refused }, in_force } =
            WithPropagation::deserialize(answer)?;
        for one in refused {
            let number = part.lines.get(one.place).copied().unwrap_or_default();
            sum.rejected.add(&self.output, number, &one.error.message)?;
        }
        let before = sum.made + sum.existed;
        (sum.made, sum.existed, sum.in_force) = (sum.made + made, sum.existed + existed, in_force);
        let done = sum.made + sum.existed;
        if done / limits::IMPORT_PROGRESS_STEP > before / limits::IMPORT_PROGRESS_STEP {
            self.output.progress("accounts", done)?;
        }
        Ok(())
    }

    fn print_totals(&self, sum: &ImportTotals) -> anyhow::Result<()> {
        let ImportTotals { made, existed, rejected, in_force } = sum;
        if made + existed >= limits::IMPORT_PROGRESS_STEP {
            self.output.progress_ends()?;
        }
        let mut value = rejected.totals(*made, *existed);
        if let (Some(in_force), Value::Object(fields)) = (in_force, &mut value) {
            fields.insert("in_force".to_owned(), serde_json::to_value(in_force)?);
        }
        self.changed(
            &format!("Accounts created: {made}; already existing: {existed}; rejected: {}.", rejected.count),
            &value,
        )?;
        rejected.ensure_none()
    }
}

/// Opens a file, or standard input for `-`.
pub(in crate::cli) fn open(file: &Path) -> anyhow::Result<Box<dyn Read>> {
    match file.to_str() {
        Some("-") => Ok(Box::new(io::stdin().lock())),
        _ => Ok(Box::new(File::open(file).with_context(|| format!("opening {}", file.display()))?)),
    }
}
