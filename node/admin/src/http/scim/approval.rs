//! Carries out or discards the suspensions that wait. Not every provider repeats a refused request: keycloak-scim
//! only logs it.

use std::sync::Arc;

use serde_json::json;
use sterna_node_api::SyncApproval;
use sterna_node_provision::{Entry, Wanted};
use sterna_storage_directory::{Departure, Linked, ScimId, ScimKind, Suspension};
use sterna_storage_types::{DomainName, Error};

use super::change::Change;
use super::endpoint::{Endpoint, source_name};
use super::failure::{Failure, Outcome};
use crate::http::author::Author;
use crate::http::error::{ApiError, ApiResult};
use crate::http::state::ApiState;

/// Decides on the waiting plan of a domain's provider. The plan waits until its last suspension is done, so an
/// interrupted request can be repeated.
pub(in crate::http) async fn decide(
    state: Arc<ApiState>,
    author: Author,
    domain: &DomainName,
    approval: &SyncApproval,
) -> ApiResult<()> {
    let status = state.sync.store().get(&source_name(domain)).await?;
    let plan = Some(approval.plan.as_str());
    let waiting = status.waiting.as_ref().map(|waiting| waiting.id.as_str());
    if waiting != plan {
        return match waiting.is_none() && status.approved.as_deref() == plan {
            true => Ok(()),
            false => {
                Err(ApiError::from(Error::Changed("the plan that waits for approval".into()))
                    .in_field("plan"))
            }
        };
    }
    let work = async {
        let mut endpoint = Endpoint::open(state, author, domain, "").await?;
        endpoint.is_approved = true;
        // An earlier release has stored its approvals only in the status, and has promised not to carry them out.
        endpoint.store.approve_suspensions(endpoint.serial_of(status.approved.as_deref())).await?;
        endpoint.decide(approval).await
    };
    Box::pin(work).await.map_err(|failure| ApiError::unavailable(failure.into_error().detail))
}

impl Endpoint {
    async fn decide(&mut self, approval: &SyncApproval) -> Outcome<()> {
        let plan = Some(approval.plan.as_str());
        let serial = self.serial_of(plan);
        let mut after = None;
        while let Some(suspension) = self.store.next_held(serial, after).await? {
            after = Some(suspension.account);
            // The suspension does what its request would have done.
            self.source.revokes = !suspension.is_limited;
            let done = if approval.discard { Ok(()) } else { Box::pin(self.carry_out(suspension)).await };
            match done {
                Ok(()) => self.store.forget_suspension(suspension.account).await?,
                // It stays approved, so the provider may repeat it.
                Err(Failure::Refused(error)) if error.status < 500 => {}
                Err(failure) => return Err(failure),
            }
        }
        self.store.approve_suspensions(serial).await?;
        self.show_waiting(plan).await.map(drop)
    }

    /// Suspends an account, unless it has left the provider's reach. A user that the provider has deleted leaves its
    /// groups, and stays as an inactive user, so that the provider's next DELETE succeeds.
    async fn carry_out(&self, suspension: Suspension) -> Outcome<()> {
        let directory = &self.state.directory;
        let object = Linked::Account(suspension.account);
        let holder = directory.holders(&[object]).await?.pop();
        let Some(holder) = holder.filter(|holder| self.source.domains.contains(holder.address.domain()))
        else {
            return Ok(());
        };
        match directory.link_of(object).await? {
            Some(link) if link.source == self.source.name => {
                let body = json!({ "Operations": [{ "op": "replace", "path": "active", "value": false }] });
                let user = self.change(ScimKind::User, Change::Patch(&link.id, &body)).await?.id;
                if suspension.departure == Departure::Deleted && self.source.revokes {
                    self.leave_mail_groups(user, &self.mail_groups_of(user).await?).await?;
                    for group in self.store.groups_of(user).await? {
                        self.store.remove_members(group, &[user]).await?;
                    }
                }
            }
            // The provider has got no id for this user, so the account stays free for its next request.
            None if suspension.departure == Departure::CreatedInactive => {
                let entry = Entry {
                    id: ScimId::random().to_string(),
                    label: holder.address.to_string(),
                    address: Some(holder.address),
                    is_disabled: true,
                    ..Entry::default()
                };
                let plan = self.plan(Wanted { users: vec![entry], ..Wanted::default() }, None).await?;
                self.execute(plan).await?;
                directory.release(object).await?;
            }
            _ => {}
        }
        Ok(())
    }
}
