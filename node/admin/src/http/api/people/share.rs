//! Handlers for what an account shares with others.

use std::collections::HashSet;

use axum::Json;
use sterna_node_api::{Page, ShareChange, ShareView, SharesRepaired};
use sterna_storage_directory::Account;
use sterna_storage_mail::mailstore::{
    AclChange, AclEntry, Grantee, MailStore, MailboxAcl, MailboxName, Rights, RightsChange,
};
use sterna_storage_types::{AccountId, Address};

use crate::http::api::account::load_or_404;
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiPath};
use crate::http::state::{ApiState, Context};

const ANYONE: &str = "anyone";

pub(crate) async fn list(state: Context, address: ApiPath<Address>) -> ApiResult<Json<Page<ShareView>>> {
    let account = load_or_404(&state, &address).await?;
    shares_of(&state, &account).await
}

async fn shares_of(state: &ApiState, account: &Account) -> ApiResult<Json<Page<ShareView>>> {
    let mut items = Vec::new();
    let lists = state.mail.acls(account.id).await?;
    // The list of INBOX replaces that of all mailboxes, so it decides about sending.
    let inbox = lists.iter().find(|list| list.mailbox == Some(MailboxName::inbox()));
    for MailboxAcl { mailbox, acl } in &lists {
        for AclEntry { grantee, is_negative: negative, rights } in acl.entries() {
            let mut paused = false;
            let with = match grantee {
                Grantee::Domain => ANYONE.to_owned(),
                Grantee::Account(id) => match state.directory.account(*id).await? {
                    Some(user) => {
                        paused = !*negative && state.mail.is_share_paused(acl, account, &user).await?;
                        user.address.to_string()
                    }
                    None => format!("deleted account {id}"),
                },
                Grantee::Group(id) => match state.directory.group_by_id(account.domain, *id).await? {
                    Some(group) => group.address.to_string(),
                    None => format!("deleted group {id}"),
                },
            };
            let sends = |entry: &AclEntry| entry.grantee == *grantee && entry.rights.sends_on_behalf();
            let is_in_force = inbox.is_none_or(|list| list.acl.entries().iter().any(sends));
            let on_behalf =
                is_in_force && rights.sends_on_behalf() && is_personal_inbox(account, mailbox.as_ref());
            let mailbox = mailbox.clone();
            items.push(ShareView { mailbox, with, negative: *negative, rights: *rights, on_behalf, paused });
        }
    }
    Ok(Json(Page { items, next: None }))
}

pub(crate) async fn update(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    change: ApiJson<ShareChange>,
) -> ApiResult<Json<Page<ShareView>>> {
    let account = load_or_404(&state, &address).await?;
    let changes = rights_changes(&account, &change.0)?;
    let ShareChange { mailbox, with, negative, rights, .. } = change.0;
    let grantees = match with.eq_ignore_ascii_case(ANYONE) {
        true => vec![Grantee::Domain],
        false => {
            let user = with
                .parse::<Address>()
                .map_err(|error| ApiError::invalid(error.to_string()).in_field("with"))?;
            match grantees_at(&state, &account, &user).await? {
                Some(grantees) => grantees,
                None if rights == Rights::NONE => return shares_of(&state, &account).await,
                None => return Err(ApiError::forbidden(MailStore::WITHIN_DOMAIN).in_field("with")),
            }
        }
    };
    if grantees.contains(&Grantee::Account(account.id)) {
        return Err(ApiError::invalid("the owner always has all rights"));
    }
    for &grantee in &grantees {
        for rights in &changes {
            let change = AclChange { grantee, is_negative: negative, rights: *rights };
            match &mailbox {
                Some(mailbox) => state.mail.change_acl(account.id, mailbox, change).await?,
                None => state.mail.change_all_acls(account.id, change).await?,
            }
        }
    }
    if !negative && caller.approves_for(&account) {
        state.mail.approve_shares(account.id, mailbox.as_ref(), &grantees).await?;
    }
    let mailbox = mailbox.map_or_else(|| "all".to_owned(), |mailbox| mailbox.to_string());
    tracing::info!(account = %account.address, mailbox, with, negative, %rights, "sharing changed");
    shares_of(&state, &account).await
}

