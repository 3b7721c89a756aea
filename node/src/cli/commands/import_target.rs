//! A server's admin API as the target of `sterna account import` and `sterna alias import`.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, bail};
use sterna_node_admin::http::ADMIN_REQUEST_OCTETS;
use sterna_node_api::client::{Refusal, requests};
use sterna_node_api::{
    AccountChange, AccountDetails, AliasView, ErrorView, ImportView, ImportedAccountView, ProgressLine,
    PropagationView, RefusedView, TypedAddress, WithPropagation,
};
use sterna_node_import::directory_import::{Created, Event, Target, ValidLine};
use sterna_storage_types::{Address, boxed};

use super::import_preview::Preview;
use crate::cli::api_commands::ApiCommands;
use crate::cli::old_server::RelayDomains;
use crate::cli::rejected_lines::RejectedLines;

/// Sends the changes of an import, and prints what happens to its lines.
pub(super) struct ApiTarget<'a> {
    commands: &'a ApiCommands,
    /// Takes the accounts of a dry run in place of the server.
    pub(super) preview: Option<Preview>,
    pub(super) rejected: RejectedLines,
    /// The targets of the new aliases.
    pub(super) new_targets: BTreeSet<TypedAddress>,
    /// Which server gets the mail of the new accounts, if the command has chosen one.
    pub(super) on_old_server: Option<bool>,
    pub(super) relay_domains: RelayDomains,
    in_force: Option<PropagationView>,
    /// Whether accounts were created after the reply with `in_force`.
    is_in_force_outdated: bool,
}

/// The accounts of one request.
#[derive(Default)]
struct Part {
    /// The index of each account in its batch.
    places: Vec<usize>,
    accounts: Vec<ImportedAccountView>,
    octets: usize,
}

impl<'a> ApiTarget<'a> {
    pub(super) fn new(commands: &'a ApiCommands) -> Self {
        Self {
            commands,
            preview: None,
            rejected: RejectedLines::default(),
            new_targets: BTreeSet::new(),
            on_old_server: None,
            relay_domains: RelayDomains::default(),
            in_force: None,
            is_in_force_outdated: false,
        }
    }

    /// Returns which nodes of a cluster have the new accounts.
    pub(super) async fn in_force(&mut self) -> anyhow::Result<Option<PropagationView>> {
        if self.is_in_force_outdated {
            self.send(&Part::default(), &mut Created::default()).await?;
        }
        Ok(self.in_force.clone())
    }

    async fn create(&mut self, lines: &[ValidLine]) -> anyhow::Result<Created> {
        let mut created = Created::default();
        let mut with_default = BTreeMap::new();
        for line in lines {
            let view = &line.account.view;
            let domain = view.address.domain();
            self.relay_domains.note(self.commands, domain).await;
            if view.quota_octets == Some(0) && !with_default.contains_key(domain) {
                with_default.insert(domain, self.commands.has_default_quota(domain).await?);
            }
        }
        let on_old_server = self.on_old_server;
        let complete = |view: &mut ImportedAccountView| {
            view.on_old_server = on_old_server.or(view.on_old_server);
            view.quota_octets =
                view.quota_octets.filter(|octets| *octets > 0 || with_default[view.address.domain()]);
        };
        for part in parts(lines, true, complete)? {
            self.upload(&part, &mut created).await?;
        }
        for part in parts(lines, false, complete)? {
            self.send(&part, &mut created).await?;
        }
        Ok(created)
    }

    /// Creates accounts without a plaintext password.
    async fn send(&mut self, part: &Part, created: &mut Created) -> anyhow::Result<()> {
        let reply = self.commands.client.send(&requests::import_accounts(&part.accounts)).await?;
        let WithPropagation { what: ImportView { made, existed, refused }, in_force } = reply;
        self.in_force = in_force;
        self.is_in_force_outdated = false;
        created.made += made;
        created.existed += existed;
        for one in refused {
            created.refused.insert(part.place(one.place)?, one.error.message);
        }
        Ok(())
    }

    /// Creates accounts with plaintext passwords. Only the route for files takes these, and it has no timeout, so
    /// the server's hashes may have any cost.
    async fn upload(&mut self, part: &Part, created: &mut Created) -> anyhow::Result<()> {
        let request = requests::import_file(serde_json::to_vec(&part.accounts)?.into());
        let mut progress = self.commands.client.start(&request).await?;
        let result = loop {
            match progress.line().await? {
                ProgressLine::Done(_) => {}
                ProgressLine::Result(result) => break result,
                ProgressLine::Error(error) => bail!("{}", error.message),
            }
        };
        self.is_in_force_outdated = true;
        created.made += result.made;
        created.existed += result.existed;
        for one in result.refused_lines {
            // The server numbers the items of an array from 1.
            let index = usize::try_from(one.line)?.wrapping_sub(1);
            created.refused.insert(part.place(index)?, one.message);
        }
        Ok(())
    }
}

