//! `sterna import hmailserver`: first the directory, then the mail of each account.

use std::fs::File;
use std::io::BufReader;
use std::path::Path;

use anyhow::{Context as _, bail};
use serde_json::{Value, json};
use sterna_storage::types::DomainName;

use crate::cli::api_commands::ApiCommands;
use crate::cli::directory_files::utf8::Utf8Reader;
use crate::cli::mail_import::{ImportOptions, Totals, copy};
use crate::mail_sources::hmailserver::backup::{Account, Backup};
use crate::mail_sources::hmailserver::{self, HMailAccount};

impl ApiCommands {
    /// `only`: the domains to import, or none for all. An account that fails does not stop the others.
    pub(super) async fn import_hmailserver(
        &self,
        (file, data): (&Path, &Path),
        only: &[DomainName],
        dry_run: bool,
    ) -> anyhow::Result<()> {
        let backup = read(file, only).with_context(|| format!("reading {}", file.display()))?;
        data.read_dir().with_context(|| format!("reading {}", data.display()))?;
        let applied = self.add_hmailserver(&backup, dry_run).await?;
        let (mut results, mut failed) = (Vec::<Value>::new(), applied.failed);
        for account in backup.domains.iter().flat_map(|domain| &domain.accounts) {
            let address = &account.address;
            if dry_run {
                let messages: usize = account.folders.iter().map(|folder| folder.messages.len()).sum();
                self.output
                    .say(format!("{address}: {messages} messages in {} folders", account.folders.len()))?;
                results.push(json!({ "address": address, "messages": messages }));
                continue;
            }
            match self.copy_mail(account, data).await {
                Ok(totals) => {
                    self.output.say(format!("{address}: {}", totals.sentence()))?;
                    failed += usize::from(!totals.failed.is_empty());
                    let Totals { copied, existed, failed } = totals;
                    results.push(
                        json!({ "address": address, "copied": copied, "existed": existed, "failed": failed }),
                    );
                }
                Err(error) => {
                    self.output.warn(format!("{address}: {error:#}"))?;
                    failed += 1;
                    results.push(json!({ "address": address, "error": format!("{error:#}") }));
                }
            }
        }
        if self.output.json {
            self.output
                .value(&json!({ "changes": applied.shown, "accounts": results, "dry_run": dry_run }))?;
        }
        match failed {
            0 => Ok(()),
            _ => bail!("not everything was imported: the same command tries the rest again"),
        }
    }

    async fn copy_mail(&self, account: &Account, data: &Path) -> anyhow::Result<Totals> {
        let options = ImportOptions {
            account: account.address.parse()?,
            exclude: Vec::new(),
            into: None,
            dry_run: false,
        };
        copy(&self.client, &self.output, &mut HMailAccount::open(account, data)?, &options).await
    }
}

fn read(file: &Path, only: &[DomainName]) -> anyhow::Result<Backup> {
    let mut backup = hmailserver::read(BufReader::new(Utf8Reader::new(File::open(file)?)?))?;
    let is_named =
        |text: &str, name: &DomainName| text.parse::<DomainName>().is_ok_and(|found| found == *name);
    if let Some(absent) = only.iter().find(|name| !backup.domains.iter().any(|one| is_named(&one.name, name)))
    {
        bail!("it has no domain {absent}");
    }
    backup.domains.retain(|domain| only.is_empty() || only.iter().any(|name| is_named(&domain.name, name)));
    if backup.domains.is_empty() {
        bail!("it has no domains: make the backup with the options Domains and Messages");
    }
    Ok(backup)
}