/// Returns whether a share includes the INBOX of a person. `None` stands for all mailboxes.
fn is_personal_inbox(owner: &Account, mailbox: Option<&MailboxName>) -> bool {
    !owner.shared && mailbox.is_none_or(|name| *name == MailboxName::inbox())
}

/// Returns how a request changes each of its entries, including the right to send on behalf of the owner.
fn rights_changes(owner: &Account, change: &ShareChange) -> ApiResult<Vec<RightsChange>> {
    let rights = change.rights;
    let fits = rights.contains(Rights::POST)
        && !change.negative
        && !change.with.eq_ignore_ascii_case(ANYONE)
        && is_personal_inbox(owner, change.mailbox.as_ref());
    let granting = RightsChange::Replace(rights.union(Rights::ON_BEHALF));
    match change.on_behalf {
        Some(true) if fits => Ok(vec![granting]),
        Some(true) => Err(ApiError::invalid(
            "sending on behalf needs the right p on a person's INBOX or on all folders, and is not for everyone in the domain",
        )),
        Some(false) if fits => {
            Ok(vec![RightsChange::Replace(rights), RightsChange::Remove(Rights::ON_BEHALF)])
        }
        // The user of a suspended account would not learn of the right.
        None if fits && owner.enabled => Ok(vec![granting]),
        _ => Ok(vec![RightsChange::Replace(rights)]),
    }
}

/// Fails unless the owner can share its folders with an address.
pub(super) async fn check_grantee(state: &ApiState, owner: &Account, address: &Address) -> ApiResult<()> {
    let grantees = grantees_at(state, owner, address).await?;
    grantees.map(drop).ok_or_else(|| ApiError::forbidden(MailStore::WITHIN_DOMAIN))
}

/// Returns the grantees that an address stands for, or `None` if the owner cannot share with it.
async fn grantees_at(
    state: &ApiState,
    owner: &Account,
    address: &Address,
) -> ApiResult<Option<Vec<Grantee>>> {
    let grantees = Grantee::behind(&state.directory, owner, address).await?;
    match grantees.is_empty() {
        true => Ok(grantee_account(state, owner, address).await?.map(|id| vec![Grantee::Account(id)])),
        false => Ok(Some(grantees)),
    }
}

/// Returns the account at `address`, or `None` if the owner cannot share with that address. The result does
/// not show whether another domain has such an account, unless one of the owner's lists names it already.
async fn grantee_account(
    state: &ApiState,
    owner: &Account,
    address: &Address,
) -> ApiResult<Option<AccountId>> {
    let may_share = match state.directory.domain(address.domain()).await? {
        Some(domain) => state.mail.may_share(owner.domain, domain.id).await?,
        None => state.mail.shares_across_domains(),
    };
    if may_share {
        return Ok(Some(load_or_404(state, address).await?.id));
    }
    let lists = state.mail.acls(owner.id).await?;
    let user = state.directory.account_by_address(address).await?;
    let is_known =
        |user: &Account| user.domain == owner.domain || lists.iter().any(|list| list.acl.names(user.id));
    Ok(user.filter(|user| is_known(user)).map(|user| user.id))
}

/// Removes deleted accounts and groups from the access control lists. Also rebuilds the index of what is
/// shared with each user.
pub(crate) async fn repair(state: Context, address: ApiPath<Address>) -> ApiResult<Json<SharesRepaired>> {
    let account = load_or_404(&state, &address).await?;
    let lists = state.mail.acls(account.id).await?;
    let grantees: HashSet<Grantee> =
        lists.iter().flat_map(|list| list.acl.entries()).map(|entry| entry.grantee).collect();
    let mut gone = HashSet::new();
    let mut removed = 0;
    for grantee in grantees {
        if let Grantee::Group(id) = grantee
            && state.directory.group_by_id(account.domain, id).await?.is_none()
        {
            let change =
                AclChange { grantee, is_negative: false, rights: RightsChange::Replace(Rights::NONE) };
            state.mail.change_all_acls(account.id, change).await?;
            removed += lists
                .iter()
                .flat_map(|list| list.acl.entries())
                .filter(|entry| entry.grantee == grantee)
                .count();
        }
        if let Grantee::Account(id) = grantee
            && state.directory.account(id).await?.is_none()
        {
            gone.insert(id);
        }
    }
    removed += state.mail.repair_acls(account.id, &gone).await?;
    Ok(Json(SharesRepaired { removed }))
}