impl Part {
    fn place(&self, index: usize) -> anyhow::Result<usize> {
        self.places.get(index).copied().context("the server has rejected an account that was not sent")
    }
}

/// Divides the accounts with a plaintext password, or those without one, into requests.
fn parts(
    lines: &[ValidLine],
    has_plaintext: bool,
    complete: impl Fn(&mut ImportedAccountView),
) -> anyhow::Result<Vec<Part>> {
    let mut parts = Vec::new();
    let mut part = Part::default();
    for (place, ValidLine { account, .. }) in lines.iter().enumerate() {
        if account.password.is_some() != has_plaintext {
            continue;
        }
        let mut view = account.in_own_format();
        complete(&mut view);
        part.octets += serde_json::to_vec(&view)?.len();
        part.places.push(place);
        part.accounts.push(view);
        // One more account could exceed the limit.
        if part.octets > ADMIN_REQUEST_OCTETS / 2 {
            parts.push(std::mem::take(&mut part));
        }
    }
    parts.extend((!part.places.is_empty()).then_some(part));
    Ok(parts)
}

#[boxed]
impl Target for ApiTarget<'_> {
    async fn create_accounts(&mut self, lines: &[ValidLine]) -> anyhow::Result<Created> {
        if let Some(preview) = &mut self.preview {
            return preview.add(self.commands, lines).await;
        }
        let first = lines.first().map_or(0, |line| line.number);
        self.create(lines).await.with_context(|| {
            format!("import stopped: accounts from line {first} on may be missing. Fix the cause and run the command again; existing accounts are skipped")
        })
    }

    async fn account(&mut self, address: &Address) -> anyhow::Result<Option<AccountDetails>> {
        self.commands.find_account(address).await
    }

    async fn change_account(&mut self, address: &Address, change: AccountChange) -> anyhow::Result<()> {
        self.commands.client.send(&requests::change_account(address, &change)).await?;
        Ok(())
    }

    async fn alias(&mut self, address: &Address) -> anyhow::Result<Option<AliasView>> {
        self.commands.client.find(&requests::alias(address)).await
    }

    async fn create_aliases(&mut self, aliases: Vec<AliasView>) -> anyhow::Result<Vec<anyhow::Result<bool>>> {
        let mut outcomes = Vec::with_capacity(aliases.len());
        if aliases.is_empty() {
            return Ok(outcomes);
        }
        for alias in &aliases {
            self.relay_domains.note(self.commands, alias.address.domain()).await;
            outcomes.push(Ok(true));
        }
        let reply = self.commands.client.send(&requests::import_aliases(&aliases)).await?;
        for RefusedView { place, error: ErrorView { kind, message, .. } } in reply.what.refused {
            let outcome =
                outcomes.get_mut(place).context("the server has rejected an alias that was not sent")?;
            *outcome = if kind == "exists" { Ok(false) } else { Err(Refusal { kind, message }.into()) };
        }
        Ok(outcomes)
    }

    fn report(&mut self, line: u64, event: Event<'_>) -> anyhow::Result<()> {
        let output = &self.commands.output;
        match event {
            Event::Rejected(reason) => self.rejected.add(output, line, reason)?,
            Event::StaysEnabled(address) => output.warn(format!(
                "line {line}: {address} is locked in the file, but exists and stays enabled: suspend it with \
                 `sterna account set --disable`"
            ))?,
            // Directories also list addresses at other providers.
            Event::LeftOut(address, reason) if reason.kind == "not_found" => {
                output.warn(format!("line {line}: the alias {address} is left out: {reason}"))?;
            }
            // The line counts as rejected, so that a script sees the loss in the exit status.
            Event::LeftOut(address, reason) => {
                self.rejected.add(output, line, &format!("the alias {address} is left out: {reason}"))?;
            }
            Event::OtherTargets(address) => {
                output.warn(format!("Warning: {address} exists with other targets, and stays as it is."))?;
            }
            Event::Alias { alias, is_new: true } => self.new_targets.extend(alias.targets.iter().cloned()),
            Event::Alias { .. } => {}
        }
        Ok(())
    }
}
