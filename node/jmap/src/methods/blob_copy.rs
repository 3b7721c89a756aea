//! `Blob/copy` (RFC 8620 §6.3). An upload belongs to its user and is valid in all of that user's accounts, so
//! the copy of a file is an upload.

use std::collections::HashSet;

use futures::TryStreamExt as _;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::blob::count_read;
use crate::accounts;
use crate::objects::JMAP_OBJECTS_IN_SET;
use crate::protocol::error::{MethodError, MethodResult, SetError};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids;
use crate::protocol::rights::Right;
use crate::request::{Request, arguments};
use crate::store::blobs::{BlobId, BlobReader, BlobSource, UPLOAD_BUFFER_OCTETS, store_upload};
use crate::store::folders::Viewer;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Arguments {
    from_account_id: String,
    blob_ids: Vec<String>,
}

pub(crate) async fn copy(request: &Request<'_>, given: Value) -> MethodResult {
    let Arguments { from_account_id, blob_ids } = arguments(given)?;
    if blob_ids.len() > JMAP_OBJECTS_IN_SET {
        return Err(MethodError::new(ErrorType::RequestTooLarge));
    }
    let source = accounts::open_source(
        request.context,
        &request.user,
        Right::ReadMail,
        &from_account_id,
        request.id(),
    )
    .await?;
    let blobs = BlobReader { viewer: Viewer::new(request.user.id, &source), ..request.blobs() };
    let mut copied = Map::new();
    let mut not_copied = Map::new();
    let mut seen = HashSet::new();
    for id in blob_ids.iter().filter(|id| seen.insert(*id)) {
        match Box::pin(copy_one(request, blobs, id)).await {
            Ok(copy) => copied.insert(id.clone(), copy.to_string().into()),
            Err(error) => not_copied.insert(id.clone(), error.into_value()),
        };
    }
    Ok(json!({
        "fromAccountId": from_account_id,
        "accountId": ids::account(request.id()),
        "copied": Some(copied).filter(|map| !map.is_empty()),
        "notCopied": Some(not_copied).filter(|map| !map.is_empty()),
    }))
}

async fn copy_one(request: &Request<'_>, blobs: BlobReader<'_>, id: &str) -> Result<BlobId, SetError> {
    let id = blobs.id(id).ok_or_else(SetError::not_found)?;
    count_read(request, 0)?;
    let blob = blobs.open(&id).await?.ok_or_else(SetError::not_found)?;
    if matches!(id.source, BlobSource::Upload(..)) {
        return Ok(id);
    }
    count_read(request, blob.stored_octets())?;
    let services = &request.context.services;
    let _buffer = request.budget.hold(UPLOAD_BUFFER_OCTETS).await?;
    let mut writer = services.bodies.writer(request.user.domain);
    let mut pieces = blob.stream(&services.budget).await?;
    while let Some(piece) = pieces.try_next().await? {
        writer.write(&piece).await?;
        request.budget.pause().await;
    }
    Ok(store_upload(request.store(), request.user.id, writer).await?)
}
