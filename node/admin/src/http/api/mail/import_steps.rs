//! Handler that runs a step of `sterna import`.

use axum::Json;
use axum::body::Body;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::{Buf as _, Bytes};
use sterna_gateway_net::budget::Reservation;
use sterna_node_api::ImportAnswerView;
use sterna_node_import::copy::IMPORT_STEP_OCTETS;
use sterna_storage_kv::record::Record as _;
use sterna_storage_mail::mailstore::ImportStep;
use sterna_storage_types::Address;

use super::mail_import::{exhausted, receive};
use crate::http::api::account::load_or_404;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::ApiPath;
use crate::http::state::Context;
use crate::mail_imports::steps::{offers_with_texts, run};
use crate::mail_imports::storing::IMPORT_MEMORY_TIMEOUT;

/// Memory for a decoded step, as a multiple of its length. A difference of two octets takes the most.
const STEP_EXPANSION: usize = 96;
/// Memory for an answer and its encodings.
const ANSWER_OCTETS: usize = 4 << 20;

/// Runs one step of `sterna import`.
pub(crate) async fn step(
    state: Context,
    address: ApiPath<Address>,
    body: Body,
) -> ApiResult<Json<ImportAnswerView>> {
    let account = load_or_404(&state, &address).await?;
    let (octets, mut held) = receive(&state, body).await?;
    let (step, texts) = split(octets, &mut held).await?;
    let answer = run(&state.importing(), &account, step, texts).await?;
    Ok(Json(ImportAnswerView { answer: STANDARD.encode(answer.encode()) }))
}

/// Splits a request into its step and its texts. Adds the memory for the step and its answer to `held`.
async fn split(mut octets: Bytes, held: &mut Reservation) -> ApiResult<(ImportStep, Vec<Bytes>)> {
    let short = || ApiError::invalid("its text is shorter than announced");
    let all_octets = octets.len();
    let length = u32::from_be_bytes(*octets.first_chunk().ok_or_else(short)?) as usize;
    if length > IMPORT_STEP_OCTETS {
        let message = format!("an import request may have at most {IMPORT_STEP_OCTETS} octets");
        return Err(ApiError::too_large(message));
    }
    octets.advance(4);
    let needed = all_octets + (length * STEP_EXPANSION).max(ANSWER_OCTETS);
    held.grow_to(needed, IMPORT_MEMORY_TIMEOUT).await.map_err(exhausted)?;
    let step = ImportStep::decode(octets.get(..length).ok_or_else(short)?);
    let step = step.map_err(|_| ApiError::invalid("the step is damaged, or is that of another release"))?;
    octets.advance(length);
    let mut texts = Vec::new();
    for (_, offer) in offers_with_texts(&step) {
        let length = usize::try_from(offer.octets).ok().filter(|length| *length <= octets.len());
        texts.push(octets.split_to(length.ok_or_else(short)?));
    }
    Ok((step, texts))
}
