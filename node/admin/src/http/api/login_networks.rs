//! Validates changes of the networks from which an account or a domain may log in.

use sterna_gateway_login::login_networks::{lists_allow, normalize};
use sterna_storage_directory::{Account, AdminRole, DIRECTORY_PAGE_ITEMS, Domain};

use crate::http::caller::{Caller, SignedIn};
use crate::http::error::{ApiError, ApiResult, InField as _};
use crate::http::state::ApiState;

const FIELD: &str = "login_networks";

/// Returns the list to store for an account, if the request has one.
pub(super) async fn of_account(
    state: &ApiState,
    caller: &Caller,
    account: &Account,
    given: Option<&[String]>,
) -> ApiResult<Option<Vec<String>>> {
    let Some(list) = given.map(normalize).transpose().in_field(FIELD)? else { return Ok(None) };
    if list == account.login_networks {
        return Ok(Some(list));
    }
    if !caller.administers(account.domain) {
        return Err(ApiError::forbidden("only administrators may change login_networks").in_field(FIELD));
    }
    if let Some(own) = caller.signed_in().filter(|own| own.account.id == account.id) {
        let domain = state.directory.domain_by_id(account.domain).await?;
        check_own_access(
            own,
            &list,
            &domain.map(|domain| domain.login_networks.clone()).unwrap_or_default(),
        )?;
    }
    Ok(Some(list))
}

/// Returns the list to store for a domain, if the request has one.
pub(super) async fn of_domain(
    state: &ApiState,
    caller: &Caller,
    domain: &Domain,
    given: Option<&[String]>,
) -> ApiResult<Option<Vec<String>>> {
    let Some(list) = given.map(normalize).transpose().in_field(FIELD)? else { return Ok(None) };
    if let Some(own) = caller.signed_in().filter(|own| own.account.domain == domain.id) {
        check_own_access(own, &own.account.login_networks, &list)?;
    }
    if list != domain.login_networks {
        check_other_administrators(state, caller, domain).await?;
    }
    Ok(Some(list))
}

/// Fails if the domain's list applies to an account with rights that the caller lacks.
async fn check_other_administrators(state: &ApiState, caller: &Caller, domain: &Domain) -> ApiResult<()> {
    if caller.covers(&AdminRole { server: true, mail_access: true, ..AdminRole::default() }) {
        return Ok(());
    }
    let mut after = None;
    loop {
        let roles = state.directory.admin_roles(after, DIRECTORY_PAGE_ITEMS).await?;
        let Some((last, _)) = roles.last() else { return Ok(()) };
        after = Some(*last);
        for (id, role) in &roles {
            if !caller.covers(role)
                && let Some(account) = state.directory.account(*id).await?
                && account.domain == domain.id
                && account.login_networks.is_empty()
                && !caller.covers(&state.directory.effective_admin_role(*id).await?)
            {
                let text =
                    format!("{} has more rights than you, and needs its own list first", account.address);
                return Err(ApiError::forbidden(text).in_field(FIELD));
            }
        }
    }
}

/// Fails if these lists would refuse the caller's next request.
fn check_own_access(own: &SignedIn, of_account: &[String], of_domain: &[String]) -> ApiResult<()> {
    match own.source.filter(|source| !lists_allow(of_account, of_domain, *source)) {
        Some(source) => {
            let text = format!("this would lock you out: add your own address, {source}, to the list");
            Err(ApiError::invalid(text).in_field(FIELD))
        }
        None => Ok(()),
    }
}
