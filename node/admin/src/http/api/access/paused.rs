//! Handlers that list what a pause has put out of force in an account, and that confirm or delete each part.

use axum::Json;
use sterna_gateway_delivery::scripts::parse_within_budget;
use sterna_gateway_sieve::Forwards;
use sterna_node_api::{Empty, Page, PauseDecision, PausedKind, PausedView, WithPropagation};
use sterna_node_groupware::{CollectionKey, Share};
use sterna_storage_directory::{Account, ScriptSet, revision_of};
use sterna_storage_mail::mailstore::{IdentityId, StoredIdentity, UnconfirmedShare};
use sterna_storage_types::{Address, Result};

use crate::http::api::account::load_or_404;
use crate::http::api::people::filter::check_user;
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiPath};
use crate::http::state::{ApiState, Context};
use crate::mail_imports::collections::title;

/// Most paused shares of an account that are listed at once.
///
/// Past the limit: the others are listed once these are confirmed or deleted.
const LISTED_PAUSED_SHARES: usize = 1000;
/// Paused members of a group that form one item.
const ITEM_MEMBERS: usize = 100;

/// Something that is paused.
#[derive(Debug)]
enum Paused {
    Forward(Address),
    Script(String),
    Share(UnconfirmedShare),
    Identity(IdentityId),
    /// `is_own` is false if the device belongs to an earlier account at this address.
    Device {
        network: String,
        declared: Address,
        is_own: bool,
    },
    Members {
        group: Address,
        members: Vec<Address>,
    },
}

/// Returns all that is paused. Leaves out the shares with deleted accounts and groups.
async fn find(state: &ApiState, account: &Account, set: &ScriptSet) -> ApiResult<Vec<(Paused, PausedView)>> {
    let mut found = Vec::new();
    let mut add = |paused: Paused, kind: PausedKind, name: String, to: Vec<String>| {
        let id = revision_of(format!("{paused:?}").as_bytes());
        found.push((paused, PausedView { id, kind, name, to }));
    };
    for target in &account.review.forward {
        add(Paused::Forward(target.clone()), PausedKind::Forward, String::new(), vec![target.to_string()]);
    }
    for (name, script) in set.scripts.iter().filter(|(name, _)| set.paused.contains_key(*name)) {
        let targets = parse_within_budget(&script.text, || Forwards::of(&script.text)).await?.targets;
        let to = targets.iter().map(|target| target.replace(char::is_control, "")).collect();
        add(Paused::Script(name.clone()), PausedKind::Filter, name.clone(), to);
    }
    let shares = state.mail.unconfirmed_shares(account.id, LISTED_PAUSED_SHARES).await?;
    let collections = match shares.iter().any(|share| share.collection.is_some()) {
        true => state.groupware.stored_collections(account.id).await?,
        false => Vec::new(),
    };
    for share in shares {
        let Some(user) = state.groupware.name_of_grantee(account, share.grantee).await? else { continue };
        let (kind, name) = match share.collection {
            Some(id) => {
                let collection = collections.iter().find(|one| one.id == id);
                (PausedKind::Collection, collection.map(|one| title(one).to_owned()))
            }
            None => {
                (PausedKind::Folder, state.mail.mailbox_name(share.list).await?.map(|name| name.to_string()))
            }
        };
        add(Paused::Share(share), kind, name.unwrap_or_default(), vec![user]);
    }
    for (id, StoredIdentity { email, unconfirmed, .. }) in state.mail.identities(account.id).await? {
        let to: Vec<String> = unconfirmed.into_iter().flatten().flatten().map(|one| one.email).collect();
        if !to.is_empty() {
            add(Paused::Identity(id), PausedKind::Identity, email.unwrap_or_default(), to);
        }
    }
    for (group, members) in state.directory.added_members(account.id, true).await? {
        for members in members.chunks(ITEM_MEMBERS) {
            let paused = Paused::Members { group: group.address.clone(), members: members.to_vec() };
            let to = members.iter().map(Address::to_string).collect();
            add(paused, PausedKind::Members, group.address.to_string(), to);
        }
    }
    for device in &state.config.current().policy.device {
        let named = state.directory.account_by_address(&device.account).await?;
        for network in device.networks.iter().map(ToString::to_string) {
            let bound = state.directory.device(&network, &device.account).await?;
            let own = bound.filter(|(owner, _)| owner.id == account.id).map(|(_, is_paused)| is_paused);
            if own.unwrap_or(named.as_ref().is_some_and(|named| named.id == account.id)) {
                let declared = device.account.clone();
                let paused = Paused::Device { network: network.clone(), declared, is_own: own.is_some() };
                add(paused, PausedKind::Device, network, Vec::new());
            }
        }
    }
    Ok(found)
}

