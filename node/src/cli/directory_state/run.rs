//! Prints the steps, and applies them with requests to the API.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Context as _;
use futures::{StreamExt, stream};
use serde::Deserialize as _;
use serde_json::{Map, Value, json};
use sterna_node_api::PropagationView;
use sterna_node_api::byte_size::FileQuota;
use sterna_node_api::client::{Refusal, Request, requests};
use sterna_node_api::routes::{self, RouteId};
use sterna_node_import::directory_files::quota::SMALLEST_QUOTA_OCTETS;
use sterna_node_provision::applied::{ConfigRun, Decision, Fingerprints, Run, exported_accounts, origin_of};
use sterna_node_provision::model::DirectoryState;
use sterna_node_provision::plan::{Action, Difference, Kind, Removal, Step, domains, plan};
use sterna_storage_directory::{GROUP_MEMBERS_BATCH, RELAY_RECIPIENTS_BATCH};
use sterna_storage_types::{Address, DomainName};

use super::arguments::ApplyArgs;
use super::config::AppliedConfig;
use super::current::{current, deleted_accounts};
use super::{file, record};
use crate::cli::api_commands::ApiCommands;
use crate::cli::commands::config::change_in_words;
use crate::cli::old_server::RelayDomains;

/// Number of changes that `sterna apply` requests at the same time.
const APPLY_REQUESTS: usize = 8;

/// A request for the object of a step: route and JSON body (null for no body). The fields that differ
/// determine the body, so it has no fixed type.
type StepRequest = (RouteId, Value);

/// Results of all steps.
pub(in crate::cli) struct Applied {
    /// Each step as JSON, with its error if it has failed.
    pub(in crate::cli) shown: Vec<Value>,
    pub(in crate::cli) failed: usize,
    /// How many of the failed steps would fail again.
    refused: usize,
    /// Which nodes have applied the last change.
    in_force: Option<Value>,
}

impl ApiCommands {
    /// Prints the directory of domains and accounts in the format that `sterna apply` reads.
    pub(in crate::cli) async fn export_directory(&self) -> anyhow::Result<()> {
        let mut state: DirectoryState = current(&self.client, None).await?;
        let origin = origin_of(&state, &self.client.list(&requests::domains()).await?);
        state.exported_from.push(origin);
        // These settings have no meaning without an old server.
        for (address, account) in &mut state.accounts {
            if state.domains.get(address.domain()).is_none_or(|domain| domain.relay_to.is_none()) {
                account.on_old_server = None;
            }
            if let Some(is_there) = account.on_old_server {
                state.exported_on_old_server.insert(address.clone(), is_there);
            }
        }
        for (address, account) in &mut state.accounts {
            // An absent quota would be the default.
            let default = state.domains.get(address.domain()).and_then(|domain| domain.default_quota_octets);
            account.quota_octets = account.quota_octets.or(default.map(|_| FileQuota(0)));
        }
        state.alias_senders.retain(|_, senders| !senders.is_empty());
        for domain in state.domains.values_mut() {
            domain.new_accounts_on_old_server = domain.new_accounts_on_old_server.filter(|is_set| *is_set);
            domain.new_accounts_here = domain.new_accounts_here.filter(|is_set| *is_set);
        }
        for domain in state.domains.keys() {
            for script in self.client.send(&requests::domain_scripts(domain)).await? {
                let name = script.name;
                self.output
                    .warn(format!("not exported: the script {name} of {domain}; use `sterna sieve get`"))?;
            }
            if self.client.send(&requests::logo(domain)).await?.logo.is_some() {
                self.output
                    .warn(format!("not exported: the logo of {domain}; use `sterna domain set-logo`"))?;
            }
        }
        match self.output.json {
            true => Ok(self.output.value(&serde_json::to_value(&state)?)?),
            false => Ok(self.output.file(&format!("{}\n", file::write(&state)?.trim_end()))?),
        }
    }

