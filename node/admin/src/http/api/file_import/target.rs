//! This server's directory as the target of an import, with the rights of the caller.

use serde_json::json;
use sterna_node_api::client::Refusal;
use sterna_node_api::{AccountChange, AccountDetails, AliasView, ErrorView, ImportEntryView};
use sterna_node_import::directory_import::{Created, Event, Target, ValidLine};
use sterna_node_operations::audit_log::RecordedChange;
use sterna_storage_directory::{AccountCreation, Alias, NewAccount, Precondition};
use sterna_storage_types::{Address, boxed};

use super::job::{Job, shown};
use crate::http::admission::admit_new;
use crate::http::api::account::details;
use crate::http::error::{ApiError, ApiResult};

#[boxed]
impl Target for Job {
    async fn create_accounts(&mut self, lines: &[ValidLine]) -> anyhow::Result<Created> {
        self.create_batch(lines).await.map_err(anyhow::Error::msg)
    }

    async fn account(&mut self, address: &Address) -> anyhow::Result<Option<AccountDetails>> {
        self.author.caller.check_domain(&self.state, address.domain()).await.map_err(failure)?;
        match self.state.directory.account_by_address(address).await.map_err(failure)? {
            Some(account) => Ok(Some(details(&self.state, &account).await.map_err(failure)?)),
            None => Ok(None),
        }
    }

    async fn change_account(&mut self, address: &Address, change: AccountChange) -> anyhow::Result<()> {
        let administration = &self.state.administration;
        let actor = self.author.caller.actor();
        let old = administration.account_to_change(actor, address).await.map_err(failure)?;
        if self.is_dry_run {
            return Ok(());
        }
        let new = administration
            .change_account(actor, address, change, Precondition::default())
            .await
            .map_err(failure)?;
        let values = [
            ("forward", json!(old.forward), json!(new.forward)),
            ("keep_copy", json!(old.keep_copy), json!(new.keep_copy)),
        ];
        let values =
            values.map(|(name, old, new)| (name.to_owned(), (Some(old.to_string()), Some(new.to_string()))));
        let change = RecordedChange {
            summary: "Imports the forwarding of an account".to_owned(),
            objects: vec![old.address.to_string()],
            values: values.into(),
            ..RecordedChange::default()
        };
        self.record_change(change).await;
        Ok(())
    }

    async fn check_alias(&mut self, alias: &AliasView) -> anyhow::Result<()> {
        let Alias { address, targets, .. } = Alias::from(alias.clone());
        self.state
            .administration
            .check_entry(self.author.caller.actor(), &address, &targets)
            .await
            .map_err(failure)
    }

    async fn alias(&mut self, address: &Address) -> anyhow::Result<Option<AliasView>> {
        Ok(self.state.directory.alias(address).await.map_err(failure)?.map(AliasView::from))
    }

    async fn create_aliases(&mut self, aliases: Vec<AliasView>) -> anyhow::Result<Vec<anyhow::Result<bool>>> {
        let mut outcomes = Vec::with_capacity(aliases.len());
        if self.is_dry_run {
            for alias in &aliases {
                outcomes.push(match self.check_alias(alias).await {
                    Ok(()) => {
                        Ok(!self.state.administration.is_taken(&alias.address).await.map_err(failure)?)
                    }
                    Err(error) => Err(error),
                });
            }
            return Ok(outcomes);
        }
        let aliases: Vec<Alias> = aliases.into_iter().map(Alias::from).collect();
        let created =
            self.state.administration.import_aliases(self.author.caller.actor(), aliases.clone()).await;
        let mut made = Vec::new();
        for (alias, created) in aliases.into_iter().zip(created.map_err(failure)?) {
            outcomes.push(match created.map_err(failure) {
                Ok(()) => {
                    made.push(alias);
                    Ok(true)
                }
                Err(error) if Refusal::is(&error, "exists") => Ok(false),
                Err(error) => Err(error),
            });
        }
        self.author.record_aliases(&self.state, "POST /imports", &made).await;
        Ok(outcomes)
    }

