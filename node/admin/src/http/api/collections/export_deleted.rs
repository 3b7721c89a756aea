//! Handler that exports the deleted and overwritten events, tasks or contacts of an account that are still kept.

use std::io;
use std::sync::Arc;

use axum::body::Body;
use axum::http::header;
use axum::response::IntoResponse as _;
use futures::{TryStreamExt as _, stream};
use sterna_gateway_contacts::file::append;
use sterna_gateway_net::budget::{self, Reservation};
use sterna_node_api::DeletedExportQuery;
use sterna_node_groupware::{CollectionKind, Retained};
use sterna_storage_types::Address;

use crate::http::api::account::load_or_404;
use crate::http::caller::{Caller, SignedIn};
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiPath, ApiQuery};
use crate::http::reply::Messages;
use crate::http::session;
use crate::http::state::{ApiState, Context};

/// An export that is being sent.
struct Export {
    state: Arc<ApiState>,
    /// `None` for the admin token.
    signed_in: Option<Arc<SignedIn>>,
    objects: Retained,
    /// The memory of the object that is being sent.
    memory: Option<Reservation>,
}

/// Streams the objects as they are stored, one after another, since several can have one UID. The admin token also
/// gets what is recalled. After an error the response is cut off.
pub(crate) async fn export(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    query: ApiQuery<DeletedExportQuery>,
) -> ApiResult<Messages> {
    let owner = load_or_404(&state, &address).await?.id;
    let kind = if query.contacts { CollectionKind::AddressBook } else { CollectionKind::Calendar };
    let export = Export {
        signed_in: caller.signed_in().cloned(),
        objects: state.groupware.retained(owner, kind, matches!(caller, Caller::Token)),
        memory: None,
        state: state.0,
    };
    let pieces = stream::try_unfold(export, |export| budget::long_work(next_piece(export)));
    let pieces = pieces.map_err(|error| io::Error::other(error.to_string()));
    let headers = [(header::CONTENT_TYPE, "application/octet-stream"), (header::CACHE_CONTROL, "no-store")];
    Ok(Messages((headers, Body::from_stream(pieces)).into_response()))
}

async fn next_piece(mut export: Export) -> ApiResult<Option<(Vec<u8>, Export)>> {
    if let Some(signed_in) = &export.signed_in
        && !session::is_open(&export.state, signed_in).await?
    {
        return Err(ApiError::unauthorized());
    }
    drop(export.memory.take());
    let Some((octets, memory)) = export.objects.read().await? else { return Ok(None) };
    export.memory = Some(memory);
    let mut piece = Vec::new();
    append(&mut piece, &octets);
    Ok(Some((piece, export)))
}
