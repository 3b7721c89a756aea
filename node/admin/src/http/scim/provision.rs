//! Plans a change, checks it against the caller's rights as the admin API would, and makes it.

use std::sync::Arc;

use sterna_node_api::TypedAddress;
use sterna_node_operations::audit_log::RecordedChange;
use sterna_node_provision::plan::{Action, Kind, Step};
use sterna_node_provision::{
    AuditLog, Plan, Problem, ProblemKind, Provisioner, SOURCE_DETAILS, SyncSource, Wanted,
};
use sterna_node_scim::error::ScimError;
use sterna_storage_directory::{Holder, Occupant};
use sterna_storage_types::{Address, DomainName, boxed};

use super::endpoint::Endpoint;
use super::failure::{Failure, Outcome};
use crate::http::author::Author;
use crate::http::provisioning::recorded;
use crate::http::state::ApiState;

/// A plan that the caller may carry out.
pub(super) struct CheckedPlan {
    source: SyncSource,
    plan: Plan,
    uses_mail_access: bool,
}

impl CheckedPlan {
    pub(super) fn has(&self, action: Action) -> bool {
        self.plan.steps().iter().any(|step| step.action == action)
    }
}

impl Endpoint {
    /// Plans the change of one user or group. `holder` is its present account or mail group.
    pub(super) async fn plan(&self, wanted: Wanted, holder: Option<&Holder>) -> Outcome<CheckedPlan> {
        let mut source = self.source.clone();
        for domain in domains_of(&wanted, holder) {
            if !source.domains.contains(&domain) {
                self.author.caller.check_domain(&self.state, &domain).await?;
                source.domains.push(domain);
            }
        }
        Box::pin(self.check_former_addresses(&wanted)).await?;
        let plan = Box::pin(self.state.provisioner().plan(&source, wanted)).await?;
        if let Some(problem) = plan.problems.iter().find(|problem| problem.kind == ProblemKind::Reserved) {
            self.check_mail_access(&format!("ask for the address {}", problem.value))?;
        }
        check(&plan.problems)?;
        let steps = plan.steps();
        self.check_accounts(&plan, &steps).await?;
        let has = |action| steps.iter().any(|step| step.action == action);
        if has(Action::Adopt) && has(Action::Suspend) && !self.source.revokes {
            self.check_mail_access("give an existing account to an inactive user")?;
        }
        // With the right, a suspension deletes credentials. Without it, it does what the admin API allows.
        let mut uses_mail_access =
            self.author.caller.has_mail_access() && self.source.revokes && has(Action::Suspend);
        for step in &steps {
            if self.needs_mail_access(step).await? {
                let to = if step.action == Action::Rename { " to" } else { "" };
                let what = format!("{} the {}{to} {}", step.action.as_str(), step.kind.as_str(), step.name);
                self.check_mail_access(&what)?;
                uses_mail_access = true;
            }
        }
        Ok(CheckedPlan { source, plan, uses_mail_access })
    }

    /// Fails if an entry wants an address that another user had before a rename, unless that user is deleted.
    async fn check_former_addresses(&self, wanted: &Wanted) -> Outcome<()> {
        let directory = &self.state.directory;
        for entry in wanted.users.iter().chain(&wanted.groups) {
            let addresses: Vec<Address> = entry.address.iter().chain(&entry.aliases).cloned().collect();
            for (address, occupant) in addresses.iter().zip(directory.occupants(&addresses).await?) {
                if let Occupant::Alias { owner: Some(owner), is_former: true } = occupant
                    && let Some(link) = directory.link_of(owner).await?
                    && link.source == self.source.name
                    && link.id != entry.id
                    && !link.is_gone
                {
                    let text = format!(
                        "{address} is the former address of another user, and still gets its mail: delete that alias in Sterna"
                    );
                    return Err(ScimError::in_use(text).into());
                }
            }
        }
        Ok(())
    }

