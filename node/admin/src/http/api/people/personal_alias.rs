//! Handlers for the aliases that accounts create for themselves.

use std::time::Duration;

use axum::Json;
use sterna_node_api::{Empty, NewPersonalAliasView, PersonalAliasView, PersonalAliasesView, WithPropagation};
use sterna_storage_directory::PersonalAlias;
use sterna_storage_types::{Address, Timestamp};

use crate::http::api::account::load_or_404;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiJson, ApiPath};
use crate::http::reply::Created;
use crate::http::state::Context;

/// Maximum length of the name at the start of a personal alias, in octets. The name and the random part
/// together must fit into the local part of an address.
///
/// Past the limit: the admin API rejects the alias: `400`.
pub(crate) const PERSONAL_ALIAS_NAME_OCTETS: usize = 32;
/// Maximum lifetime of a personal alias that has an expiry date, in days.
///
/// Past the limit: the admin API rejects the alias: `400`.
const PERSONAL_ALIAS_DAYS: u32 = 3650;

/// Letters and digits that are not easily mistaken for one another.
const SYMBOLS: &[u8] = b"abcdefghjkmnpqrstuvwxyz23456789";
/// Length of the random part of an address: about 40 bits.
const RANDOM_SYMBOLS: usize = 8;

pub(crate) async fn list(state: Context, address: ApiPath<Address>) -> ApiResult<Json<PersonalAliasesView>> {
    let account = load_or_404(&state, &address).await?;
    let allowed =
        state.directory.domain_by_id(account.domain).await?.map_or(0, |domain| domain.personal_aliases);
    let items = state.directory.personal_aliases(account.id).await?.into_iter().map(Into::into).collect();
    Ok(Json(PersonalAliasesView { items, allowed }))
}

pub(crate) async fn create(
    state: Context,
    address: ApiPath<Address>,
    given: ApiJson<NewPersonalAliasView>,
) -> ApiResult<Created<WithPropagation<PersonalAliasView>>> {
    let account = load_or_404(&state, &address).await?;
    let NewPersonalAliasView { name, days } = given.0;
    let most = PERSONAL_ALIAS_DAYS;
    if days.is_some_and(|days| !(1..=most).contains(&days)) {
        return Err(ApiError::invalid(format!("an alias lasts 1 to {most} days")).in_field("days"));
    }
    let expires = days.map(|days| Timestamp::now().plus(Duration::from_secs(24 * 60 * 60) * days));
    let address = Address::new(&local_part(&name.unwrap_or_default())?, account.address.domain().clone());
    let alias = PersonalAlias { address: address.map_err(ApiError::internal)?, expires };
    state.directory.create_personal_alias(account.id, &alias).await?;
    tracing::info!(account = %account.address, alias = %alias.address, days, "personal alias created");
    Ok(Created(state.changed(PersonalAliasView::from(alias)).await))
}

/// Returns `name` with a random suffix. Without the suffix, an account could take over mail that is meant for
/// a former colleague or for the catch-all. It could also claim `admin@`, to which certificate authorities
/// send their challenges.
fn local_part(name: &str) -> ApiResult<String> {
    let most = PERSONAL_ALIAS_NAME_OCTETS;
    if name.len() > most || !name.bytes().all(|octet| octet.is_ascii_alphanumeric()) {
        let text = format!("the name of an alias may have at most {most} ASCII letters and digits");
        return Err(ApiError::invalid(text).in_field("name"));
    }
    let symbol = |_| char::from(SYMBOLS[rand::random_range(0..SYMBOLS.len())]);
    let random: String = (0..RANDOM_SYMBOLS).map(symbol).collect();
    Ok(if name.is_empty() { random } else { format!("{}.{random}", name.to_ascii_lowercase()) })
}

pub(crate) async fn delete(
    state: Context,
    path: ApiPath<(Address, Address)>,
) -> ApiResult<Json<WithPropagation<Empty>>> {
    let (address, alias) = path.0;
    let account = load_or_404(&state, &address).await?;
    state.directory.delete_personal_alias(&account, &alias).await?;
    tracing::info!(account = %account.address, %alias, "personal alias deleted");
    Ok(state.changed(Empty {}).await)
}
