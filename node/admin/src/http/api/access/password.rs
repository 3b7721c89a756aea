//! Handler that lets users change their own password.

use axum::Json;
use axum::extract::Extension;
use sterna_gateway_net::http_client::Client;
use sterna_node_api::{Empty, PasswordChange, WithPropagation};
use sterna_storage_directory::Account;
use sterna_storage_types::{Address, Error, Secret};

use crate::http::api::account::load_or_404;
use crate::http::caller::Caller;
use crate::http::confirmation::Confirmation;
use crate::http::error::{ApiError, ApiResult, InField as _};
use crate::http::extract::{ApiJson, ApiPath};
use crate::http::session;
use crate::http::state::Context;

const EXTERNAL_PASSWORD: &str = "this server does not store the password of this account: \
    change it in your organization's directory, or ask an administrator";

/// Changes the password of an account after checking the current one. Ends all other sessions of the account.
/// Refuses an account that has its password in LDAP or SQL. For such an account, a local password would
/// override the external password, and would keep working after the user is disabled in the external
/// directory.
pub(crate) async fn change(
    state: Context,
    caller: Caller,
    Extension(client): Extension<Client>,
    address: ApiPath<Address>,
    given: ApiJson<PasswordChange>,
) -> ApiResult<Json<WithPropagation<Empty>>> {
    let PasswordChange { current, new, was_given } = given.0;
    let account = load_or_404(&state, &address).await?;
    if state.authenticator.has_external_password(&account) {
        return Err(ApiError::forbidden(EXTERNAL_PASSWORD));
    }
    // Whoever has chosen the current password also knows a new one that is the same.
    let is_another = new != current;
    let confirmation =
        Confirmation { password: Some(current), code: None, source: client.peer.ip(), is_setup: true };
    let confirmed = confirmation.check_password(&state, &account).await.in_field("current")?;
    if caller.session().is_some() {
        state.administration.check_chosen_password(&new, &account.address, &account.name).in_field("new")?;
    }
    let stored =
        state.administration.hash_password(&account.address, Secret::new(new)).await.in_field("new")?;
    let change = |account: &mut Account| {
        // Check again for an external password: an administrator may have removed the local password in the
        // meantime, so that the LDAP or SQL password now applies.
        if state.authenticator.has_external_password(account) {
            return Err(Error::Invalid(EXTERNAL_PASSWORD.into()));
        }
        // A request that is under way must not undo an administrator's reset.
        if account.password_hash.as_ref().map(Secret::expose)
            != confirmed.password_hash.as_ref().map(Secret::expose)
        {
            return Err(Error::Denied("the password was changed meanwhile".into()));
        }
        account.password_hash = Some(stored.hash.clone());
        if is_another {
            account.password_origin = account.password_origin.after_change();
        }
        account.scram.extend(stored.scram.clone());
        Ok(())
    };
    let account = match was_given {
        true => state.directory.replace_given_password(account.id, change).await?,
        false => state.directory.update_account(account.id, change).await?,
    };
    tracing::info!(account = %account.address, "password changed by its owner");
    if let Some(session) = caller.session() {
        // The account was read after the change, and may have an administrator's newer password already.
        let account = Account { password_hash: Some(stored.hash.clone()), ..Account::clone(&account) };
        session::renew(&state, &account, session).await?;
    }
    let changed = state.changed(Empty {}).await;
    state.administration.finish_password_change(&confirmed).await;
    Ok(changed)
}
