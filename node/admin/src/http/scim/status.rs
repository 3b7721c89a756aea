//! What the page Directory shows about a provider: its last change, its problems, and the suspensions that wait
//! for approval.

use sterna_node_provision::plan::{Action, Kind, Step};
use sterna_node_provision::{Guard, Problem, ProblemKind, finished_run, waiting_plan};
use sterna_storage_auxiliary::sync_status::StoredProblem;
use sterna_storage_directory::{Departure, LinkKind, Linked, Suspension};
use sterna_storage_types::{AccountId, DomainName, Result};

use super::endpoint::{Endpoint, source_name};
use super::failure::{Failure, Outcome};
use crate::http::state::ApiState;

/// Number of users and groups whose last problem is kept.
const KEPT_PROBLEMS: usize = 50;
/// Number of waiting suspensions that are named.
const NAMED_SUSPENSIONS: usize = 100;

/// Releases the accounts that the provider of a deleted domain has in other domains, and deletes its status.
pub(in crate::http) async fn forget_domain(state: &ApiState, name: &DomainName) {
    let source = source_name(name);
    let forget = async || -> Result<()> {
        state.directory.delete_source(&source).await?;
        state.sync.store().forget(&source).await
    };
    if let Err(error) = Box::pin(forget()).await {
        // Meaning: an unused record stays.
        // Remedy: nothing.
        tracing::warn!(domain = %name, %error, "cannot delete the SCIM status of a deleted domain");
    }
}

impl Endpoint {
    /// Notes the result of a request for the user or group `label`. It replaces that one's earlier problem.
    pub(super) async fn note(&self, label: &str, changes: usize, problem: Option<&str>) {
        let problem = problem.map(|text| Problem {
            entry: label.to_owned(),
            kind: ProblemKind::Invalid,
            reason: "refused",
            value: text.to_owned(),
            text: text.to_owned(),
        });
        let run = finished_run(changes, problem.as_slice(), None);
        let is_success = problem.is_none() || changes > 0;
        let update = self.state.sync.store().update(&self.source.name, |status, _| {
            let mut run = run.clone();
            let earlier = status.last_run.take().into_iter().flat_map(|run| run.problems);
            run.problems.extend(earlier.filter(|earlier| !is_about(earlier, label)).take(KEPT_PROBLEMS - 1));
            run.problem_count = run.problems.len() as u64;
            if is_success {
                status.last_success = Some(run.at);
            }
            status.last_run = Some(run);
        });
        if let Err(error) = update.await {
            tracing::debug!(%error, "cannot store the status of a SCIM provider");
        }
    }

    /// Fails if the account must not be suspended until an administrator approves that.
    pub(super) async fn admit_suspension(&self, account: AccountId, departure: Departure) -> Outcome<()> {
        if self.is_approved {
            return Ok(());
        }
        let guard = Guard { percent: self.state.config.current().scim.max_suspensions_percent };
        let name = &self.source.name;
        let approved = self.serial_of(self.state.sync.store().get(name).await?.approved.as_deref());
        let managed = self.state.directory.count_links(name, LinkKind::Account).await?;
        let suspension = Suspension { account, departure, is_limited: !self.source.revokes };
        if self
            .store
            .admit_suspension(suspension, approved, move |count| guard.allows(count, managed))
            .await?
        {
            return Ok(());
        }
        let waiting = self.show_waiting(None).await?;
        // Meaning: a provider has [suspended too many users](docs/admin/directories.md#too-many-suspensions).
        // Remedy: check them on the page Directory.
        tracing::warn!(source = name, waiting, "SCIM suspensions wait for approval");
        let text = "too many users were suspended within an hour, so this one stays active until an administrator of \
                    the server approves the suspensions on the console's page Directory";
        Err(Failure::new(429, text))
    }

    /// Drops the waiting suspension of an account whose user the provider has made active again.
    pub(super) async fn withdraw_suspension(&self, account: AccountId) -> Outcome<()> {
        if self.store.withdraw_suspension(account, !self.source.revokes).await? {
            self.show_waiting(None).await?;
        }
        Ok(())
    }

    /// Returns the serial number in the id of a plan, or 0. The id begins with that of the domain, so that an
    /// approval does not apply to a later domain with the same name.
    pub(super) fn serial_of(&self, plan: Option<&str>) -> u64 {
        let prefix = format!("{}-", self.home.id.0);
        plan.and_then(|id| id.strip_prefix(&prefix)?.parse().ok()).unwrap_or(0)
    }

    /// Stores the suspensions that wait in the status, with the plan that has just been `approved`. Returns their
    /// number.
    pub(super) async fn show_waiting(&self, approved: Option<&str>) -> Outcome<u64> {
        let name = &self.source.name;
        let managed = self.state.directory.count_links(name, LinkKind::Account).await?;
        let held = self.store.held_suspensions().await?;
        let accounts: Vec<Linked> =
            held.accounts.iter().take(NAMED_SUSPENSIONS).copied().map(Linked::Account).collect();
        let holders = self.state.directory.holders(&accounts).await?;
        let steps: Vec<Step> =
            holders.iter().map(|one| Step::plain(Action::Suspend, Kind::Account, &one.address)).collect();
        let count = held.count;
        let serial = held.serial;
        let mut waiting = waiting_plan(format!("{}-{serial}", self.home.id.0), count, managed, &steps);
        waiting.totals.iter_mut().for_each(|(_, _, total)| *total = count);
        let update = self.state.sync.store().update(name, |status, _| {
            if let Some(plan) = approved {
                status.approved = Some(plan.to_owned());
            }
            // Another request may have stored a later plan meanwhile.
            if self.serial_of(status.waiting.as_ref().map(|plan| plan.id.as_str())) <= serial {
                let waits = count > 0 && self.serial_of(status.approved.as_deref()) != serial;
                status.waiting = waits.then(|| waiting.clone());
            }
        });
        update.await?;
        Ok(count)
    }
}

fn is_about(problem: &StoredProblem, label: &str) -> bool {
    problem.entry == label || problem.entry.strip_suffix('…').is_some_and(|start| label.starts_with(start))
}
