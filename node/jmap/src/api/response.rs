//! The HTTP response with the session object, or with the results of method calls.

use std::ops::RangeInclusive;

use axum::body::{Body, Bytes};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use sterna_gateway_net::gzip;

use crate::protocol::request_budget::{RequestBudget, in_pieces};

/// The lengths of the texts that are compressed. A shorter one gains little, and a longer one takes too long for a turn.
const COMPRESSED_LENGTHS: RangeInclusive<usize> = 512..=(1 << 20);

/// The memory of the encoder's tables and buffers.
const ENCODER_MEMORY: usize = 512 << 10;

/// Returns the response for a JSON text. Without memory for the encoder, the text is sent as it is.
pub(super) async fn json(budget: &RequestBudget, text: Bytes, may_compress: bool) -> Response {
    if may_compress
        && COMPRESSED_LENGTHS.contains(&text.len())
        && let Ok(held) = budget.hold_if_free(ENCODER_MEMORY + 2 * text.len()).await
    {
        let compressed = gzip::quick(&text);
        drop(text);
        let body = held.attach(compressed);
        budget.trim().await;
        return ([(header::CONTENT_ENCODING, "gzip")], streamed(body)).into_response();
    }
    streamed(text)
}

fn streamed(octets: Bytes) -> Response {
    let length = [(header::CONTENT_LENGTH, octets.len().to_string())];
    let body = Body::from_stream(futures::stream::iter(in_pieces(octets).map(Ok::<_, std::io::Error>)));
    ([(header::CONTENT_TYPE, "application/json")], length, body).into_response()
}