    fn report(&mut self, line: u64, event: Event<'_>) -> anyhow::Result<()> {
        match event {
            Event::Rejected(reason) => self.refuse(line, reason),
            Event::StaysEnabled(address) => {
                self.warn(format!(
                    "line {line}: {address} is locked in the file, but exists and stays enabled"
                ));
            }
            Event::LeftOut(address, reason) => {
                self.warn(format!("line {line}: the alias {address} is left out: {reason}"));
            }
            Event::OtherTargets(address) => {
                self.warn(format!("line {line}: {address} exists with other targets, and stays as it is"));
            }
            Event::Alias { alias, is_new } => self.show(ImportEntryView {
                line,
                address: alias.address.to_string(),
                targets: shown(&alias.targets),
                exists: !is_new,
                ..ImportEntryView::default()
            }),
        }
        Ok(())
    }
}

impl Job {
    async fn create_batch(&mut self, lines: &[ValidLine]) -> ApiResult<Created> {
        let mut created = Created::default();
        let mut places = Vec::new();
        let mut new = Vec::new();
        for (place, line) in lines.iter().enumerate() {
            match self.prepare(line).await {
                Ok(Some(account)) => {
                    places.push(place);
                    new.push(account);
                }
                Ok(None) => created.existed += 1,
                Err(error) => refuse(&mut created, place, error)?,
            }
        }
        if self.is_dry_run || new.is_empty() {
            return Ok(Created { made: new.len() as u64, ..created });
        }
        let outcomes = self.state.administration.import_accounts(new).await?;
        let mut made = Vec::new();
        let mut ids = Vec::new();
        for (place, outcome) in places.into_iter().zip(outcomes) {
            match outcome {
                Ok(AccountCreation::Made(id)) => {
                    ids.push(id);
                    made.push(lines[place].account.view.address.to_string());
                }
                Ok(AccountCreation::Existed) => created.existed += 1,
                Err(error) => refuse(&mut created, place, error.into())?,
            }
        }
        created.made = made.len() as u64;
        self.record("Imports accounts", made).await;
        admit_new(&self.state, &self.author, &ids).await;
        Ok(created)
    }

    /// Checks a line, and hashes its password. Returns `None` if the account exists.
    async fn prepare(&mut self, line: &ValidLine) -> ApiResult<Option<NewAccount>> {
        let ValidLine { number, account } = line;
        let view = &account.view;
        let administration = &self.state.administration;
        let mut new = administration.check_imported(self.author.caller.actor(), view.clone()).await?;
        if !self.is_dry_run
            && let (Some(new), Some(password)) = (&mut new, &account.password)
        {
            administration.keep_password(new, password).await?;
        }
        self.show(ImportEntryView {
            line: *number,
            address: view.address.to_string(),
            name: view.name.clone(),
            has_password: account.password.is_some() || view.password_hash.is_some(),
            quota_octets: view.quota_octets.filter(|octets| *octets > 0),
            suspended: !view.enabled,
            targets: shown(&view.forward),
            aliases: shown(&account.aliases),
            exists: new.is_none(),
        });
        Ok(new)
    }
}

/// Notes why an account is rejected. An error of the server ends the import.
fn refuse(created: &mut Created, place: usize, error: ApiError) -> ApiResult<()> {
    if !error.status().is_client_error() {
        return Err(error);
    }
    created.refused.insert(place, error.into_view().message);
    Ok(())
}

/// Returns a [`Refusal`] if the entry has caused the error, and otherwise the [`ApiError`] that ends the import.
fn failure(error: impl Into<ApiError>) -> anyhow::Error {
    let error: ApiError = error.into();
    if !error.status().is_client_error() {
        return anyhow::Error::msg(error);
    }
    let ErrorView { kind, message, .. } = error.into_view();
    Refusal { kind, message }.into()
}