    /// Fails unless the caller may change the existing accounts of a plan in this way.
    async fn check_accounts(&self, plan: &Plan, steps: &[Step]) -> Outcome<()> {
        let administration = &self.state.administration;
        let actor = self.author.caller.actor();
        let has = |action| steps.iter().any(|step| step.kind == Kind::Account && step.action == action);
        for id in plan.accounts() {
            let Some(account) = self.state.directory.account(id).await? else { continue };
            let address = &account.address;
            if !administration.covers_account(actor, id).await? {
                return Err(Failure::new(403, format!("{address} has more rights than this token")));
            }
            if has(Action::Rename) {
                administration.check_login_change(actor, &account).await?;
            }
            if has(Action::Suspend) && actor.is_account(&account) {
                let text = format!(
                    "the token belongs to {address}: give the provider a token of another account first"
                );
                return Err(Failure::new(403, text));
            }
        }
        Ok(())
    }

    async fn needs_mail_access(&self, step: &Step) -> Outcome<bool> {
        Ok(match (step.kind, step.action) {
            (Kind::Account, Action::Create) => match step.name.parse::<TypedAddress>() {
                // An assigned address is the former address of another account.
                Ok(address) if !self.state.directory.is_assigned(&address).await? => {
                    self.state.administration.is_in_use(self.author.caller.actor(), &address).await?
                }
                _ => true,
            },
            (Kind::Account, Action::Adopt | Action::Suspend | Action::Resume) => false,
            (Kind::Account | Kind::Group, Action::Change) => step
                .fields
                .iter()
                .any(|field| field.name != "name" && !SOURCE_DETAILS.contains(&field.name.as_str())),
            _ => true,
        })
    }

    /// Fails unless the caller has the right that it needs to do `what`.
    pub(super) fn check_mail_access(&self, what: &str) -> Outcome<()> {
        match self.author.caller.has_mail_access() {
            true => Ok(()),
            false => Err(Failure::new(403, format!("the token needs mail_access to {what}"))),
        }
    }

    /// Carries out a plan. Returns the number of its steps.
    pub(super) async fn execute(&self, checked: CheckedPlan) -> Outcome<usize> {
        let CheckedPlan { source, plan, uses_mail_access } = checked;
        if plan.is_empty() {
            return Ok(0);
        }
        let directory = &self.state.directory;
        for name in &source.domains[self.source.domains.len()..] {
            if let Some(domain) = directory.domain(name).await? {
                self.store.add_domain(domain.id).await?;
            }
        }
        let audit: Arc<dyn AuditLog> = Arc::new(self.audit(uses_mail_access));
        let provisioner = Provisioner::new(self.state.administration.clone(), Some(audit));
        let outcome = provisioner.execute(self.author.caller.actor(), &source, plan).await?;
        check(&outcome.failed)?;
        Ok(outcome.done.len())
    }

    /// Returns the audit log for the changes of this request.
    pub(super) fn audit(&self, uses_mail_access: bool) -> Audit {
        Audit { state: self.state.clone(), author: self.author.clone(), uses_mail_access }
    }
}

fn domains_of(wanted: &Wanted, holder: Option<&Holder>) -> Vec<DomainName> {
    let entries = wanted.users.iter().chain(&wanted.groups);
    let addresses = entries.flat_map(|entry| entry.address.iter().chain(&entry.aliases));
    addresses.chain(holder.map(|holder| &holder.address)).map(|address| address.domain().clone()).collect()
}

fn check(problems: &[Problem]) -> Outcome<()> {
    let Some(problem) = problems.first() else { return Ok(()) };
    Err(match problem.kind {
        ProblemKind::Invalid => ScimError::invalid_value(&problem.text).into(),
        ProblemKind::Taken | ProblemKind::Reserved => ScimError::in_use(&problem.text).into(),
        ProblemKind::Changed => Failure::Conflict,
    })
}

/// Records changes in the name of the token's account.
pub(super) struct Audit {
    state: Arc<ApiState>,
    author: Author,
    uses_mail_access: bool,
}

#[boxed]
impl AuditLog for Audit {
    async fn record(&self, source: &str, steps: &[Step]) {
        for step in steps {
            let change = recorded(source, step);
            let action = format!("SCIM {}", change.action);
            let change = RecordedChange { action, mail_access: self.uses_mail_access, ..change };
            self.author.record(&self.state, change).await;
        }
    }
}
