//! Handler that imports an `.ics`, `.vcf` or `.csv` file into a collection.

use axum::Json;
use axum::body::Body;
use sterna_gateway_net::budget::{self, Reservation};
use sterna_node_api::{CollectionKindView, ImportFailureView, ObjectImportQuery, ObjectImportView};
use sterna_node_groupware::{Imported, OBJECT_OCTETS};
use sterna_node_import::collections::objects::{self, SourceObject};
use sterna_node_import::source::Unreadable;
use sterna_storage_types::Address;

use super::view;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiPath, ApiQuery};
use crate::http::metering;
use crate::http::state::Context;
use crate::mail_imports::collections::kind_view;

/// Maximum size of the file in one request.
///
/// Past the limit: the console does not import a larger `.ics` or `.vcf` file: `413`.
const OBJECT_IMPORT_OCTETS: usize = 8 << 20;
/// Maximum objects in one imported file.
///
/// Past the limit: the console does not import the file: `413`.
const OBJECT_IMPORT_OBJECTS: usize = 10_000;
/// Maximum size of the objects of one imported file. Each gets a copy of its time zones.
///
/// Past the limit: the console does not import the file: `413`.
const OBJECT_IMPORT_SPLIT_OCTETS: usize = 32 << 20;
/// Maximum failures that a response names.
///
/// Past the limit: further objects that such an import leaves out are only counted.
const OBJECT_IMPORT_FAILURES: usize = 100;

pub(crate) async fn import(
    state: Context,
    path: ApiPath<(Address, String)>,
    query: ApiQuery<ObjectImportQuery>,
    body: Body,
) -> ApiResult<Json<ObjectImportView>> {
    let mut memory = state.budget.empty_reservation();
    let file = metering::receive(body, OBJECT_IMPORT_OCTETS, &mut memory).await?;
    let key = view::key_at(&state, &path.0).await?;
    let kind = kind_view(view::load(&state, key).await?.kind);
    metering::grow(&mut memory, 4 * file.len()).await?;
    let file = budget::compute(|| objects::decode_upload(&file)).await;
    let needed = 4 * file.len() + objects::memory_octets(kind, &file) + OBJECT_OCTETS;
    metering::grow(&mut memory, needed).await?;
    let mut result = ObjectImportView::default();
    let mut split_memory = state.budget.empty_reservation();
    let found = budget::compute(|| split(kind, &file, &mut split_memory, &mut result)).await?;
    memory.shrink_to(4 * file.len());
    let texts: Vec<&str> = found.iter().map(|object| object.text.as_str()).collect();
    for (object, outcome) in found.iter().zip(state.groupware.import(key, &texts, query.replace).await?) {
        match outcome {
            Ok(Imported::Created) => result.copied += 1,
            Ok(Imported::Updated) => result.updated += 1,
            Ok(Imported::Known) => result.existed += 1,
            Ok(Imported::Elsewhere) => {
                result.existed += 1;
                if result.elsewhere.len() < OBJECT_IMPORT_FAILURES {
                    result.elsewhere.push(object.title.clone());
                }
            }
            Ok(Imported::Conflict) => {
                fail(
                    &mut result,
                    &object.title,
                    "it was changed both at the source and here: the version here stays",
                );
            }
            Err(error) => fail(&mut result, &object.title, &error.to_string()),
        }
    }
    let ObjectImportView { copied, updated, failed, .. } = result;
    tracing::info!(account = %path.0.0, copied, updated, failed, "calendar objects or contacts imported");
    Ok(Json(result))
}

/// Returns the valid objects of a file, and adds the others to `result`.
fn split(
    kind: CollectionKindView,
    file: &[u8],
    memory: &mut Reservation,
    result: &mut ObjectImportView,
) -> ApiResult<Vec<SourceObject>> {
    let mut found = Vec::new();
    let mut octets = 0;
    for (index, object) in objects::split(kind, file).enumerate() {
        if index >= OBJECT_IMPORT_OBJECTS || octets > OBJECT_IMPORT_SPLIT_OCTETS {
            let text =
                "the file has too many objects for one request: split it, or use `sterna import calendars`";
            return Err(ApiError::too_large(text));
        }
        match object {
            Ok(object) => {
                octets += object.text.capacity() + 4 * size_of::<SourceObject>() + object.title.capacity();
                memory.try_grow_to(octets).map_err(|error| ApiError::unavailable(error.to_string()))?;
                found.push(SourceObject { unknown_zones: Vec::new(), ..object });
            }
            Err(Unreadable { name, reason }) => fail(result, &name, &reason),
        }
    }
    Ok(found)
}

fn fail(result: &mut ObjectImportView, name: &str, reason: &str) {
    result.failed += 1;
    if result.failures.len() < OBJECT_IMPORT_FAILURES {
        result.failures.push(ImportFailureView { name: name.to_owned(), reason: reason.to_owned() });
    }
}
