//! Handlers for domains.

use std::sync::Arc;

use axum::Json;
use sterna_node_api::{
    DeleteDomainQuery, DeletedView, DomainChange, DomainView, NewDomainView, Page, SearchQuery, TypedAddress,
    WithPropagation,
};
use sterna_node_operations::dkim::generate;
use sterna_node_provision::administration::changed_fields;
use sterna_storage_directory::{
    AdminRole, Directory, DkimAlgorithm, Domain, NewDomain, check_footer, check_personal_aliases,
    check_quarantine_days, check_trash_days,
};
use sterna_storage_types::{Address, DomainName, Error, Result};

use super::account::ADMIN_PAGE_ITEMS;
use super::list_search::{SearchText, select};
use super::relay;
use crate::http::caller::Caller;
use crate::http::entity_tag::{IfMatch, Tagged};
use crate::http::error::{ApiError, ApiResult, InField as _};
use crate::http::extract::{ApiJson, ApiPath, ApiQuery};
use crate::http::progress::{Progress, progress_response};
use crate::http::reply::{Created, Lines, Naming};
use crate::http::state::{ApiState, Context};

const NOT_RELAYED: &str = "any_recipient is for domains that relay their mail: set relay_to";

pub(in crate::http) async fn list(
    state: Context,
    caller: Caller,
    query: ApiQuery<SearchQuery>,
) -> ApiResult<Json<Page<DomainView>>> {
    let page = page(&state, &caller, query.0).await?;
    Ok(Json(Page { items: page.items.iter().map(Into::into).collect(), next: page.next }))
}

/// Returns a page of the domains that the caller administers.
pub(super) async fn page(
    state: &ApiState,
    caller: &Caller,
    query: SearchQuery,
) -> ApiResult<Page<Arc<Domain>>> {
    let SearchQuery { search, after, limit } = query;
    let search = SearchText::new(search.as_deref());
    let first = parse_after(after.as_deref())?;
    if let Some(signed_in) = caller.signed_in().filter(|_| !caller.is_server_admin()) {
        let limit = limit.unwrap_or(ADMIN_PAGE_ITEMS);
        return administered(state, &signed_in.role, &search, first, limit).await;
    }
    let directory = &state.directory;
    let read = |after: Option<String>, limit| async move {
        let after: Option<DomainName> = after.and_then(|name| name.parse().ok());
        directory.domains(after.as_ref(), limit).await
    };
    let name = |domain: &Arc<Domain>| domain.name.to_string();
    let page = select(after, limit, read, name, |domain| search.is_in(&domain.name)).await?;
    Ok(Page { items: page.items, next: page.next })
}

/// Returns a page of the domains that an administrator's role covers.
async fn administered(
    state: &ApiState,
    role: &AdminRole,
    search: &SearchText,
    after: Option<DomainName>,
    limit: usize,
) -> ApiResult<Page<Arc<Domain>>> {
    let mut domains = Vec::with_capacity(role.domains.len());
    for id in &role.domains {
        domains.extend(state.directory.domain_by_id(*id).await?);
    }
    domains.retain(|domain| {
        search.is_in(&domain.name) && after.as_ref().is_none_or(|after| domain.name > *after)
    });
    domains.sort_by(|one, other| one.name.cmp(&other.name));
    let rest = domains.split_off(limit.max(1).min(domains.len()));
    let next = domains.last().filter(|_| !rest.is_empty()).map(|last| last.name.to_string());
    Ok(Page { items: domains, next })
}

/// Parses the parameter `after` of a list of domain names.
pub(super) fn parse_after(text: Option<&str>) -> ApiResult<Option<DomainName>> {
    text.map(str::parse)
        .transpose()
        .map_err(|_| ApiError::invalid("after: not a valid domain name").in_field("after"))
}