    /// Makes the changes that the files have had since they were last applied.
    pub(in crate::cli) async fn apply(&self, arguments: ApplyArgs) -> anyhow::Result<()> {
        let ApplyArgs { dry_run, force, .. } = arguments;
        let (mut files, statements, table) = file::read(&arguments.files)?;
        // The record is read first. Otherwise an object that another run creates meanwhile would seem deleted.
        let last = record::read(&self.client, &files).await?;
        let found = current(&self.client, Some(&domains(&files))).await?;
        let deleted = deleted_accounts(&self.client, &files, &found).await?;
        let exported = exported_accounts(&files, &self.client.list(&requests::domains()).await?);
        for address in keep_switches(&found, &mut files) {
            self.output.warn(format!(
                "{address} was switched after the export, and stays where it is: see exported_on_old_server in \
                 docs/admin/directories.md#directory-files"
            ))?;
        }
        let removal = Removal { addresses: arguments.prune, accounts: arguments.prune_accounts };
        let run = Run {
            files: &files,
            statements: &statements,
            found: &found,
            deleted: &deleted,
            exported: &exported,
            last: &last,
            force,
            removal,
        };
        let Decision { mut target, mut drift, before, after } = run.decide()?;
        place_new_accounts(&found, &mut target);
        let (steps, kept) = plan(&found, &target, removal)?;
        steps.iter().try_for_each(check_quota)?;
        self.check_deleted_domains(&steps).await?;
        if !dry_run {
            record::write(&self.client, &last, &before).await.context("nothing is changed")?;
        }
        let config = self.take_config(table, &last, &arguments).await?;
        drift.extend(config.drift);
        let mut applied = self.take_all(&steps, dry_run).await?;
        applied.shown.splice(..0, config.step.iter().map(to_json));
        let Applied { failed, refused, .. } = applied;
        let recorded = match failed {
            _ if dry_run => Ok(()),
            0 => record::write(&self.client, &before, &after).await,
            _ => self.record_partial_run(Run { last: &before, ..run }).await,
        };
        self.print_result(applied, &drift, dry_run)?;
        match dry_run {
            true => self.warn_of_own_lockout(&steps).await?,
            false => self.warn_of_missing_in(&steps, &target).await?,
        }
        if kept > 0 {
            self.output.warn(format!(
                "{kept} accounts are not in the files, and are kept: --prune-accounts deletes them with their mail"
            ))?;
        }
        match failed {
            0 => recorded.context("the changes are applied, but run the same command again"),
            _ if refused == failed => {
                anyhow::bail!("{failed} changes failed: the server refuses them, for the reasons above")
            }
            _ => anyhow::bail!("{failed} changes failed: run the same command again to retry them"),
        }
    }

    /// Prints the change of the stored settings and, unless it is a dry run, applies it.
    async fn take_config(
        &self,
        table: Option<file::ConfigTable>,
        last: &Fingerprints,
        arguments: &ApplyArgs,
    ) -> anyhow::Result<AppliedConfig> {
        // A file without the table may be an export that has got the name of the applied one.
        let mut names = arguments.files.iter().map(|path| file::name_of(path));
        let emptied = names.find(|name| arguments.prune && ConfigRun::has_values_of(last, name));
        let table =
            table.or(emptied.map(|file_name| file::ConfigTable { file_name, values: Default::default() }));
        let config = match &table {
            Some(table) => self.apply_config(table, last, arguments).await.context("[config]")?,
            None => AppliedConfig::default(),
        };
        if let Some(step) = &config.step {
            describe(step).lines().try_for_each(|line| self.output.say(line))?;
        }
        config.reply.iter().try_for_each(|reply| self.warn_of_config(reply))?;
        Ok(config)
    }

    /// Fails if a step creates a deleted domain or something in it. Such an entry would be recorded as new, and replace
    /// the values of the object that an undelete returns.
    async fn check_deleted_domains(&self, steps: &[Step]) -> anyhow::Result<()> {
        let created = steps.iter().filter(|step| step.action == Action::Create);
        let names: BTreeSet<DomainName> =
            created.filter_map(|step| step.name.rsplit('@').next()?.parse().ok()).collect();
        if names.is_empty() {
            return Ok(());
        }
        for domain in self.client.list(&requests::deleted_domains()).await? {
            anyhow::ensure!(
                !names.contains(&domain.name),
                "nothing is changed: {} is deleted: undelete or purge it, or remove its entries",
                domain.name
            );
        }
        Ok(())
    }

