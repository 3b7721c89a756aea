//! Handlers for a user's own quarantine, and for that of the shared mailboxes in which the user works.

use std::sync::Arc;

use axum::Json;
use futures::FutureExt as _;
use sterna_gateway_delivery::withheld::{OwnMessage, UserAction, describe};
use sterna_node_api::{
    Empty, OwnCopyRequest, OwnQuarantineQuery, OwnQuarantineView, OwnQuarantinedView, RecallView,
    TypedAddress,
};
use sterna_storage_directory::{Account, QuarantineDigest};
use sterna_storage_mail::mailstore::WithheldKind::Quarantined;
use sterna_storage_mail::mailstore::{MailboxName, RequestState, Rights};
use sterna_storage_types::{Address, Error, QueueId, Result};

use super::quarantine::missing;
use super::queue::DisplayClock;
use super::withheld::{self, Reach, Selected, Window};
use crate::http::api::account::load_or_404;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiPath, ApiQuery};
use crate::http::reply::{AuditObjects, Naming};
use crate::http::state::{ApiState, Context};

/// Maximum shared mailboxes that are offered to a user.
const OFFERED_MAILBOXES: usize = 100;

/// The account whose quarantine a request is for, and the setting of its domain.
struct Owner {
    account: Arc<Account>,
    setting: QuarantineDigest,
}

impl Owner {
    /// Returns the user, or the shared mailbox that it names.
    async fn of(state: &ApiState, user: Arc<Account>, mailbox: Option<TypedAddress>) -> ApiResult<Self> {
        let mut account = user.clone();
        if let Some(address) = mailbox {
            let address = address.into_inner();
            account = match state.directory.account_by_address(&address).await? {
                Some(team) if works_in(state, &user, &team).await? => team,
                _ => return Err(ApiError::not_found(format!("account {address}")).in_field("mailbox")),
            };
        }
        let domain = state.directory.domain_by_id(account.domain).await?;
        Ok(Self { account, setting: domain.map_or(QuarantineDigest::Off, |domain| domain.quarantine_digest) })
    }

    /// Returns a message that the user may see. Any other gives the same error as a missing one.
    async fn message(&self, state: &ApiState, id: QueueId) -> ApiResult<OwnMessage> {
        let found = state.mail.quarantined_message(self.account.id, id).await?;
        let found: Vec<_> = found
            .filter(|one| self.setting != QuarantineDigest::Off && one.copy.domain == self.account.domain)
            .into_iter()
            .collect();
        describe(&state.mail, self.setting, &found).await?.pop().ok_or_else(|| missing(id))
    }

    fn audit_objects(&self) -> AuditObjects {
        AuditObjects(vec![self.account.address.to_string(), self.account.address.domain().to_string()])
    }
}

/// Returns whether `team` is a shared mailbox whose INBOX the user may read and add to.
async fn works_in(state: &ApiState, user: &Account, team: &Account) -> Result<bool> {
    if !team.shared || !team.enabled {
        return Ok(false);
    }
    match state.mail.rights(user.id, team.id, &MailboxName::inbox()).await {
        Ok(rights) => Ok(rights.contains(Rights::READ.union(Rights::INSERT))),
        Err(Error::NotFound(_)) => Ok(false),
        Err(error) => Err(error),
    }
}

async fn shared_mailboxes(state: &ApiState, user: &Account) -> Result<Vec<String>> {
    let mut found = Vec::new();
    for id in state.mail.accounts_shared_with(user.id).await? {
        let Some(team) = state.directory.account(id).await? else { continue };
        if found.len() < OFFERED_MAILBOXES && works_in(state, user, &team).await? {
            found.push(team.address.to_string());
        }
    }
    Ok(found)
}

pub(crate) async fn list(
    state: Context,
    address: ApiPath<Address>,
    query: ApiQuery<OwnQuarantineQuery>,
) -> ApiResult<Json<OwnQuarantineView>> {
    let OwnQuarantineQuery { mailbox, after, limit } = query.0;
    let Window { before, limit } = Window::of(after.as_deref(), limit)?;
    let user = load_or_404(&state, &address).await?;
    let Owner { account, setting } = Owner::of(&state, user.clone(), mailbox).await?;
    let mut view =
        OwnQuarantineView { digest: setting, mailboxes: Vec::new(), items: Vec::new(), next: None };
    if setting == QuarantineDigest::Off {
        return Ok(Json(view));
    }
    if before.is_none() {
        view.mailboxes = shared_mailboxes(&state, &user).await?;
    }
    let (mut found, next) = state.mail.quarantine_of(account.id, before, limit).await?;
    // The former domain of a moved account decides about its mail.
    found.retain(|one| one.copy.domain == account.domain);
    for message in describe(&state.mail, setting, &found).await? {
        view.items.push(item(&state, message));
    }
    view.next = next.map(|next| next.to_string());
    Ok(Json(view))
}

fn item(state: &ApiState, message: OwnMessage) -> OwnQuarantinedView {
    let action = match message.action {
        UserAction::Release => Some("release"),
        UserAction::Request => Some("request"),
        UserAction::Nothing => None,
    };
    let request = match message.request {
        RequestState::NotAsked => None,
        RequestState::Asked => Some("waiting"),
        RequestState::Declined => Some("declined"),
    };
    OwnQuarantinedView {
        id: message.id.to_string(),
        subject: message.subject,
        from: message.from,
        at: message.id.time(),
        expires: DisplayClock::rounded(&state.queue).to_wall_clock(message.expires),
        reason: message.reason,
        action: action.map(str::to_owned),
        request: request.map(str::to_owned),
    }
}

pub(crate) async fn release(
    state: Context,
    path: ApiPath<(Address, String)>,
    given: ApiJson<OwnCopyRequest>,
) -> ApiResult<Naming<Json<RecallView>>> {
    let (address, id) = path.0;
    let id: QueueId = id.parse()?;
    let user = load_or_404(&state, &address).await?;
    let owner = Owner::of(&state, user, given.0.mailbox).await?;
    if owner.message(&state, id).await?.action != UserAction::Release {
        return Err(ApiError::forbidden("only an administrator can release this message"));
    }
    let reach = Reach::of_domain(owner.account.domain);
    let message = Selected::read(&state, &reach, id).await?;
    let accounts = [owner.account.id];
    let counts = withheld::release(&state, &reach, &message, Quarantined, &accounts).boxed().await?;
    let done = RecallView {
        messages: 1,
        copies: counts.copies,
        failed: counts.failed,
        over_quota: counts.over_quota,
        ..RecallView::default()
    };
    Ok(Naming(owner.audit_objects(), Json(done)))
}

pub(crate) async fn request(
    state: Context,
    path: ApiPath<(Address, String)>,
    given: ApiJson<OwnCopyRequest>,
) -> ApiResult<Naming<Json<Empty>>> {
    let (address, id) = path.0;
    let id: QueueId = id.parse()?;
    let user = load_or_404(&state, &address).await?;
    let owner = Owner::of(&state, user, given.0.mailbox).await?;
    let message = owner.message(&state, id).await?;
    if message.action == UserAction::Nothing && message.request != RequestState::Asked {
        return Err(ApiError::forbidden(
            "this message has a virus, or an administrator has declined its release",
        ));
    }
    state.mail.request_release(owner.account.id, id).await?.ok_or_else(|| missing(id))?;
    Ok(Naming(owner.audit_objects(), Json(Empty {})))
}