pub(in crate::http) async fn create(
    state: Context,
    given: ApiJson<NewDomainView>,
) -> ApiResult<Naming<Created<WithPropagation<DomainView>>>> {
    let NewDomainView { name, catch_all, contact, quota_octets, relay_to, any_recipient, activate_keys } =
        given.0;
    if any_recipient && relay_to.is_none() {
        return Err(ApiError::invalid(NOT_RELAYED).in_field("any_recipient"));
    }
    let relay = match relay_to {
        Some(target) => Some(relay::relay(&state, target, any_recipient).await.in_field("relay_to")?),
        None => None,
    };
    let catch_all = catch_all.map(TypedAddress::into_inner);
    let contact = contact.map(TypedAddress::into_inner);
    let rsa = generate("rsa1".into(), DkimAlgorithm::RsaSha256).await?;
    let ed25519 = generate("ed1".into(), DkimAlgorithm::Ed25519Sha256).await?;
    let mut new = NewDomain { catch_all, contact, quota_octets, relay, ..NewDomain::named(name) };
    match activate_keys || state.dkim.first_keys_sign() || !state.directory.has_dkim_states() {
        true => new.dkim = vec![rsa, ed25519],
        false => new.pending_dkim = vec![rsa, ed25519],
    }
    let domain = state.directory.create_domain(new).await.in_field("name")?;
    tracing::info!(domain = %domain.name, "domain created");
    if state.dkim.is_automatic(&domain) {
        // After a failure the keys are published a minute later.
        let _ = state.directory.wake_dkim_tasks(&[domain.id]).await;
    }
    Ok(Naming::one(&domain.name, Created(state.changed(DomainView::from(&domain)).await)))
}

pub(in crate::http) async fn show(
    state: Context,
    name: ApiPath<DomainName>,
) -> ApiResult<Tagged<Json<DomainView>>> {
    let domain = load_or_404(&state, &name.0).await?;
    Ok(Tagged::new(&*domain, Json(DomainView::from(&domain))))
}

pub(super) async fn load_or_404(state: &ApiState, name: &DomainName) -> ApiResult<Arc<Domain>> {
    let domain = state.directory.domain(name).await?;
    domain.ok_or_else(|| ApiError::not_found(format!("domain {name}")))
}

pub(in crate::http) async fn update(
    state: Context,
    caller: Caller,
    name: ApiPath<DomainName>,
    if_match: IfMatch,
    change: ApiJson<DomainChange>,
) -> ApiResult<Tagged<Json<WithPropagation<DomainView>>>> {
    let change = change.0;
    check_change(&state, &caller, &change)?;
    let content = change.clone();
    let fields = changed_fields(&change);
    let relay_to = match change.relay_to {
        Some(Some(target)) => Some(Some(relay::relay(&state, target, false).await.in_field("relay_to")?)),
        Some(None) => Some(None),
        None => None,
    };
    let catch_all = change.catch_all.map(|typed| typed.map(TypedAddress::into_inner));
    let contact = change.contact.map(|typed| typed.map(TypedAddress::into_inner));
    let journal = change.journal.map(|typed| typed.map(TypedAddress::into_inner));
    let domain = load_or_404(&state, &name.0).await?;
    let networks = state
        .administration
        .domain_login_networks(caller.actor(), &domain, change.login_networks.as_deref())
        .await?;
    let before: Vec<Address> = domain.catch_all.iter().chain(&domain.contact).cloned().collect();
    for (field, target) in [("catch_all", &catch_all), ("contact", &contact)] {
        let targets = target.as_ref().map(Option::as_slice).unwrap_or_default();
        state.administration.check_targets(caller.actor(), targets, &before).await.in_field(field)?;
    }
    let apply = |domain: &mut Domain| -> Result<()> {
        domain.enabled = change.enabled.unwrap_or(domain.enabled);
        if let Some(catch_all) = &catch_all {
            domain.catch_all.clone_from(catch_all);
        }
        if let Some(contact) = &contact {
            domain.contact.clone_from(contact);
        }
        if let Some(journal) = &journal {
            domain.journal.clone_from(journal);
        }
        if let Some(networks) = &networks {
            domain.login_networks.clone_from(networks);
        }
        domain.quota_octets = change.quota_octets.unwrap_or(domain.quota_octets);
        domain.mta_sts = change.mta_sts.unwrap_or(domain.mta_sts);
        domain.needs_second_factor = change.needs_second_factor.unwrap_or(domain.needs_second_factor);
        domain.trash_days = change.trash_days.unwrap_or(domain.trash_days);
        domain.personal_aliases = change.personal_aliases.unwrap_or(domain.personal_aliases);
        domain.subdomains = change.subdomains.unwrap_or(domain.subdomains);
        domain.external_forwarding = change.external_forwarding.unwrap_or(domain.external_forwarding);
        apply_content_settings(domain, &content)?;
        let any_recipient = domain.relay.as_ref().is_some_and(|relay| relay.any_recipient);
        if let Some(relay) = &relay_to {
            domain.relay.clone_from(relay);
        }
        match &mut domain.relay {
            Some(relay) => relay.any_recipient = change.any_recipient.unwrap_or(any_recipient),
            None if change.any_recipient == Some(true) => return Err(Error::Invalid(NOT_RELAYED.into())),
            None => {}
        }
        apply_spam_policy(domain, &content)
    };
    let domain = state.directory.only_if(if_match.0).update_domain(&name.0, apply).await?;
    tracing::info!(domain = %domain.name, fields, "domain changed");
    Ok(Tagged::new(&*domain, state.changed(DomainView::from(&domain)).await))
}

