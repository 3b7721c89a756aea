//! `sterna sync`

use std::time::Duration;

use anyhow::{Context as _, bail};
use clap::Subcommand;
use sterna_node_api::client::requests;
use sterna_node_api::{SyncApproval, SyncPlanView, SyncProblemView, SyncSourceView, SyncStepView};
use sterna_storage_types::Address;

use crate::cli::api_commands::ApiCommands;
use crate::cli::consent::Consent;
use crate::cli::output::{Column, columns, format_value};

/// `sterna sync`
#[derive(Debug, Subcommand)]
pub enum SyncCommand {
    /// Show the sources with their last runs, problems and waiting changes
    Status,
    /// Sync with an LDAP directory now, and wait for the result
    Run {
        /// Name of the source [default: the only LDAP source]
        source: Option<String>,
        /// Only show what would change
        #[arg(long)]
        dry_run: bool,
    },
    /// Apply changes that wait for approval
    Approve {
        /// Id of the plan, as `sterna sync status` shows it
        plan: String,
    },
    /// Drop the waiting suspensions of a SCIM provider. The accounts stay enabled
    Discard {
        /// Id of the plan, as `sterna sync status` shows it
        plan: String,
    },
    /// End the link between an account and its entry. The next entry with its address adopts it, with its mail
    Release {
        /// Address of the account
        address: Address,
    },
    /// End the links of all accounts and groups of an LDAP source, and delete its status
    Forget {
        /// Name of the source
        source: String,
        /// Confirmation.
        #[command(flatten)]
        consent: Consent,
    },
}

/// How often the command asks whether its run has ended.
const STATUS_INTERVAL: Duration = Duration::from_millis(200);

const SOURCE_COLUMNS: &[Column<SyncSourceView>] = columns![
    "SOURCE": name,
    "STATE" => |source| state(source).to_owned(),
    "ACCOUNTS": accounts,
    "GROUPS": groups,
    "LAST RUN" => |source| format_value("at", &source.last_run.as_ref().map(|run| run.at).into()),
    "CHANGES" => |source| source.last_run.as_ref().map_or(0, |run| run.changes).to_string(),
    "PROBLEMS" => |source| source.last_run.as_ref().map_or(0, |run| run.problem_count).to_string(),
];

const STEP_COLUMNS: &[Column<SyncStepView>] = columns![
    "ACTION" => |step| format!("{} {}", step.action, step.kind),
    "ADDRESS": name,
    "DETAIL" => |step| step.detail.clone(),
];

const PROBLEM_COLUMNS: &[Column<SyncProblemView>] = columns!["ENTRY": entry, "PROBLEM": text];
const LEFT_OUT_COLUMNS: &[Column<SyncProblemView>] = columns!["ENTRY": entry, "LEFT OUT": text];

fn state(source: &SyncSourceView) -> &'static str {
    match &source.last_run {
        Some(run) if run.failure.is_some() => "failed",
        _ if source.waiting.is_some() => "waiting",
        Some(_) => "ok",
        None => "new",
    }
}

impl ApiCommands {
    pub(in crate::cli) async fn sync(&self, command: SyncCommand) -> anyhow::Result<()> {
        match command {
            SyncCommand::Status => {
                let sources = self.sync_sources().await?;
                self.output.table(&sources, SOURCE_COLUMNS)?;
                sources.iter().try_for_each(|source| self.explain_source(source))
            }
            SyncCommand::Run { source, dry_run } => {
                let name = match source {
                    Some(name) => name,
                    None => self.only_ldap_source().await?,
                };
                if dry_run {
                    return self.preview_sync(&name).await;
                }
                self.await_sync(self.client.send(&requests::run_sync(&name)).await?).await
            }
            SyncCommand::Approve { plan } => self.decide_sync(SyncApproval { plan, discard: false }).await,
            SyncCommand::Discard { plan } => self.decide_sync(SyncApproval { plan, discard: true }).await,
            SyncCommand::Release { address } => {
                self.client.send(&requests::release_account(&address)).await?;
                Ok(self.output.say(format!("{address} no longer follows an entry."))?)
            }
            SyncCommand::Forget { source, consent } => {
                consent.require(&format!("the links of accounts and groups to {source}"))?;
                self.client.send(&requests::forget_sync_source(&source)).await?;
                Ok(self.output.say(format!("No account or group follows {source} any more."))?)
            }
        }
    }