/// Returns the views of all that is paused.
pub(in crate::http) async fn views(state: &ApiState, account: &Account) -> ApiResult<Vec<PausedView>> {
    let set = state.directory.script_set(account.id).await?;
    Ok(Box::pin(find(state, account, &set)).await?.into_iter().map(|(_, view)| view).collect())
}

pub(crate) async fn list(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
) -> ApiResult<Json<Page<PausedView>>> {
    let account = load_or_404(&state, &address).await?;
    let mut items = views(&state, &account).await?;
    if !caller.has_mail_access() && !caller.actor().is_account(&account) {
        let private =
            items.iter_mut().filter(|item| matches!(item.kind, PausedKind::Filter | PausedKind::Identity));
        private.for_each(|item| item.to.clear());
    }
    Ok(Json(Page { items, next: None }))
}

/// Returns whether the caller may confirm an item of the account, or delete it.
async fn may_decide(
    state: &ApiState,
    caller: &Caller,
    account: &Account,
    paused: &Paused,
    confirm: bool,
) -> ApiResult<bool> {
    Ok(match paused {
        Paused::Forward(_) => confirm || caller.approves_for(account),
        Paused::Device { is_own, .. } => *is_own || caller.approves_for(account),
        Paused::Members { group, .. } if confirm => {
            let group = state.administration.group(group).await?;
            group.is_owner(&account.address) || caller.actor().administers(group.domain)
        }
        _ => true,
    })
}

pub(crate) async fn decide(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    given: ApiJson<PauseDecision>,
) -> ApiResult<Json<WithPropagation<Empty>>> {
    let PauseDecision { id, confirm, password, code } = given.0;
    let account = load_or_404(&state, &address).await?;
    let before = state.directory.script_set(account.id).await?;
    let found = Box::pin(find(&state, &account, &before)).await?.into_iter().find(|(_, view)| view.id == id);
    let (paused, view) = found.ok_or_else(|| ApiError::not_found("the paused item"))?;
    if !may_decide(&state, &caller, &account, &paused, confirm).await? {
        return Err(ApiError::forbidden("this needs more rights than your account has"));
    }
    if caller.signed_in().is_some_and(|signed_in| signed_in.is_from_webmail) {
        Box::pin(check_user(&state, &caller, password, code)).await?;
    }
    match paused {
        Paused::Forward(target) => {
            let change = |account: &mut Account| -> Result<()> {
                if confirm && account.review.forward.contains(&target) {
                    account.forward.push(target.clone());
                }
                account.review.forward.retain(|other| *other != target);
                Ok(())
            };
            state.directory.check_requester().await?;
            state.directory.update_account(account.id, change).await?;
        }
        Paused::Script(name) => {
            let mut after = before.clone();
            match confirm {
                true => after.confirm(&name),
                false => drop(after.scripts.remove(&name)),
            }
            let is_approving = caller.approves_for(&account);
            state.directory.approving(is_approving).replace_scripts(account.id, &before, &after).await?;
        }
        // Clients of calendars must learn of the change.
        Paused::Share(UnconfirmedShare { collection: Some(id), grantee, rights, .. }) if confirm => {
            let key = CollectionKey { owner: account.id, id };
            state.groupware.share(account.id, key, &[Share { grantee, rights }]).await?;
        }
        Paused::Share(share) => state.mail.decide_share(share, confirm).await?,
        Paused::Identity(id) => {
            let decide = |identity: StoredIdentity| match confirm {
                true => identity.confirmed(),
                false => StoredIdentity { unconfirmed: [None, None], ..identity },
            };
            state.mail.change_identity(account.id, id, |stored| Ok(stored.map(decide))).await?;
        }
        Paused::Members { group, members } => {
            match confirm {
                true => state.directory.add_group_members_as(&group, &members, Some(account.id)).await?,
                false => state.directory.remove_group_members(&group, &members).await?,
            };
        }
        Paused::Device { network, declared, .. } if confirm => {
            state.directory.check_requester().await?;
            state.directory.confirm_device(&network, &declared, &account).await?;
        }
        Paused::Device { .. } => return Err(ApiError::invalid("remove the device from `policy.device`")),
    }
    tracing::info!(account = %account.address, kind = ?view.kind, confirm, "paused item decided");
    Ok(state.changed(Empty {}).await)
}
