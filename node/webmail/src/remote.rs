//! The requests to other sites that a message asks for: its images, and unsubscribing (RFC 8058). The sender chooses
//! the URLs, so they pass the same guard as webhooks.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use axum::extract::rejection::JsonRejection;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use serde::Deserialize;
use sterna_gateway_net::budget::{Budget, Reservation};
use sterna_gateway_net::guarded_http::{GuardedClient, PostError};
use sterna_storage_types::AccountId;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, timeout};

use crate::context::{Port, User, Webmail};
use crate::problem::Problem;
use crate::rate_limit::RateLimit;

/// Maximum size of a remote image, in octets. Animations in newsletters reach a few MB.
///
/// Past the limit: the remote image is not loaded: `502`.
const WEBMAIL_IMAGE_OCTETS: usize = 10 << 20;
/// Timeout for an image with all its redirects.
///
/// Past the limit: the remote image is not loaded: `502`.
const WEBMAIL_IMAGE_TIMEOUT: Duration = Duration::from_secs(15);
/// How long a request waits for the account's other requests, or for memory.
const WAIT: Duration = Duration::from_secs(10);

const RASTER_TYPES: &str = "image/avif, image/webp, image/png, image/jpeg, image/gif, */*;q=0.1";

#[derive(Deserialize)]
pub(crate) struct Target {
    url: String,
}

/// An image in memory, which stays charged until it has been sent.
struct Image {
    octets: Vec<u8>,
    memory: Reservation,
}

impl AsRef<[u8]> for Image {
    fn as_ref(&self) -> &[u8] {
        &self.octets
    }
}

fn failed(reason: impl Into<String>) -> Problem {
    Problem::new(StatusCode::BAD_GATEWAY, reason)
}

fn refused(error: PostError) -> Problem {
    failed(error.reason)
}

/// Waits until the account may send another request.
async fn admit(
    webmail: &Webmail,
    rate: &RateLimit,
    account: AccountId,
) -> Result<(Arc<GuardedClient>, OwnedSemaphorePermit), Problem> {
    let client = webmail.services.client.as_ref();
    let client = client.ok_or_else(|| failed("a trial copy sends no requests to other sites"))?;
    let too_many = || Problem::new(StatusCode::TOO_MANY_REQUESTS, "too many requests, try again in a minute");
    if !rate.allows(account, Instant::now()) {
        return Err(too_many());
    }
    match timeout(WAIT, webmail.remote_requests.of(account).acquire_owned()).await {
        Ok(Ok(permit)) => Ok((client.load(), permit)),
        _ => Err(too_many()),
    }
}

/// Returns a remote image, with the type that its content has.
pub(crate) async fn image(
    State(port): State<Port>,
    User(login): User,
    target: Result<Json<Target>, JsonRejection>,
) -> Result<Response, Problem> {
    let Json(Target { url }) = target?;
    let webmail = &*port.webmail;
    let (client, _permit) = admit(webmail, &webmail.images, login.account.id).await?;
    let image =
        timeout(WEBMAIL_IMAGE_TIMEOUT, Box::pin(download(&client, &webmail.services.budget, &url))).await;
    let image = image.map_err(|_| failed("the image took too long"))??;
    let media_type = raster_type(&image.octets).ok_or_else(|| failed("the file is not a raster image"))?;
    Ok(([(header::CONTENT_TYPE, media_type)], Bytes::from_owner(image)).into_response())
}

async fn download(client: &GuardedClient, budget: &Budget, url: &str) -> Result<Image, Problem> {
    let too_large = || failed("the image is too large");
    let mut response = client.download(url, RASTER_TYPES).await.map_err(refused)?;
    if response.content_length().is_some_and(|length| length > WEBMAIL_IMAGE_OCTETS as u64) {
        return Err(too_large());
    }
    let mut image = Image { octets: Vec::new(), memory: budget.empty_reservation() };
    while let Some(piece) = response.chunk().await.map_err(|_| failed("the image is incomplete"))? {
        let length = image.octets.len() + piece.len();
        if length > WEBMAIL_IMAGE_OCTETS {
            return Err(too_large());
        }
        if length > image.octets.capacity() {
            let capacity = (length + length / 2).min(WEBMAIL_IMAGE_OCTETS);
            image.memory.grow_to(capacity, WAIT).await.map_err(|_| Problem::unavailable())?;
            image.octets.reserve_exact(capacity - image.octets.len());
        }
        image.octets.extend_from_slice(&piece);
    }
    Ok(image)
}

/// Returns the media type of a raster image, by its signature. SVG can contain scripts, and has none.
fn raster_type(octets: &[u8]) -> Option<&'static str> {
    let has = |at: usize, signature: &[u8]| octets.get(at..).is_some_and(|rest| rest.starts_with(signature));
    let types = [
        ("image/png", has(0, b"\x89PNG\r\n\x1a\n")),
        ("image/jpeg", has(0, b"\xff\xd8\xff")),
        ("image/gif", has(0, b"GIF87a") || has(0, b"GIF89a")),
        ("image/webp", has(0, b"RIFF") && has(8, b"WEBP")),
        ("image/avif", has(4, b"ftypavif") || has(4, b"ftypavis")),
        ("image/bmp", has(0, b"BM") && has(6, b"\0\0\0\0")),
    ];
    types.into_iter().find(|(_, is_match)| *is_match).map(|(media_type, _)| media_type)
}

/// Sends the request of RFC 8058 §3.2, which needs HTTPS and must not be redirected.
pub(crate) async fn unsubscribe(
    State(port): State<Port>,
    User(login): User,
    target: Result<Json<Target>, JsonRejection>,
) -> Result<StatusCode, Problem> {
    let Json(Target { url }) = target?;
    let webmail = &*port.webmail;
    let (client, _permit) = admit(webmail, &webmail.unsubscriptions, login.account.id).await?;
    let posted = client.post(&url, |_, request| {
        let request = request.header(header::CONTENT_TYPE, "application/x-www-form-urlencoded");
        Ok(request.header(header::USER_AGENT, "Sterna").body("List-Unsubscribe=One-Click"))
    });
    posted.await.map_err(refused)?;
    Ok(StatusCode::NO_CONTENT)
}
