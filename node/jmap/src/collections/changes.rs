//! States and `/changes` of collections and of their objects (RFC 8620 §5.2).

use serde_json::Value;
use sterna_node_groupware::{Changes, ChangesSince, CollectionKind, States};

use super::ids;
use crate::objects::{ChangesArguments, object_of};
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids::account;
use crate::request::Request;

/// Returns the states of the request's account. Read them before the objects that they describe.
pub(crate) async fn states(request: &Request<'_>, kind: CollectionKind) -> MethodResult<States> {
    Ok(request.groupware().states(request.user.id, request.id(), kind).await?)
}

pub(crate) async fn of_collections(
    request: &Request<'_>,
    kind: CollectionKind,
    arguments: Value,
) -> MethodResult {
    let ChangesArguments { since_state, most } = ChangesArguments::parse(arguments)?;
    let changes =
        request.groupware().collection_changes(request.user.id, request.id(), kind, &since_state).await?;
    // Collections have no states in between.
    if changes.created.len() + changes.updated.len() + changes.destroyed.len() > most {
        return Err(MethodError::new(ErrorType::CannotCalculateChanges));
    }
    Ok(response(request, since_state, changes, ids::collection))
}

pub(crate) async fn of_objects(
    request: &Request<'_>,
    kind: CollectionKind,
    arguments: Value,
) -> MethodResult {
    let ChangesArguments { since_state, most } = ChangesArguments::parse(arguments)?;
    let since = ChangesSince { kind, state: &since_state, limit: most };
    let changes = request.groupware().object_changes(request.user.id, request.id(), since).await?;
    Ok(response(request, since_state, changes, ids::object))
}

fn response<I>(request: &Request<'_>, old: String, changes: Changes<I>, id: fn(I) -> String) -> Value {
    let list = |ids: Vec<I>| ids.into_iter().map(id).collect::<Value>();
    object_of([
        ("accountId", account(request.id()).into()),
        ("oldState", old.into()),
        ("newState", changes.state.into()),
        ("hasMoreChanges", changes.has_more.into()),
        ("created", list(changes.created)),
        ("updated", list(changes.updated)),
        ("destroyed", list(changes.destroyed)),
    ])
}
