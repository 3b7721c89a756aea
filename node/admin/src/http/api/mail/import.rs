//! Handler that creates many accounts in one request.

use axum::Json;
use sterna_node_api::{ImportView, ImportedAccountView, RefusedView, WithPropagation, into_addresses};
use sterna_storage_directory::{AccountCreation, NewAccount};

use crate::http::api::account::check_password_hash;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::ApiJson;
use crate::http::reply::{AuditObjects, Naming};
use crate::http::state::Context;

/// Creates the accounts that do not exist yet. An invalid account does not affect the other accounts, and the
/// same request can be repeated.
pub(in crate::http) async fn accounts(
    state: Context,
    given: ApiJson<Vec<ImportedAccountView>>,
) -> ApiResult<Naming<Json<WithPropagation<ImportView>>>> {
    let mut view = ImportView::default();
    let mut places = Vec::new();
    let mut new = Vec::new();
    for (place, one) in given.0.into_iter().enumerate() {
        let ImportedAccountView { address, name, password_hash, quota_octets, forward, enabled } = one;
        match check_password_hash(password_hash) {
            Ok(password_hash) => {
                places.push(place);
                let address = address.into_inner();
                let forward = into_addresses(forward);
                new.push(NewAccount {
                    name,
                    password_hash,
                    quota_octets,
                    forward,
                    enabled,
                    ..NewAccount::at(address)
                });
            }
            Err(failure) => view.refused.push(refused(place, failure)),
        }
    }
    let mail = &state.mail;
    let mailboxes = |accounts: Vec<_>| async move { mail.add_accounts(&accounts).await };
    let addresses: Vec<String> = new.iter().map(|new| new.address.to_string()).collect();
    let outcomes = state.directory.create_accounts(new, mailboxes).await?;
    let made = addresses
        .into_iter()
        .zip(&outcomes)
        .filter(|(_, outcome)| matches!(outcome, Ok(AccountCreation::Made(_))));
    let made = AuditObjects(made.map(|(address, _)| address).collect());
    for (place, outcome) in places.into_iter().zip(outcomes) {
        match outcome {
            Ok(AccountCreation::Made(_)) => view.made += 1,
            Ok(AccountCreation::Existed) => view.existed += 1,
            Err(error) => view.refused.push(refused(place, error.into())),
        }
    }
    view.refused.sort_by_key(|refused| refused.place);
    tracing::info!(
        made = view.made,
        existed = view.existed,
        refused = view.refused.len(),
        "accounts imported"
    );
    Ok(Naming(made, state.changed(view).await))
}

fn refused(place: usize, failure: ApiError) -> RefusedView {
    RefusedView { place, error: failure.into_view() }
}