/// Applies the rules and the spam policy.
fn apply_spam_policy(domain: &mut Domain, change: &DomainChange) -> Result<()> {
    if let Some(rules) = &change.rules {
        domain.rules = rules.clone().unwrap_or_default();
    }
    let policy = &mut domain.policy;
    policy.dmarc_fail = change.dmarc_fail.unwrap_or(policy.dmarc_fail);
    let own_domain = change.own_domain_unauthenticated;
    policy.own_domain_unauthenticated = own_domain.unwrap_or(policy.own_domain_unauthenticated);
    policy.listed_clients = change.listed_clients.unwrap_or(policy.listed_clients);
    if let Some(score) = change.junk_score {
        policy.junk_score_tenths = score.map(junk_score_tenths).transpose()?;
    }
    Ok(())
}

/// Applies the settings for age limits, quarantine, phishing and the footer.
fn apply_content_settings(domain: &mut Domain, change: &DomainChange) -> Result<()> {
    if let Some(limits) = &change.age_limits {
        domain.age_limits = limits.clone().unwrap_or_default();
    }
    if let Some(score) = change.quarantine_score {
        domain.quarantine_score_tenths = score.map(junk_score_tenths).transpose()?;
    }
    if let Some(footer) = &change.footer {
        domain.footer.clone_from(footer);
    }
    domain.quarantine_days = change.quarantine_days.unwrap_or(domain.quarantine_days);
    domain.phishing_checks = change.phishing_checks.unwrap_or(domain.phishing_checks);
    domain.mark_external = change.mark_external.unwrap_or(domain.mark_external);
    Ok(())
}

/// Validates a change as far as is possible without loading the domain.
fn check_change(state: &ApiState, caller: &Caller, change: &DomainChange) -> ApiResult<()> {
    let for_server = [
        ("quota_octets", change.quota_octets.is_some()),
        ("enabled", change.enabled.is_some()),
        ("relay_to", change.relay_to.is_some()),
        ("any_recipient", change.any_recipient.is_some()),
        ("journal", change.journal.is_some()),
        ("subdomains", change.subdomains.is_some()),
    ];
    if let Some((field, _)) = for_server.into_iter().find(|(_, is_set)| *is_set && !caller.is_server_admin())
    {
        return Err(
            ApiError::forbidden(format!("only server administrators may change {field}")).in_field(field)
        );
    }
    if matches!(change.mta_sts, Some(Some(_))) && !state.has_client_setup {
        let text = "MTA-STS policies are served by HTTPS: set public.https first";
        return Err(ApiError::invalid(text).in_field("mta_sts"));
    }
    change.junk_score.flatten().map(junk_score_tenths).transpose().in_field("junk_score")?;
    change.quarantine_score.flatten().map(junk_score_tenths).transpose().in_field("quarantine_score")?;
    change.quarantine_days.map(check_quarantine_days).transpose().in_field("quarantine_days")?;
    change.footer.iter().flatten().try_for_each(|footer| check_footer(footer)).in_field("footer")?;
    change.trash_days.flatten().map(check_trash_days).transpose().in_field("trash_days")?;
    change.personal_aliases.map(check_personal_aliases).transpose().in_field("personal_aliases").map(drop)
}

