//! Makes plans, and applies them to the stores in batches. A run may stop at any point: the next plan has what is
//! left. Accounts and groups are created, and members changed, by the functions that the admin API calls.

use std::collections::HashSet;
use std::sync::Arc;

use sterna_node_api::{MembersChange, NewGroupView, TypedAddress};
use sterna_storage_directory::{
    AccountCreation, AddressGroup, Directory, GROUP_MEMBERS_BATCH, LinkEdit, LinkKind, Linked, NewAccount,
    Precondition, interim_address,
};
use sterna_storage_types::{Error, Result, boxed};

use crate::account_mail;
use crate::administration::{Actor, AdminError, Administration, Cause};
use crate::changes::{Change, Fate, Member, Plan};
use crate::plan::Step;
use crate::present::Present;
use crate::problem::Problem;
use crate::senders::default_owner;
use crate::source::{SyncSource, Wanted};

/// Entries that one transaction changes.
const EDIT_BATCH: usize = 100;

/// Records what sources change.
#[boxed]
pub trait AuditLog: Send + Sync {
    /// Records steps that are done.
    async fn record(&self, actor: &str, steps: &[Step]);
}

/// The result of a plan.
#[derive(Debug, Default)]
pub struct Outcome {
    /// The steps that are done.
    pub done: Vec<Step>,
    /// The entries whose changes the directory has refused.
    pub failed: Vec<Problem>,
}

/// Makes accounts and groups follow sources. Cheap to clone.
#[derive(Clone)]
pub struct Provisioner {
    pub(crate) administration: Administration,
    audit: Option<Arc<dyn AuditLog>>,
}

#[boxed]
impl Provisioner {
    /// Creates a provisioner that follows these rules.
    pub fn new(administration: Administration, audit: Option<Arc<dyn AuditLog>>) -> Self {
        Self { administration, audit }
    }

    pub(crate) fn directory(&self) -> &Directory {
        &self.administration.directory
    }

    /// Returns the changes that give the source what it wants. Writes nothing.
    pub async fn plan(&self, source: &SyncSource, wanted: Wanted) -> Result<Plan> {
        let Administration { directory, mail, .. } = &self.administration;
        let present = Box::pin(Present::read(directory, mail, source, &wanted)).await?;
        let source = source.clone();
        let plan = tokio::task::spawn_blocking(move || Plan::new(&source, &wanted, &present)).await;
        plan.map_err(|_| Error::Closed)?.map_err(|error| Error::Invalid(error.to_string().into()))
    }

    /// Applies a plan. A change that the directory refuses does not stop the others. The caller must have checked
    /// that the actor may change the plan's accounts.
    pub async fn execute(&self, actor: Actor<'_>, source: &SyncSource, plan: Plan) -> Result<Outcome> {
        if plan.is_first && !plan.is_empty() {
            self.directory().guard_source(&source.name).await?;
        }
        let mut execution = Execution {
            provisioner: self,
            actor,
            source,
            outcome: Outcome::default(),
            failed_users: HashSet::new(),
        };
        Box::pin(execution.run(plan.changes)).await?;
        Ok(execution.outcome)
    }

    /// Writes steps of a source to the audit log.
    pub async fn audit(&self, source: &SyncSource, steps: &[Step]) {
        if let Some(audit) = &self.audit {
            audit.record(&format!("sync {}", source.name), steps).await;
        }
    }
}

struct Execution<'a> {
    provisioner: &'a Provisioner,
    actor: Actor<'a>,
    source: &'a SyncSource,
    outcome: Outcome,
    /// Ids of the users whose changes have failed. They may not have the addresses that the plan expects.
    failed_users: HashSet<String>,
}

