//! Handlers that pause, resume and end a move, and that ask for a pass.

use axum::Json;
use sterna_node_api::{DomainMoveView, MoveEndRequest, MoveResumeRequest};
use sterna_storage_auxiliary::domain_moves::{
    AdminScope, Claim, DomainMove, MoveSnapshot, MoveSummary, MovingAccount,
};
use sterna_storage_types::DomainName;

use super::start::checked_connections;
use super::{ownership, status, switch};
use crate::domain_move::login::Login;
use crate::domain_move::{queued, roster};
use crate::http::admission::{Admission, changed_meanwhile};
use crate::http::author::Author;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiPath};
use crate::http::state::Context;

pub(crate) async fn pause(state: Context, name: ApiPath<DomainName>) -> ApiResult<Json<DomainMoveView>> {
    let (domain, _) = status::load_unfinished(&state, &name).await?;
    state.domain_moves.update(domain.id, |job, _| job.is_paused = true).await?;
    status::view(&state, &name).await
}

/// Makes the caller the owner, and tries all accounts at once.
pub(crate) async fn resume(
    state: Context,
    author: Author,
    name: ApiPath<DomainName>,
    given: ApiJson<MoveResumeRequest>,
) -> ApiResult<Json<DomainMoveView>> {
    let caller = &author.caller;
    let (domain, snapshot) = status::load_unfinished(&state, &name).await?;
    let MoveResumeRequest { connections, accept_deletions, keep_mail, admit } = given.0;
    let connections = connections.map(checked_connections).transpose()?;
    switch::check_count(accept_deletions.len() + keep_mail.len() + admit.len())?;
    let owner = ownership::take(&state, caller, domain.id).await?;
    let scope = AdminScope::of(owner.as_ref());
    if !admit.is_empty() {
        if !scope.covers(&snapshot.job.credentials_scope)
            && Login::of_move(&state.importing(), domain.id).await?.may_reach_others(&snapshot.job.source)
        {
            return Err(ApiError::forbidden(
                "an admission needs the rights with which the credentials were given",
            ));
        }
        roster::reconcile(&state.importing(), &domain, &snapshot).await?;
        let mut named = Vec::new();
        for address in &admit {
            named.push(switch::find(&state, caller, &domain, address).await?);
        }
        let admission =
            Admission { state: &state, author: &author, domain: domain.id, snapshot: &snapshot, scope };
        admission.of_named(named).await?;
    }
    let mut decisions = Vec::new();
    for (addresses, deletes) in [(&accept_deletions, true), (&keep_mail, false)] {
        for address in addresses {
            let (_, entry) = switch::find(&state, caller, &domain, address).await?;
            decisions.push((Claim::new(domain.id, &snapshot.job, &entry), deletes));
        }
    }
    for (claim, deletes) in decisions {
        let decide = |entry: &mut MovingAccount, at: &MoveSnapshot| {
            entry.trusted_losses = deletes.then_some(at.losses);
            entry.accepts_mass_deletion = deletes;
        };
        if state.domain_moves.update_account(claim, decide).await?.is_none() {
            return Err(changed_meanwhile());
        }
    }
    let resume = |job: &mut DomainMove, losses: u64| {
        job.generation = rand::random();
        job.requests += 1;
        job.owner.clone_from(&owner);
        job.connections = connections.unwrap_or(job.connections);
        job.known_losses = losses;
        job.is_paused = false;
        job.problem = None;
    };
    state.domain_moves.update(domain.id, resume).await?;
    status::view(&state, &name).await
}

pub(crate) async fn request_passes(
    state: Context,
    name: ApiPath<DomainName>,
) -> ApiResult<Json<DomainMoveView>> {
    let (domain, snapshot) = status::load_unfinished(&state, &name).await?;
    roster::reconcile(&state.importing(), &domain, &snapshot).await?;
    state.domain_moves.update(domain.id, |job, _| job.requests += 1).await?;
    status::view(&state, &name).await
}

pub(crate) async fn end(
    state: Context,
    name: ApiPath<DomainName>,
    given: ApiJson<MoveEndRequest>,
) -> ApiResult<Json<DomainMoveView>> {
    let (domain, snapshot) = status::load_unfinished(&state, &name).await?;
    let MoveEndRequest { cancel, force } = given.0;
    let sum = MoveSummary::of(&snapshot, &roster::reconcile(&state.importing(), &domain, &snapshot).await?);
    if let Some(reason) = objection(&sum, &snapshot, cancel).filter(|_| !force) {
        return Err(ApiError::invalid(format!("{reason}. Use --force to end the move anyway")));
    }
    // After a cancellation, new users still belong on the old server. The request can be repeated until the move ends.
    if !cancel {
        roster::set_default(&state.importing(), &domain, false).await?;
    }
    state.domain_moves.end(domain.id).await?;
    tracing::info!(domain = %domain.name, cancel, force, "move of a domain ended");
    let warnings = queued::review(&state.importing(), &domain.name).await;
    Ok(Json(DomainMoveView { warnings, ..status::view(&state, &name).await?.0 }))
}

/// Returns why a move should not end yet, if so.
fn objection(sum: &MoveSummary, snapshot: &MoveSnapshot, is_cancelled: bool) -> Option<String> {
    let (count, what) = match is_cancelled {
        true if sum.following == sum.accounts => (
            sum.unreturned,
            "accounts that may have a colleague's mail here, and need `sterna move back --all`",
        ),
        true => (sum.accounts - sum.following, "accounts that are not back on the old server"),
        false if sum.switched < sum.accounts => {
            (sum.accounts - sum.switched, "accounts that are not switched")
        }
        false if snapshot.halt().is_some() || snapshot.job.problem.is_some() => {
            return Some("the move is paused, so the old server may have new mail".to_owned());
        }
        false if sum.incomplete > 0 => (sum.incomplete, "accounts with an incomplete copy"),
        false if sum.switched_behind == 0 => (sum.empty, "accounts for which the old server shows no mail"),
        false => (sum.switched_behind, "accounts with a pass that is due or has failed"),
    };
    (count > 0).then(|| format!("{what}: {count}"))
}