    /// Records those changes of a run that the server has. A step that has failed can have made some of its changes.
    async fn record_partial_run(&self, run: Run<'_>) -> anyhow::Result<()> {
        let found = current(&self.client, Some(&domains(run.files))).await?;
        record::write(&self.client, run.last, &Run { found: &found, ..run }.decide()?.before).await
    }

    fn print_result(&self, applied: Applied, drift: &[Step], dry_run: bool) -> anyhow::Result<()> {
        let Applied { shown, failed, in_force, .. } = applied;
        let (accounts, others): (Vec<&Step>, Vec<&Step>) =
            drift.iter().partition(|step| (step.action, step.kind) == (Action::Create, Kind::Account));
        if self.output.json {
            let drift: Vec<Value> = drift.iter().map(to_json).collect();
            self.output
                .value(&json!({ "changes": shown, "drift": drift, "failed": failed, "dry_run": dry_run }))?;
        } else {
            self.output.say(match (dry_run, shown.len()) {
                (_, 0) if !drift.is_empty() => {
                    format!("Nothing to change, but {} entries have drift.", drift.len())
                }
                (_, 0) => "Nothing to change.".to_owned(),
                (true, count) => format!("{count} changes, none applied."),
                (false, count) => format!("{} of {count} changes are applied.", count - failed),
            })?;
            if let Some(in_force) = in_force {
                self.output.say(PropagationView::deserialize(&in_force)?.sentence())?;
            }
            if !others.is_empty() {
                self.output
                    .say("Drift: these differences stay. Edit the files, or apply them with --force.")?;
            }
            for step in others {
                describe(step).lines().try_for_each(|line| self.output.say(format!("  {line}")))?;
            }
        }
        for Step { name, .. } in accounts {
            self.output.warn(format!(
                "{name} was deleted or renamed, and is not created again: remove or rename its entry, or use \
                 `sterna account undelete` or `sterna account add`"
            ))?;
        }
        Ok(())
    }

    /// Prints the steps and, unless `dry_run` is set, applies them. A step that fails does not stop the
    /// others.
    pub(super) async fn take_all(&self, steps: &[Step], dry_run: bool) -> anyhow::Result<Applied> {
        let mut shown = Vec::new();
        let mut failed = 0;
        let mut refused = 0;
        let mut in_force = None;
        let mut relay_domains = RelayDomains::default();
        // Steps of one kind do not depend on each other.
        for steps in steps.chunk_by(|one, next| (one.kind, one.action) == (next.kind, next.action)) {
            for step in steps {
                if !dry_run
                    && step.action == Action::Create
                    && let Ok(address) = step.name.parse::<Address>()
                {
                    relay_domains.note(self, address.domain()).await;
                }
            }
            let apply = async |step: &Step| match dry_run {
                true => Ok(Value::Null),
                false => self.take(step).await,
            };
            let mut results = stream::iter(steps).map(apply).buffered(APPLY_REQUESTS);
            for step in steps {
                let result = results.next().await.unwrap_or(Ok(Value::Null));
                describe(step).lines().try_for_each(|line| self.output.say(line))?;
                let mut json = to_json(step);
                match result {
                    Ok(reply) => in_force = reply.get("in_force").cloned().or(in_force),
                    Err(error) => {
                        failed += 1;
                        refused +=
                            usize::from(Refusal::is(&error, "invalid") || Refusal::is(&error, "forbidden"));
                        json["error"] = format!("{error:#}").into();
                        self.output.warn(format!("{} {}: {error:#}", step.kind.as_str(), step.name))?;
                    }
                }
                shown.push(json);
            }
        }
        relay_domains.report(self).await?;
        Ok(Applied { shown, failed, refused, in_force })
    }

    /// Applies one step. Returns the last response.
    async fn take(&self, step: &Step) -> anyhow::Result<Value> {
        let mut reply = Value::Null;
        for (route, body) in step_requests(step) {
            let request = Request::<Value>::new(&route, &[&step.name]);
            let request = if body.is_null() { request } else { request.with_body(&body) };
            reply = self.client.send(&request).await?;
        }
        Ok(reply)
    }
}

