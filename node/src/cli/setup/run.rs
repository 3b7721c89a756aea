//! The order of the work of `sterna setup`: questions, checks, plan, consent, changes, summary.

use std::io::{self, IsTerminal as _};
use std::path::Path;

use anyhow::{Context as _, bail, ensure};
use rustix::fs::Mode;
use serde_json::json;
use sterna_node_config::Config;

use super::accounts::{Existing, has_server_admin};
use super::arguments::SetupArgs;
use super::installation::{self, Step};
use super::present::Present;
use super::protection::Protection;
use super::report::Report;
use super::service::Supervisor;
use super::wishes::Wishes;
use super::{checks, configuration, ports, summary};
use crate::cli::config_file::{DEFAULT_CONFIG, GlobalOptions};
use crate::cli::output::Output;
use crate::cli::password::confirm;

/// What the command is going to do. All checks have passed.
struct Plan {
    wishes: Wishes,
    config: Config,
    supervisor: Supervisor,
    /// Empty if the server runs. The last one is the configuration.
    steps: Vec<Step>,
    /// Empty unless the steps write a new configuration, so that an upgrade starts no filter.
    protection: Protection,
    /// `None` if a stopped server has data.
    existing: Option<Existing>,
    /// URL of the terms of service that the new configuration accepts.
    terms: Option<String>,
}

/// Runs `sterna setup`.
pub(in crate::cli) async fn run(options: &GlobalOptions, given: &SetupArgs) -> anyhow::Result<()> {
    ensure!(
        rustix::process::geteuid().is_root(),
        "setup needs root, because it installs a service: run it with sudo. Nothing was changed."
    );
    ensure!(options.server.is_none(), "setup works on this machine only: omit --server and STERNA_SERVER");
    let mut report = Report::new(Output { json: options.json });
    let present = Box::pin(Present::read(options)).await?;
    let plan = Box::pin(Plan::make(given, &present, &mut report)).await?;
    plan.announce(&present, &mut report)?;
    report.document["dry_run"] = json!(given.dry_run);
    match given.dry_run {
        true => report.output.say("\nThe checks have passed. Nothing was changed, because of --dry-run.")?,
        false => Box::pin(plan.carry_out(options, given, present, &mut report)).await?,
    }
    Ok(report.finish()?)
}

impl Plan {
    /// Asks for what is missing, and runs all checks. Changes nothing.
    async fn make(given: &SetupArgs, present: &Present, report: &mut Report) -> anyhow::Result<Self> {
        let may_have_admin = match &present.server {
            Some(server) => has_server_admin(server).await?,
            None => present.has_data,
        };
        let wishes = Wishes::complete(given, present.config.as_ref(), !may_have_admin)?;
        let is_written = present.config.is_none() && present.server.is_none();
        let protection = if is_written { Protection::choose(given)? } else { Protection::default() };
        let (config, settings) = match &present.config {
            Some(kept) => {
                configuration::compare(given, kept, &present.file, report)?;
                (kept.clone(), None)
            }
            None => {
                let settings = configuration::new_settings(given, &wishes, &protection);
                (Config::parse(&settings).context("the flags give an invalid configuration")?, Some(settings))
            }
        };
        let existing = match &present.server {
            Some(server) => Some(Existing::read(server, &wishes).await?),
            None => (!present.has_data).then(Existing::default),
        };
        if let Some(problem) = existing.as_ref().and_then(|existing| existing.problem(&wishes)) {
            report.problem(problem);
        }
        let is_new = settings.is_some();
        let supervisor = Supervisor::detect();
        let mut steps = Vec::new();
        if present.server.is_none() {
            check_start(&present.file, &config, report);
            steps = installation::plan(&config, supervisor, report)?;
            // The configuration comes last: a later run keeps it, and then copies no CA file.
            if let Some(file) = given.acme_authority.as_deref().filter(|_| is_new) {
                steps.push(installation::authority(file)?);
            }
            steps.push(installation::configuration(settings, report));
        }
        let mut terms = None;
        if checks::check_dns(&config, report).await? && is_new && config.acme.enabled {
            let mut acme = config.acme.clone();
            acme.authority.clone_from(&given.acme_authority);
            terms = checks::check_authority(&acme, report).await;
        }
        report.ensure_no_problem()?;
        Ok(Self { wishes, config, supervisor, steps, protection, existing, terms })
    }

    fn doubt(&self) -> Option<String> {
        self.existing.as_ref()?.doubt(&self.wishes)
    }

