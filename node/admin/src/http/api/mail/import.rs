//! Handlers that create many accounts or aliases in one request.

use axum::Json;
use sterna_node_api::{
    AliasView, ImportView, ImportedAccountView, ImportedAliasesView, RefusedView, WithPropagation,
};
use sterna_node_provision::administration::imported_account;
use sterna_storage_directory::{AccountCreation, Alias};

use crate::http::admission::admit_new;
use crate::http::author::Author;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::ApiJson;
use crate::http::reply::{AuditObjects, Naming};
use crate::http::state::Context;

/// Creates the accounts that do not exist yet. An invalid account does not affect the other accounts, and the
/// same request can be repeated.
pub(crate) async fn accounts(
    state: Context,
    author: Author,
    given: ApiJson<Vec<ImportedAccountView>>,
) -> ApiResult<Naming<Json<WithPropagation<ImportView>>>> {
    let mut view = ImportView::default();
    let mut places = Vec::new();
    let mut new = Vec::new();
    for (place, one) in given.0.into_iter().enumerate() {
        match imported_account(one) {
            Ok(account) => {
                places.push(place);
                new.push(account);
            }
            Err(error) => view.refused.push(refused(place, error.into())),
        }
    }
    let addresses: Vec<String> = new.iter().map(|new| new.address.to_string()).collect();
    let outcomes = state.administration.import_accounts(new).await?;
    let made = addresses
        .into_iter()
        .zip(&outcomes)
        .filter(|(_, outcome)| matches!(outcome, Ok(AccountCreation::Made(_))));
    let made = AuditObjects(made.map(|(address, _)| address).collect());
    let mut ids = Vec::new();
    for (place, outcome) in places.into_iter().zip(outcomes) {
        match outcome {
            Ok(AccountCreation::Made(id)) => ids.push(id),
            Ok(AccountCreation::Existed) => view.existed += 1,
            Err(error) => view.refused.push(refused(place, error.into())),
        }
    }
    view.made = ids.len() as u64;
    admit_new(&state, &author, &ids).await;
    view.refused.sort_by_key(|refused| refused.place);
    tracing::info!(
        made = view.made,
        existed = view.existed,
        refused = view.refused.len(),
        "accounts imported"
    );
    Ok(Naming(made, state.changed(view).await))
}

pub(crate) async fn aliases(
    state: Context,
    author: Author,
    given: ApiJson<Vec<AliasView>>,
) -> ApiResult<Json<WithPropagation<ImportedAliasesView>>> {
    let aliases: Vec<Alias> = given.0.into_iter().map(Alias::from).collect();
    let outcomes = state.administration.import_aliases(author.caller.actor(), aliases.clone()).await?;
    let mut view = ImportedAliasesView::default();
    let mut made = Vec::new();
    for (place, (alias, outcome)) in aliases.into_iter().zip(outcomes).enumerate() {
        match outcome {
            Ok(()) => made.push(alias),
            Err(error) => view.refused.push(refused(place, error.into())),
        }
    }
    author.record_aliases(&state, "POST /aliases/import", &made).await;
    Ok(state.changed(view).await)
}

fn refused(place: usize, failure: ApiError) -> RefusedView {
    RefusedView { place, error: failure.into_view() }
}
