//! `sterna account import`: creates accounts from a file, in batches.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use anyhow::Context;
use serde_json::Value;
use sterna_gateway_login::password::{HashCost, PasswordPool};
use sterna_node_admin::http::ADMIN_REQUEST_OCTETS;
use sterna_node_api::client::requests;
use sterna_node_api::{AliasView, ImportView, ImportedAccountView, PropagationView, WithPropagation};
use sterna_node_import::directory_files::account_line::{AccountLine, FileAccount};
use sterna_node_import::directory_files::accounts::{self, AccountFile};
use sterna_node_import::directory_files::limits::Limits;
use sterna_node_import::directory_files::remarks::Remarks;
use sterna_storage_directory::ACCOUNTS_BATCH;

use crate::cli::api_commands::ApiCommands;
use crate::cli::args::AccountImportArgs;
use crate::cli::output::must_finish;
use crate::cli::rejected_lines::RejectedLines;

/// Number of accounts that an import processes between two progress lines.
const IMPORT_PROGRESS_STEP: u64 = 10_000;

/// Accounts of one request, with their line numbers.
#[derive(Default)]
struct ImportBatch {
    lines: Vec<u64>,
    accounts: Vec<ImportedAccountView>,
    octets: usize,
}

/// Totals of all batches so far.
struct ImportTotals {
    made: u64,
    existed: u64,
    rejected: RejectedLines,
    remarks: Remarks,
    /// The aliases in each line. They are created last, so that none takes the address of an account.
    aliases: BTreeMap<u64, Vec<AliasView>>,
    aliases_made: u64,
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
        self.accounts.len() == ACCOUNTS_BATCH || self.octets > ADMIN_REQUEST_OCTETS / 2
    }
}

impl ApiCommands {
    /// Imports a whole file; `-` means standard input. Reports invalid lines, and creates the accounts of the
    /// valid lines. Plaintext passwords of fewer than `least_characters` are imported and reported.
    pub(in crate::cli) async fn import(
        &self,
        given: &AccountImportArgs,
        least_characters: usize,
    ) -> anyhow::Result<()> {
        let AccountImportArgs { list, address_column } = given;
        let file = accounts::read(
            open(&list.file)?,
            list.domain.clone(),
            address_column.as_deref(),
            list.encoding,
            Limits::NONE,
        )?;
        file.warnings.iter().try_for_each(|warning| self.output.warn(warning))?;
        let remarks = Remarks::new(least_characters);
        if list.dry_run {
            return self.preview_import(file, remarks).await;
        }
        must_finish(self.import_lines(file, remarks).await)
    }

    async fn import_lines(&self, file: AccountFile<'_>, remarks: Remarks) -> anyhow::Result<()> {
        // Hashes the passwords that the file contains in plain text.
        let passwords = PasswordPool::new(HashCost::default(), 1)?;
        let mut part = ImportBatch::default();
        let mut sum = ImportTotals {
            made: 0,
            existed: 0,
            rejected: RejectedLines::default(),
            remarks,
            aliases: BTreeMap::new(),
            aliases_made: 0,
            in_force: None,
        };
        let read = file.columns.read();
        let ignored = file.columns.ignored();
        if let Some((name, _)) = read.iter().find(|(_, role)| file.columns.has_choice && *role == "address") {
            self.output.warn(format!("addresses are read from the column {name}"))?;
        }
        if !ignored.is_empty() {
            self.output.warn(format!("ignored columns: {}", ignored.join(", ")))?;
        }
        for line in file.lines {
            let AccountLine { number, account } = line?;
            match account {
                Ok(account) => {
                    sum.remarks.add(number, &account);
                    let FileAccount { mut view, password, aliases, .. } = account;
                    for address in aliases {
                        let targets = vec![view.address.clone()];
                        sum.aliases.entry(number).or_default().push(AliasView { address, targets });
                    }
                    if let Some(password) = password {
                        view.password_hash = Some(passwords.hash(password.expose()).await?.expose().clone());
                    }
                    part.push(number, view)?;
                }
                Err(error) => sum.rejected.add(&self.output, number, &error)?,
            }
            if part.is_full() {
                self.make(std::mem::take(&mut part), &mut sum).await?;
            }
        }
        self.make(part, &mut sum).await?;
        for (number, aliases) in &sum.aliases {
            for alias in aliases {
                sum.aliases_made +=
                    u64::from(self.import_further_address(*number, alias, &mut sum.rejected).await?);
            }
        }
        self.print_totals(&sum)
    }

    /// Warns of existing accounts that the file locks, because the import does not change them.
    async fn warn_of_enabled(&self, part: &ImportBatch) -> anyhow::Result<()> {
        for (number, view) in part.lines.iter().zip(&part.accounts).filter(|(_, view)| !view.enabled) {
            if self.find_account(&view.address).await?.is_some_and(|found| found.account.enabled) {
                self.output.warn(format!(
                    "line {number}: {} is locked in the file, but exists and stays enabled: suspend it with \
                     `sterna account set --disable`",
                    view.address
                ))?;
            }
        }
        Ok(())
    }

    async fn make(&self, part: ImportBatch, sum: &mut ImportTotals) -> anyhow::Result<()> {
        let Some(first) = part.lines.first() else { return Ok(()) };
        let answer = self.client.send(&requests::import_accounts(&part.accounts)).await;
        let answer = answer.with_context(|| {
            format!("import stopped: accounts from line {first} on may be missing. Fix the cause and run the command again; existing accounts are skipped")
        })?;
        let WithPropagation { what: ImportView { made, existed, refused }, in_force } = answer.parse()?;
        for one in refused {
            let number = part.lines.get(one.place).copied().unwrap_or_default();
            sum.aliases.remove(&number);
            sum.rejected.add(&self.output, number, &one.error.message)?;
        }
        if existed > 0 {
            self.warn_of_enabled(&part).await?;
        }
        let before = sum.made + sum.existed;
        (sum.made, sum.existed, sum.in_force) = (sum.made + made, sum.existed + existed, in_force);
        let done = sum.made + sum.existed;
        if done / IMPORT_PROGRESS_STEP > before / IMPORT_PROGRESS_STEP {
            self.output.progress("accounts", done)?;
        }
        Ok(())
    }

    /// Prints each remark as a warning, and adds its count to the JSON `totals`.
    pub(super) fn report_remarks(&self, remarks: &Remarks, totals: &mut Value) -> io::Result<()> {
        remarks.found().into_iter().try_for_each(|remark| {
            totals[remark.field] = remark.count.into();
            self.output.warn(remark.text)
        })
    }

    fn print_totals(&self, sum: &ImportTotals) -> anyhow::Result<()> {
        let ImportTotals { made, existed, rejected, remarks, aliases, aliases_made, in_force } = sum;
        if made + existed >= IMPORT_PROGRESS_STEP {
            self.output.progress_ends()?;
        }
        let mut value = rejected.totals(*made, *existed);
        self.report_remarks(remarks, &mut value)?;
        if !aliases.is_empty() {
            value["aliases_made"] = (*aliases_made).into();
            self.output.say(format!("Aliases created: {aliases_made}."))?;
        }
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