/// Drops each `on_old_server` that is as it was exported, if the account has been switched since. Returns the addresses.
fn keep_switches(found: &DirectoryState, wanted: &mut DirectoryState) -> Vec<String> {
    let mut kept = Vec::new();
    for (address, exported) in std::mem::take(&mut wanted.exported_on_old_server) {
        if let Some(account) = wanted.accounts.get_mut(&address)
            && account.on_old_server == Some(exported)
            && found.accounts.get(&address).is_some_and(|now| now.on_old_server.unwrap_or(false) != exported)
        {
            account.on_old_server = None;
            kept.push(address.to_string());
        }
    }
    kept
}

/// States `on_old_server` for the new accounts of a domain that is yet to get `new_accounts_on_old_server`. If the
/// domain's step failed, they would otherwise be created here, and stay here when the command is repeated.
fn place_new_accounts(found: &DirectoryState, wanted: &mut DirectoryState) {
    for (address, account) in &mut wanted.accounts {
        let [now, later] = [&found.domains, &wanted.domains].map(|domains| {
            domains
                .get(address.domain())
                .is_some_and(|domain| domain.new_accounts_on_old_server == Some(true))
        });
        if later && !now && !found.accounts.contains_key(address) {
            account.on_old_server.get_or_insert(true);
        }
    }
}

/// Fails if the step sets a quota that is too small to be meant. Such a quota that is set already may stay.
fn check_quota(step: &Step) -> anyhow::Result<()> {
    let quotas = step.fields.iter().filter(|field| field.name.ends_with("quota_octets"));
    match quotas
        .filter_map(|field| field.new.as_u64())
        .find(|octets| (1..SMALLEST_QUOTA_OCTETS).contains(octets))
    {
        Some(octets) => anyhow::bail!(
            "nothing is changed: {}: a quota of {octets} octets is less than 1 MB: write its unit, as in \"500MB\"",
            step.name
        ),
        None => Ok(()),
    }
}

/// Returns the requests of a step, in their order.
fn step_requests(step: &Step) -> Vec<StepRequest> {
    let new = |name: &str| step.fields.iter().find(|field| field.name == name).map(|field| &field.new);
    if step.action == Action::Delete {
        return Vec::from_iter(deletion(step.kind));
    }
    let is_new = step.action == Action::Create;
    let with_address = |names: &[&str]| {
        let mut object = picked(step, names);
        object.insert("address".into(), step.name.as_str().into());
        Value::from(object)
    };
    // `create` is the first request for a new object, and `sent` names the fields that it already contains.
    let (create, sent, update): (Option<StepRequest>, &[&str], RouteId) = match step.kind {
        Kind::Config => return Vec::new(),
        Kind::Settings => (None, &[], routes::change_settings()),
        Kind::Alias if !is_new => return vec![(routes::set_alias(), json!(new("targets")))],
        Kind::Alias => {
            let alias = json!({ "address": step.name, "targets": new("targets") });
            return vec![(routes::create_alias(), alias)];
        }
        Kind::AliasSenders => {
            let senders = new("targets").cloned().unwrap_or_else(|| json!([]));
            return vec![(routes::set_alias_senders(), senders)];
        }
        Kind::DomainAlias => {
            let alias = json!({ "name": step.name, "target": new("targets") });
            let delete = deletion(step.kind).filter(|_| !is_new);
            return delete.into_iter().chain([(routes::create_domain_alias(), alias)]).collect();
        }
        Kind::Domain => {
            let domain = json!({ "name": step.name });
            (Some((routes::create_domain(), domain)), &[], routes::change_domain())
        }
        Kind::Account => {
            let sent: &[&str] = &["shared", "password_hash", "on_old_server"];
            (Some((routes::create_account(), with_address(sent))), sent, routes::change_account())
        }
        Kind::Group => {
            let sent: &[&str] = &["list", "owners"];
            (Some((routes::create_group(), with_address(sent))), sent, routes::change_group())
        }
    };
    let mut requests = Vec::from_iter(create.filter(|_| is_new));
    let mut change = Map::new();
    let mut after = Vec::new();
    for field in step.fields.iter().filter(|field| !(is_new && sent.contains(&field.name.as_str()))) {
        match field.name.as_str() {
            "role" => after.push((routes::set_role(), field.new.clone())),
            "members" => after.extend(list_changes(&routes::change_members(), field, GROUP_MEMBERS_BATCH)),
            "recipients" => {
                after.extend(list_changes(&routes::change_recipients(), field, RELAY_RECIPIENTS_BATCH))
            }
            name => drop(change.insert(name.into(), field.new.clone())),
        }
    }
    if !change.is_empty() {
        requests.push((update, change.into()));
    }
    requests.extend(after);
    requests
}