    fn announce(&self, present: &Present, report: &mut Report) -> io::Result<()> {
        report.document["host_name"] = json!(self.wishes.host_name);
        report.document["domain"] = json!(self.wishes.domain);
        report.document["admin"] = json!(self.wishes.admin);
        report.document["terms_of_service"] = json!(self.terms);
        report.output.say(format!("Steps for the server {}:", self.wishes.host_name))?;
        self.protection.announce(report)?;
        for step in &self.steps {
            step.announce(report)?;
        }
        match (&present.server, self.supervisor) {
            (Some(_), _) => report.step("server", "keep", "server, which runs, and its configuration")?,
            (None, Supervisor::Systemd) => report.step("server", "start", "server, now and at each boot")?,
            (None, Supervisor::Absent) => report.step("server", "start", "server, in the background")?,
        }
        Existing::announce(self.existing.as_ref(), &self.wishes, report)?;
        self.protection.warn(report)?;
        if let Some(doubt) = self.doubt() {
            report.warn(doubt)?;
        }
        match &self.terms {
            Some(terms) => {
                report.output.say(format!("\nThe certificate authority's terms of service: {terms}"))
            }
            None => Ok(()),
        }
    }

    async fn carry_out(
        mut self,
        options: &GlobalOptions,
        given: &SetupArgs,
        present: Present,
        report: &mut Report,
    ) -> anyhow::Result<()> {
        let mut steps = std::mem::take(&mut self.steps);
        let Self { wishes, config, supervisor, .. } = &self;
        if let Some(terms) = self.terms.as_deref().filter(|_| !given.accept_terms) {
            ask_for_consent(terms)?;
        }
        if self.doubt().is_some() {
            ask_for_grant(given).context("nothing was changed")?;
        }
        let mut password = None;
        if let Some(existing) = &self.existing {
            let obtained = existing.password(wishes, &given.password, config, &report.output);
            password = obtained.context("nothing was changed")?;
        }
        // The server's user must be able to read the new files, whatever the mask of root is.
        rustix::process::umask(Mode::WGRP | Mode::WOTH);
        if let Some(configuration) = steps.last_mut() {
            configuration.extend(&Box::pin(self.protection.install(config, report)).await?);
        }
        steps.iter().try_for_each(Step::apply)?;
        // Without systemd the server inherits the mask, which must be that of the unit.
        rustix::process::umask(Mode::RWXG | Mode::RWXO);
        let was_running = present.server.is_some();
        let (server, process) = match present.server {
            Some(server) => (server, None),
            None => Box::pin(supervisor.start(options, config)).await?,
        };
        let existing = Existing::read(&server, wishes).await?;
        if let Some(problem) = existing.problem(wishes) {
            bail!("the server runs, but {problem}");
        }
        // The plan could not read the directory of a stopped server.
        if let Some(doubt) = existing.doubt(wishes).filter(|_| self.doubt().is_none()) {
            report.warn(doubt)?;
            ask_for_grant(given).context("the server runs, but its accounts and roles are unchanged")?;
        }
        if password.is_none() {
            password = existing.password(wishes, &given.password, config, &report.output)?;
        }
        existing.create(&server, wishes, password.as_ref()).await?;
        let mut login = None;
        if let Some(admin) = wishes.admin.as_ref().filter(|_| !given.password.no_password) {
            login = Some(existing.login(&server, admin, password.as_ref(), report).await?);
        }
        if config.acme.enabled {
            summary::await_certificate(&server, config, *supervisor, was_running, report).await?;
        }
        summary::show_state(&server, config, &wishes.domain, report).await?;
        summary::show_next(&server, config, login.as_deref(), report)?;
        if !present.has_data {
            summary::show_recovery_code(config, report)?;
        }
        installation::advise_sendmail(report)?;
        if *supervisor == Supervisor::Absent {
            summary::show_restart(process, report)?;
        }
        Ok(())
    }
}

/// Reports what prevents the start of a server with the configuration in `file`.
fn check_start(file: &Path, config: &Config, report: &mut Report) {
    if file != Path::new(DEFAULT_CONFIG) {
        report.problem(format!(
            "the service reads {DEFAULT_CONFIG}: omit --config and STERNA_CONFIG, or start the server yourself first"
        ));
    }
    if !config.cluster.listen.is_empty() {
        report.problem("setup starts only a single server: start the nodes of the cluster first".into());
    }
    for problem in ports::problems(config) {
        report.problem(problem);
    }
}

/// Fails unless the user wants the administrator in spite of the warning.
fn ask_for_grant(given: &SetupArgs) -> anyhow::Result<()> {
    if given.grant_admin {
        return Ok(());
    }
    ensure!(
        io::stdin().is_terminal(),
        "no terminal to ask whether this account shall be an administrator: add --grant-admin, or omit --admin"
    );
    ensure!(
        confirm("Make this account an administrator all the same? [y/N] ")?,
        "the administrator is not confirmed: omit --admin, or name another"
    );
    Ok(())
}

fn ask_for_consent(terms: &str) -> anyhow::Result<()> {
    ensure!(
        io::stdin().is_terminal(),
        "no terminal to ask whether you accept the certificate authority's terms of service ({terms}): add \
         --accept-terms, or --no-acme. Nothing was changed."
    );
    ensure!(
        confirm(&format!("Do you accept {terms}? [y/N] "))?,
        "the terms are not accepted: --no-acme orders no certificate. Nothing was changed."
    );
    Ok(())
}