impl<'a> Execution<'a> {
    fn administration(&self) -> &'a Administration {
        &self.provisioner.administration
    }

    fn directory(&self) -> &'a Directory {
        &self.administration().directory
    }

    async fn run(&mut self, changes: Vec<Change>) -> Result<()> {
        self.directory().finish_renames(&self.source.name).await?;
        let vacated = Box::pin(self.vacate(&changes)).await?;
        let (mut users, groups): (Vec<_>, Vec<_>) =
            changes.into_iter().partition(|change| change.edit.link.object.kind() == LinkKind::Account);
        // Accounts at an interim address come first, then suspensions.
        users.sort_by_key(|change| {
            (!vacated.contains(&change.edit.link.id), change.edit.enabled != Some(false))
        });
        for batch in users.chunks_mut(EDIT_BATCH) {
            Box::pin(self.create_accounts(batch)).await?;
            Box::pin(self.edit_accounts(batch, &vacated)).await?;
        }
        for mut change in groups {
            match Box::pin(self.change_group(&mut change)).await {
                Ok(()) => self.record(change.steps).await,
                Err(error) => self.fail(&change, error)?,
            }
        }
        Ok(())
    }

    /// Moves the accounts whose addresses other entries take to interim addresses. Returns their ids.
    async fn vacate(&self, changes: &[Change]) -> Result<HashSet<String>> {
        let mut taken = HashSet::new();
        for change in changes {
            taken.extend(change.edit.freed.iter().map(|(address, _)| address.lookup_key()));
        }
        let mut edits = Vec::new();
        for Change { edit, address, .. } in changes {
            if let (Linked::Account(id), Some(link)) = (edit.link.object, &edit.before)
                && edit.address.is_some()
                && taken.contains(&address.lookup_key())
            {
                let address = Some(interim_address(id, address));
                edits.push(LinkEdit { address, ..LinkEdit::new(Some(link.clone()), link.clone()) });
            }
        }
        let mut vacated = HashSet::new();
        for edits in edits.chunks(EDIT_BATCH) {
            let results = self.edit(edits).await?;
            let done = edits.iter().zip(results).filter(|(_, result)| result.is_ok());
            vacated.extend(done.map(|(edit, _)| edit.link.id.clone()));
        }
        Ok(vacated)
    }

    /// Creates the new accounts of a batch. Without its link, such an account is adopted by the next plan.
    async fn create_accounts(&mut self, batch: &mut [Change]) -> Result<()> {
        let mut new = Vec::new();
        let mut places = Vec::new();
        for (place, change) in batch.iter().enumerate() {
            if change.fate != Fate::Created {
                continue;
            }
            if let Err(error) = self.free_address(change).await {
                self.fail(change, error)?;
                continue;
            }
            let name = change.edit.name.clone().unwrap_or_default();
            let details = change.edit.details.clone();
            new.push(NewAccount {
                name,
                details,
                shared: change.is_shared,
                ..NewAccount::at(change.address.clone())
            });
            places.push(place);
        }
        if new.is_empty() {
            return Ok(());
        }
        let created = self.administration().import_accounts(new).await?;
        for (place, created) in places.into_iter().zip(created) {
            let change = &mut batch[place];
            match created {
                Ok(AccountCreation::Made(id)) => change.edit.link.object = Linked::Account(id),
                Ok(AccountCreation::Existed) => {
                    self.fail(change, Error::Exists(format!("account {}", change.address).into()))?;
                }
                Err(error) => self.fail(change, error)?,
            }
        }
        Ok(())
    }

    /// Deletes the alias at the address of a new account or group, if the plan takes one over.
    async fn free_address(&self, change: &Change) -> Result<()> {
        for (alias, owner) in &change.edit.freed {
            if *alias == change.address {
                self.directory().free_alias(alias, *owner).await?;
            }
        }
        Ok(())
    }

    async fn edit_accounts(&mut self, batch: &[Change], vacated: &HashSet<String>) -> Result<()> {
        let batch: Vec<&Change> =
            batch.iter().filter(|change| !self.failed_users.contains(&change.edit.link.id)).collect();
        let edits: Vec<LinkEdit> = batch.iter().map(|change| change.edit.clone()).collect();
        let results = self.edit(&edits).await?;
        let mut steps = Vec::new();
        for (change, result) in batch.into_iter().zip(results) {
            match result {
                Ok(()) => {
                    steps.extend(change.steps.iter().cloned());
                    self.settle(change).await;
                }
                Err(error) => {
                    self.fail(change, error)?;
                    if vacated.contains(&change.edit.link.id) {
                        self.move_back(change).await?;
                    }
                }
            }
        }
        self.record(steps).await;
        Ok(())
    }

    /// Returns an account from its interim address, unless another account has taken its old one.
    async fn move_back(&self, change: &Change) -> Result<()> {
        let Some(link) = &change.edit.before else { return Ok(()) };
        let address = Some(change.address.clone());
        let freed = vec![(change.address.clone(), link.object)];
        let edit = LinkEdit { address, freed, ..LinkEdit::new(Some(link.clone()), link.clone()) };
        self.edit(&[edit]).await.map(drop)
    }

    /// Applies a change of domain to the account's mail.
    async fn settle(&self, change: &Change) {
        if let (Linked::Account(id), Some(new)) = (change.edit.link.object, &change.edit.address)
            && new.domain() != change.address.domain()
        {
            account_mail::settle(self.directory(), &self.administration().mail, id, new).await;
        }
    }

    /// Makes the edits in one transaction or, if that fails, one by one. Returns the result of each.
    async fn edit(&self, edits: &[LinkEdit]) -> Result<Vec<Result<()>>> {
        let mut results = vec![Ok(()); edits.len()];
        if edits.is_empty() {
            return Ok(results);
        }
        if self.directory().edit_links(edits).await.is_err() {
            for (edit, result) in edits.iter().zip(&mut results) {
                match self.directory().edit_links(std::slice::from_ref(edit)).await {
                    Err(error) if error.is_temporary() => return Err(error),
                    outcome => *result = outcome,
                }
            }
        }
        Box::pin(self.directory().finish_renames(&self.source.name)).await?;
        Ok(results)
    }

    async fn change_group(&self, change: &mut Change) -> Result<()> {
        let administration = self.administration();
        let directory = self.directory();
        match change.fate {
            Fate::Deleted => {
                for (alias, owner) in &change.edit.freed {
                    directory.free_alias(alias, *owner).await?;
                }
                let deleted =
                    administration.delete_group(self.actor, &change.address, Precondition::default());
                return deleted.await.map_err(store_error);
            }
            Fate::Created => {
                self.free_address(change).await?;
                let owners = Vec::from_iter(default_owner(&change.address).map(TypedAddress::from));
                let new = NewGroupView::new(change.address.clone().into(), owners);
                let group = administration.create_group(self.actor, new).await.map_err(store_error)?;
                change.edit.link.object = Linked::Group(group.domain, group.id);
            }
            Fate::Kept => {}
        }
        // The senders come first, so that a new group is never open while it has members.
        if let Some(senders) = &change.senders {
            let apply = |group: &mut AddressGroup| senders.apply(group);
            directory.update_group(&change.address, apply).await?;
        }
        directory.edit_links(std::slice::from_ref(&change.edit)).await?;
        let address = change.edit.address.as_ref().unwrap_or(&change.address);
        let leaving = self.addresses(&change.leaving);
        for members in leaving.chunks(GROUP_MEMBERS_BATCH) {
            let members = MembersChange { add: Vec::new(), remove: members.to_vec() };
            administration.change_members(self.actor, address, members).await.map_err(store_error)?;
        }
        let joining = self.addresses(&change.joining);
        for members in joining.chunks(GROUP_MEMBERS_BATCH) {
            let members = MembersChange { add: members.to_vec(), remove: Vec::new() };
            administration.change_members(self.actor, address, members).await.map_err(store_error)?;
        }
        Ok(())
    }

    fn addresses(&self, members: &[Member]) -> Vec<TypedAddress> {
        let known = members.iter().filter(|member| !self.failed_users.contains(&member.id));
        known.map(|member| TypedAddress::from(member.address.clone())).collect()
    }

    async fn record(&mut self, steps: Vec<Step>) {
        self.provisioner.audit(self.source, &steps).await;
        self.outcome.done.extend(steps);
    }

    /// Notes a refused change. Fails if the error ends the whole run.
    fn fail(&mut self, change: &Change, error: Error) -> Result<()> {
        self.outcome.failed.push(Problem::of_refusal(&change.label, error)?);
        if change.edit.link.object.kind() == LinkKind::Account {
            self.failed_users.insert(change.edit.link.id.clone());
        }
        Ok(())
    }
}

/// Returns the refusal of a rule as an error of the stores, by which a run decides whether to go on.
fn store_error(error: AdminError) -> Error {
    match error.cause {
        Cause::Store(error) => error,
        Cause::Invalid(text) => Error::Invalid(text.into()),
        Cause::Forbidden(text) => Error::Denied(text.into()),
        Cause::Unavailable(text) => Error::Unavailable(text.into()),
        Cause::Unconfirmed | Cause::Password(_) => {
            Error::Denied("a source has no session, and sets no password".into())
        }
    }
}
