//! Handlers that switch accounts to this server, and back. The stage is written before the account's setting, so the
//! worker completes what a crash interrupts, and no pass of the former stage can store its result.

use std::sync::Arc;

use axum::Json;
use sterna_node_api::{ImportFailureView, MOVE_REQUEST_ACCOUNTS, MoveSwitchRequest, MoveSwitchView};
use sterna_storage_auxiliary::domain_moves::{Claim, MoveSnapshot, MoveSummary, MovingAccount, Stage};
use sterna_storage_directory::{Account, Domain};
use sterna_storage_types::{Address, DomainName};

use super::status;
use crate::domain_move::{queued, roster};
use crate::http::admission::{ATTEMPTS, changed_meanwhile};
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiPath};
use crate::http::reply::{AuditObjects, Naming};
use crate::http::state::{ApiState, Context};

pub(crate) async fn switch(
    state: Context,
    caller: Caller,
    name: ApiPath<DomainName>,
    given: ApiJson<MoveSwitchRequest>,
) -> ApiResult<Naming<Json<MoveSwitchView>>> {
    change(&state, &caller, &name, given.0, Stage::Switching).await
}

pub(crate) async fn back(
    state: Context,
    caller: Caller,
    name: ApiPath<DomainName>,
    given: ApiJson<MoveSwitchRequest>,
) -> ApiResult<Naming<Json<MoveSwitchView>>> {
    change(&state, &caller, &name, given.0, Stage::GoingBack).await
}

async fn change(
    state: &ApiState,
    caller: &Caller,
    name: &DomainName,
    request: MoveSwitchRequest,
    stage: Stage,
) -> ApiResult<Naming<Json<MoveSwitchView>>> {
    let (domain, snapshot) = status::load_unfinished(state, name).await?;
    check_count(request.accounts.len())?;
    // Mail then goes to another server.
    caller.check_confirmed()?;
    let has_mail =
        MoveSummary::of(&snapshot, &roster::reconcile(&state.importing(), &domain, &snapshot).await?)
            .has_mail();
    let switch = Switch {
        state,
        caller,
        domain: &domain,
        snapshot: &snapshot,
        has_mail,
        stage,
        is_forced: request.force,
    };
    let mut view = MoveSwitchView::default();
    for address in &request.accounts {
        match switch.apply(address).await {
            Ok((account, doubt)) => {
                let name = account.address.to_string();
                view.forced.extend(
                    doubt.map(|reason| ImportFailureView { name: name.clone(), reason: reason.into() }),
                );
                view.accounts.push(name);
            }
            Err(error) => {
                view.refused.push(ImportFailureView { name: address.to_string(), reason: error.to_string() })
            }
        }
    }
    // The worker also finds the accounts without this, some seconds later.
    let _ = state.domain_moves.update(domain.id, |_, _| {}).await;
    if stage == Stage::Switching && !view.accounts.is_empty() {
        view.warnings = queued::review(&state.importing(), &domain.name).await;
    }
    Ok(Naming(AuditObjects(view.accounts.clone()), Json(view)))
}

pub(super) fn check_count(accounts: usize) -> ApiResult<()> {
    match accounts <= MOVE_REQUEST_ACCOUNTS {
        true => Ok(()),
        false => Err(ApiError::invalid(format!("a request has at most {MOVE_REQUEST_ACCOUNTS} accounts"))),
    }
}

/// Returns an account that the caller may change, with its entry in the move.
pub(super) async fn find(
    state: &ApiState,
    caller: &Caller,
    domain: &Domain,
    address: &Address,
) -> ApiResult<(Arc<Account>, MovingAccount)> {
    let account = state.administration.account_to_change(caller.actor(), address).await?;
    let entry =
        state.domain_moves.account(domain.id, account.id).await?.filter(|_| account.domain == domain.id);
    let entry = entry.ok_or_else(|| {
        ApiError::invalid(format!("{address} is not in this move: it has not been on the old server"))
    })?;
    Ok((account, entry))
}

/// One request.
struct Switch<'a> {
    state: &'a ApiState,
    caller: &'a Caller,
    domain: &'a Domain,
    snapshot: &'a MoveSnapshot,
    /// Whether any account of the move has mail.
    has_mail: bool,
    /// `Switching` or `GoingBack`.
    stage: Stage,
    is_forced: bool,
}

impl Switch<'_> {
    /// Changes one account. Returns it, and what spoke against that.
    async fn apply(&self, address: &Address) -> ApiResult<(Arc<Account>, Option<&'static str>)> {
        let stage = self.stage;
        let mut doubt = None;
        for _ in 0..ATTEMPTS {
            let (account, entry) = find(self.state, self.caller, self.domain, address).await?;
            let claim = Claim::new(self.domain.id, &self.snapshot.job, &entry);
            let enter = |entry: &mut MovingAccount, at: &MoveSnapshot| entry.enter(stage, at.now);
            if entry.stage.is_on_old_server() == stage.is_on_old_server() {
                // Its copy here may have mail that the old mailbox lacks.
                if entry.stage == Stage::Following
                    && entry.last_pass.is_some()
                    && self.snapshot.halt().is_none()
                    && self.state.domain_moves.update_account(claim, enter).await?.is_none()
                {
                    continue;
                }
                return Ok((roster::apply_stage(&self.state.importing(), account.id, stage).await?, doubt));
            }
            doubt = self.doubt(&account, &entry);
            if let Some(doubt) = doubt.filter(|_| !self.is_forced) {
                return Err(ApiError::invalid(doubt));
            }
            self.state.domain_moves.update_account(claim, enter).await?;
        }
        Err(changed_meanwhile())
    }

    fn doubt(&self, account: &Account, entry: &MovingAccount) -> Option<&'static str> {
        if self.snapshot.halt().is_some() || self.snapshot.job.problem.is_some() {
            Some("the move is paused")
        } else if self.stage == Stage::GoingBack {
            // Its mail would be relayed to an address that the old server lacks, or has for another user.
            entry.is_behind(&account.address).then_some("no pass has found its new address on the old server")
        } else if entry.stage == Stage::GoingBack {
            Some("it is still going back")
        } else if let Some(shortfall) = entry.shortfall(self.has_mail) {
            Some(status::shortfall_text(shortfall))
        } else {
            (!roster::has_login(&self.state.importing(), account))
                .then_some("it has no password here, and no other way to log in")
        }
    }
}
