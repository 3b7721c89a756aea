//! `Identity/get` and the other `Identity` methods (RFC 8621 §6): the addresses of the account. Identities
//! cannot be changed, because their names and signatures come from the account.

use serde_json::{Map, Value, json};
use sterna_storage_stores::directory::DIRECTORY_PAGE_ITEMS;
use sterna_storage_types::Address;

use crate::objects::{ChangesArguments, GetArguments, SetArguments, SetResults};
use crate::protocol::error::{MethodError, MethodResult, SetError};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids;
use crate::request::{Request, arguments};
use crate::store::state;

/// Maximum records of the directory that are read for one page of a search. If none of these records matches,
/// the page is empty although more pages may follow.
pub const ADMIN_SEARCHED_RECORDS: usize = 20_000;

/// An address from which the account sends.
#[derive(Debug, Clone)]
pub(crate) struct Identity {
    pub(crate) id: String,
    pub(crate) address: Address,
}

/// Returns the account's address, then the aliases that deliver to the account.
pub(crate) async fn identities(request: &Request<'_>) -> MethodResult<Vec<Identity>> {
    let directory = &request.context.services.directory;
    let own = &request.account.address;
    let mut addresses = vec![own.clone()];
    let mut after = None;
    for _ in 0..ADMIN_SEARCHED_RECORDS / DIRECTORY_PAGE_ITEMS {
        request.budget.pause().await;
        let page = directory.aliases(own.domain(), after.as_deref(), DIRECTORY_PAGE_ITEMS).await?;
        addresses.extend(
            page.items.into_iter().filter(|alias| alias.targets.contains(own)).map(|alias| alias.address),
        );
        after = page.next;
        if after.is_none() {
            break;
        }
    }
    let identity = |address: Address| {
        let hash = blake3::hash(address.to_string().to_lowercase().as_bytes()).to_hex();
        Identity { id: format!("I{}", &hash[..16]), address }
    };
    Ok(addresses.into_iter().map(identity).collect())
}

const PROPERTIES: [&str; 8] =
    ["id", "name", "email", "replyTo", "bcc", "textSignature", "htmlSignature", "mayDelete"];

async fn objects(request: &Request<'_>) -> MethodResult<Vec<Map<String, Value>>> {
    let object = |identity: Identity| {
        let values = [
            identity.id.into(),
            request.account.name.clone().into(),
            identity.address.to_string().into(),
            Value::Null,
            Value::Null,
            "".into(),
            "".into(),
            false.into(),
        ];
        PROPERTIES.iter().map(|name| (*name).to_owned()).zip(values).collect()
    };
    Ok(identities(request).await?.into_iter().map(object).collect())
}

pub(crate) async fn get(request: &mut Request<'_>, given: Value) -> MethodResult {
    let given: GetArguments = arguments(given)?;
    given.check(&PROPERTIES)?;
    let objects = objects(request).await?;
    let state = state::of_content(&objects);
    Ok(given.select(&ids::account(request.id()), &state, objects))
}

pub(crate) async fn changes(request: &mut Request<'_>, given: Value) -> MethodResult {
    // The response has no ids, so it fits any valid limit.
    let ChangesArguments { since_state, .. } = ChangesArguments::parse(given)?;
    match state::of_content(&objects(request).await?) == since_state {
        true => Ok(state::no_changes(&ids::account(request.id()), &since_state)),
        false => Err(MethodError::new(ErrorType::CannotCalculateChanges)),
    }
}

pub(crate) async fn set(request: &mut Request<'_>, given: Value) -> MethodResult {
    let given: SetArguments = arguments(given)?;
    let state = state::of_content(&objects(request).await?);
    given.check(&state)?;
    let forbidden =
        || SetError::new(ErrorType::Forbidden, "identities are derived from the account's addresses");
    let mut results = SetResults::default();
    for key in given.create.unwrap_or_default().into_iter().map(|(key, _)| key) {
        results.not_created.insert(key, forbidden().into_value());
    }
    given.update.unwrap_or_default().into_iter().for_each(|(id, _)| results.update(id, Err(forbidden())));
    given.destroy.unwrap_or_default().into_iter().for_each(|id| results.destroy(id, Err(forbidden())));
    Ok(results.into_value(&ids::account(request.id()), &state, &state))
}

/// Returns the identity that a client names.
pub(crate) async fn find(request: &Request<'_>, id: Option<&str>) -> Result<Identity, SetError> {
    let all = identities(request).await?;
    let found = all.into_iter().find(|identity| Some(&*identity.id) == id);
    found.ok_or_else(|| SetError::invalid([json!("identityId")], "there is no such identity"))
}
