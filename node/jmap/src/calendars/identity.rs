//! `ParticipantIdentity/get`, `ParticipantIdentity/changes` and `ParticipantIdentity/set`: the addresses of an
//! account. They follow the directory, so a client whose state is old must fetch them again.

use serde_json::{Map, Value, json};

use crate::objects::{ChangesArguments, GetArguments, SetArguments, SetResults};
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids::account;
use crate::request::{Request, arguments};
use crate::store::state;

/// Returns the calendar addresses of the request's account, the main one first.
pub(super) async fn addresses(request: &Request<'_>) -> MethodResult<Vec<String>> {
    let addresses = request.groupware().calendar_addresses(&request.account).await?;
    Ok(addresses.iter().map(|address| format!("mailto:{address}").to_ascii_lowercase()).collect())
}

/// Returns the identities and their state.
async fn identities(request: &Request<'_>) -> MethodResult<(Vec<Map<String, Value>>, String)> {
    // A personal alias hides its account from others.
    let most = if request.id() == request.user.id { usize::MAX } else { 1 };
    let identity = |(place, address): (usize, String)| {
        let id = format!("P{}", &blake3::hash(address.as_bytes()).to_hex()[..16]);
        let values = [json!(id), json!(request.account.name), json!(address), json!(place == 0)];
        PROPERTIES.map(str::to_owned).into_iter().zip(values).collect()
    };
    let list: Vec<_> = addresses(request).await?.into_iter().take(most).enumerate().map(identity).collect();
    let state = state::of_content(&list);
    Ok((list, state))
}

const PROPERTIES: [&str; 4] = ["id", "name", "calendarAddress", "isDefault"];

pub(crate) async fn get(request: &Request<'_>, given: Value) -> MethodResult {
    let given: GetArguments = arguments(given)?;
    given.check(&PROPERTIES)?;
    let (list, state) = identities(request).await?;
    Ok(given.select(&account(request.id()), &state, list))
}

pub(crate) async fn changes(request: &Request<'_>, given: Value) -> MethodResult {
    let ChangesArguments { since_state, .. } = ChangesArguments::parse(given)?;
    match since_state == identities(request).await?.1 {
        true => Ok(state::no_changes(&account(request.id()), &since_state)),
        false => Err(MethodError::new(ErrorType::CannotCalculateChanges)),
    }
}

pub(crate) async fn set(request: &Request<'_>, given: Value) -> MethodResult {
    let given: SetArguments = arguments(given)?;
    let (_, state) = identities(request).await?;
    given.check(&state)?;
    let results = SetResults::forbidding(given, "these are the addresses of the account");
    Ok(results.into_value(&account(request.id()), &state, &state))
}