    async fn decide_sync(&self, approval: SyncApproval) -> anyhow::Result<()> {
        let waits =
            |source: &SyncSourceView| source.waiting.as_ref().is_some_and(|one| one.id == approval.plan);
        let source = self.sync_sources().await?.into_iter().find(waits);
        let source = source.context("no plan with this id waits: see `sterna sync status`")?;
        let request = requests::approve_sync(&source.name, &approval);
        self.await_sync(self.client.send(&request).await?).await
    }

    async fn sync_sources(&self) -> anyhow::Result<Vec<SyncSourceView>> {
        Ok(self.client.send(&requests::sync_sources()).await?.items)
    }

    async fn only_ldap_source(&self) -> anyhow::Result<String> {
        let mut sources = self.sync_sources().await?;
        sources.retain(|source| source.interval_seconds.is_some());
        match &sources[..] {
            [source] => Ok(source.name.clone()),
            [] => bail!("no LDAP source is configured: see docs/admin/directories.md#directory-sync"),
            _ => bail!("there are several LDAP sources: name one"),
        }
    }

    /// Waits for the end of a run, and prints its result. Fails if the run has not applied its plan.
    async fn await_sync(&self, mut source: SyncSourceView) -> anyhow::Result<()> {
        while source.is_requested {
            tokio::time::sleep(STATUS_INTERVAL).await;
            source = self.client.send(&requests::sync_source(&source.name)).await?;
        }
        match self.output.json {
            true => self.output.value(&source)?,
            false => self.output.table(std::slice::from_ref(&source), SOURCE_COLUMNS)?,
        }
        self.explain_source(&source)?;
        match state(&source) {
            "failed" => bail!("the sync has failed"),
            "waiting" => bail!("the sync waits for approval"),
            _ => Ok(()),
        }
    }

    async fn preview_sync(&self, name: &str) -> anyhow::Result<()> {
        let preview = self.follow(&requests::preview_sync(name), "entries").await?;
        if self.output.json {
            return Ok(self.output.value(&preview)?);
        }
        self.print_sync_plan(&preview.plan)?;
        self.print_sync_problems(&preview.problems)?;
        Ok(self.output.say(match (preview.plan.totals.is_empty(), preview.needs_approval) {
            (true, _) => "Nothing to change.",
            (false, true) => "Nothing is changed. A run would wait for approval.",
            (false, false) => "Nothing is changed.",
        })?)
    }

    /// Prints the failure, the problems, the omissions and the waiting plan of a source.
    fn explain_source(&self, source: &SyncSourceView) -> anyhow::Result<()> {
        if self.output.json {
            return Ok(());
        }
        let name = &source.name;
        if let Some(run) = &source.last_run {
            if let Some(failure) = &run.failure {
                self.output.say(format!("The last run of {name} failed: {failure}"))?;
            }
            self.print_sync_problems(&run.problems)?;
        }
        if !source.left_out.is_empty() {
            self.output.table(&source.left_out, LEFT_OUT_COLUMNS)?;
        }
        let count = source.left_out_count;
        if count > source.left_out.len() as u64 {
            self.output
                .say(format!("Left out in all: {count}. To list them: sterna sync run {name} --dry-run"))?;
        }
        let Some(plan) = &source.waiting else { return Ok(()) };
        self.print_sync_plan(plan)?;
        let SyncPlanView { id, changed_accounts, managed_accounts, .. } = plan;
        Ok(self.output.say(format!(
            "{name} manages {managed_accounts} accounts and would change {changed_accounts}. To apply that: sterna \
             sync approve {id}"
        ))?)
    }

    fn print_sync_plan(&self, plan: &SyncPlanView) -> anyhow::Result<()> {
        if plan.totals.is_empty() {
            return Ok(());
        }
        self.output.table(&plan.steps, STEP_COLUMNS)?;
        let totals =
            plan.totals.iter().map(|total| format!("{} {}: {}", total.action, total.kind, total.count));
        Ok(self.output.say(format!("In all: {}.", totals.collect::<Vec<_>>().join(", ")))?)
    }

    fn print_sync_problems(&self, problems: &[SyncProblemView]) -> anyhow::Result<()> {
        if !problems.is_empty() {
            self.output.table(problems, PROBLEM_COLUMNS)?;
        }
        Ok(())
    }
}
