//! POST, PUT, PATCH and DELETE of users and groups.

use serde_json::Value;
use sterna_node_scim::document::Document;
use sterna_node_scim::error::ScimError;
use sterna_node_scim::members::MemberChanges;
use sterna_node_scim::patch;
use sterna_storage_directory::{ScimId, ScimKind, ScimResource};

use super::endpoint::{Endpoint, document, resource_type};
use super::failure::{Failure, Outcome};

/// How often a change starts before it fails. Each conflict means that another request has succeeded.
const ATTEMPTS: usize = 20;

/// A change, with the id in its URL and its body.
#[derive(Clone, Copy)]
pub(super) enum Change<'a> {
    Create(&'a Value),
    Replace(&'a str, &'a Value),
    Patch(&'a str, &'a Value),
    Delete(&'a str),
}

impl Endpoint {
    /// Makes a change. Returns the resource as it is now, or as it was before its deletion.
    pub(super) async fn change(&self, kind: ScimKind, change: Change<'_>) -> Outcome<ScimResource> {
        let mut label = String::new();
        for _ in 0..ATTEMPTS {
            match Box::pin(self.attempt(kind, change, &mut label)).await {
                Err(Failure::Conflict) => {}
                Err(Failure::Refused(error)) => {
                    if !label.is_empty() && error.status < 500 {
                        self.note(&label, 0, Some(&error.detail)).await;
                    }
                    return Err(error.into());
                }
                done => return done,
            }
        }
        Err(Failure::Conflict)
    }

    /// Sets `label` to the name of the resource, as soon as a failure is a problem to show for it.
    async fn attempt(&self, kind: ScimKind, change: Change<'_>, label: &mut String) -> Outcome<ScimResource> {
        label.clear();
        let mut resource = match change {
            Change::Create(_) => ScimResource::new(ScimId::random()),
            Change::Replace(id, _) | Change::Patch(id, _) | Change::Delete(id) => self.load(kind, id).await?,
        };
        let old = document(kind, &resource)?;
        label.push_str(old.unique_name());
        let (new, members) = match change {
            Change::Create(body) | Change::Replace(_, body) => (
                Document::read(resource_type(kind), body)?,
                MemberChanges::read(body, resource.lists_members)?,
            ),
            Change::Patch(_, body) => patch::apply(&old, body)?,
            Change::Delete(_) => {
                match kind {
                    ScimKind::User => Box::pin(self.delete_user(&resource)).await?,
                    ScimKind::Group => Box::pin(self.delete_group(&resource)).await?,
                }
                return Ok(resource);
            }
        };
        let named = self.store.find(kind, &new.terms()[0], 2).await?;
        if let Some(other) = named.into_iter().find(|other| *other != resource.id)
            && !(kind == ScimKind::User
                && resource.is_new()
                && Box::pin(self.displace_leaver(other, &new)).await?)
        {
            let text = format!("the {} {} is in use", resource_type(kind).unique, new.unique_name());
            return Err(ScimError::in_use(text).into());
        }
        new.unique_name().clone_into(label);
        match kind {
            ScimKind::User if resource.is_new() => Box::pin(self.create_user(resource, &new)).await,
            ScimKind::User => {
                let active = match change {
                    Change::Patch(_, body) => patch::apply(&old.without_active(), body)?.0.active(),
                    _ => new.active(),
                };
                Box::pin(self.change_user(resource, &new, active)).await
            }
            ScimKind::Group => {
                let was_listed = resource.lists_members;
                if members != MemberChanges::default() {
                    resource.lists_members = !matches!(change, Change::Patch(..));
                }
                let is_changed = resource.lists_members != was_listed;
                Box::pin(self.save_group(resource, &new, &members, is_changed)).await
            }
        }
    }
}