/// Returns the request that deletes an object. The settings cannot be deleted.
fn deletion(kind: Kind) -> Option<StepRequest> {
    let route = match kind {
        Kind::Config | Kind::Settings | Kind::AliasSenders => return None,
        Kind::Domain => routes::delete_domain(),
        Kind::DomainAlias => routes::delete_domain_alias(),
        Kind::Account => routes::delete_account(),
        Kind::Alias => routes::delete_alias(),
        Kind::Group => routes::delete_group(),
    };
    Some((route, Value::Null))
}

/// Returns the new values of these fields.
fn picked(step: &Step, names: &[&str]) -> Map<String, Value> {
    let meant = step.fields.iter().filter(|field| names.contains(&field.name.as_str()));
    meant.map(|field| (field.name.clone(), field.new.clone())).collect()
}

/// Returns the requests that change a list of members or recipients, in batches.
fn list_changes(route: &RouteId, field: &Difference, batch: usize) -> Vec<StepRequest> {
    let (added, removed) = list_difference(&field.old, &field.new);
    let request = |part: &[&str], verb: &str| (route.clone(), json!({ verb: part }));
    let removals = removed.chunks(batch).map(|part| request(part, "remove"));
    removals.chain(added.chunks(batch).map(|part| request(part, "add"))).collect()
}

/// Returns the items that are only in the new list, and the items that are only in the old list.
fn list_difference<'v>(old: &'v Value, new: &'v Value) -> (Vec<&'v str>, Vec<&'v str>) {
    let texts = |list: &'v Value| -> BTreeMap<String, &'v str> {
        let texts = list.as_array().into_iter().flatten().filter_map(Value::as_str);
        texts.map(|text| (text.to_lowercase(), text)).collect()
    };
    let only = |one: &BTreeMap<String, &'v str>, other: &BTreeMap<String, &'v str>| {
        one.iter().filter(|(key, _)| !other.contains_key(*key)).map(|(_, text)| *text).collect()
    };
    let old = texts(old);
    let new = texts(new);
    (only(&new, &old), only(&old, &new))
}

/// Returns the lines that show a step.
fn describe(step: &Step) -> String {
    let sign = match step.action {
        Action::Create => '+',
        Action::Delete => '-',
        _ => '~',
    };
    let mut text = format!("{sign} {} {}", step.kind.as_str(), step.name).trim_end().to_owned();
    for field in &step.fields {
        text.push_str(&format!("\n    {}: ", field.name));
        let show = |value: &Value| if value.is_null() { "none".to_owned() } else { value.to_string() };
        match (&field.new, step.action) {
            (new, _) if step.kind == Kind::Config => text.push_str(&change_in_words(&field.old, new)),
            _ if field.name == "password_hash" => text.push_str("set"),
            (Value::Array(_), _) => {
                let (added, removed) = list_difference(&field.old, &field.new);
                let signed = |sign: char| move |item: &&str| format!("{sign}{item}");
                let all = added.iter().map(signed('+')).chain(removed.iter().map(signed('-')));
                text.push_str(&all.collect::<Vec<_>>().join(" "));
            }
            (new, Action::Create) => text.push_str(&show(new)),
            (new, _) => text.push_str(&format!("{} -> {}", show(&field.old), show(new))),
        }
    }
    text
}

fn to_json(step: &Step) -> Value {
    let field = |field: &Difference| {
        let value = match field.name.as_str() {
            "password_hash" => json!({}),
            _ => json!({ "old": field.old, "new": field.new }),
        };
        (field.name.clone(), value)
    };
    let fields: Map<String, Value> = step.fields.iter().map(field).collect();
    json!({ "action": step.action.as_str(), "kind": step.kind.as_str(), "name": step.name, "fields": fields })
}