fn junk_score_tenths(score: f64) -> Result<u32> {
    match (1.0..=100.0).contains(&score) {
        true => Ok((score * 10.0).round() as u32),
        false => Err(Error::Invalid(format!("junk score {score} must be from 1 to 100").into())),
    }
}

/// Deletes a domain. Reports progress, because the domain may have many accounts.
pub(in crate::http) async fn delete(
    state: Context,
    name: ApiPath<DomainName>,
    query: ApiQuery<DeleteDomainQuery>,
    if_match: IfMatch,
) -> ApiResult<Lines<WithPropagation<DeletedView>>> {
    let state = state.0;
    let name = name.0;
    let domain = load_or_404(&state, &name).await?.name.clone();
    if domain != name {
        return Err(ApiError::invalid(format!("{name} is an alias of the domain {domain}")));
    }
    let guarded = state.directory.only_if(if_match.0);
    // If no accounts are to be deleted, the deletion is quick. It then runs before the response starts, so
    // that an error can still set the HTTP status.
    if !query.0.accounts {
        let deleted = delete_empty(&state, &guarded, &name, 0).await?;
        return Ok(progress_response(async move |_| Ok(deleted)));
    }
    guarded.check_domain_precondition(&name).await?;
    Ok(progress_response(async move |progress| {
        check_none_held(&state, &name).await?;
        let accounts = delete_accounts(&state, &name, &progress).await?;
        delete_empty(&state, &state.directory, &name, accounts).await
    }))
}

/// Deletes a domain that has no accounts left. `accounts` is the number deleted, for the reply and the log.
async fn delete_empty(
    state: &ApiState,
    directory: &Directory,
    name: &DomainName,
    accounts: u64,
) -> ApiResult<WithPropagation<DeletedView>> {
    let domain = load_or_404(state, name).await?;
    let names = state.dkim.names(&domain).await?;
    directory.delete_domain(name).await?;
    state.dkim.withdraw(&domain, &names).await;
    state.doctor.forget(name).await;
    crate::http::scim::forget_domain(state, name).await;
    tracing::info!(domain = %name, accounts, "domain deleted");
    Ok(WithPropagation { what: DeletedView { deleted_accounts: accounts }, in_force: state.in_force().await })
}

/// Fails if an account of the domain is under a legal hold.
async fn check_none_held(state: &ApiState, name: &DomainName) -> ApiResult<()> {
    let mut after = None;
    loop {
        let page = state.directory.accounts(name, after.as_deref(), ADMIN_PAGE_ITEMS).await?;
        for account in &page.items {
            state.administration.check_not_held(account).await?;
        }
        after = page.next;
        if after.is_none() {
            return Ok(());
        }
    }
}

/// Deletes all accounts of the domain and reports progress. Returns the number of deleted accounts.
async fn delete_accounts(state: &ApiState, name: &DomainName, progress: &Progress) -> ApiResult<u64> {
    let mut deleted = 0;
    loop {
        let page = state.directory.accounts(name, None, ADMIN_PAGE_ITEMS).await?;
        if page.items.is_empty() {
            return Ok(deleted);
        }
        for account in page.items {
            state.administration.check_not_held(&account).await?;
            state.directory.delete_account(account.id).await?;
            deleted += 1;
        }
        progress.done(deleted).await;
    }
}
