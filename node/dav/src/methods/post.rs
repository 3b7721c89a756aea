//! POST: a free/busy request to the scheduling outbox (RFC 6638 §5), or Apple's sharing of a calendar.

use axum::http::StatusCode;
use sterna_node_groupware::{Collection, CollectionKind, Error, Level, Share};
use sterna_storage_mail::mailstore::{ACL_ENTRIES, Rights};
use sterna_storage_types::{AccountId, Address, Error as StorageError, boxed};

use crate::codec::element::{CALDAV, DAV, Element, SERVER, element, href};
use crate::codec::fields;
use crate::codec::path::{Path, Tree};
use crate::codec::refusal::{Refusal, Result};
use crate::reply::Reply;
use crate::request::Request;
use crate::resource::{Kind, Resource};

/// Accepts no content type that a page of another site can send without a preflight (Fetch §2.2.2).
#[boxed]
pub(crate) async fn post(request: &mut Request, resource: &Resource, reply: &mut Reply) -> Result<()> {
    match (&resource.kind, fields::media_type(&request.headers).as_str()) {
        (Kind::Outbox(holder), "text/calendar") => free_busy(request, holder.id, reply).await,
        (Kind::Outbox(_), _) => Err(Refusal::violates(
            element(CALDAV, "supported-calendar-data"),
            "the content type must be text/calendar",
        )),
        (Kind::Collection(collection), media_type) if collection.kind != CollectionKind::Inbox => {
            if !matches!(media_type, "application/xml" | "text/xml") {
                return Err(Refusal::new(
                    StatusCode::UNSUPPORTED_MEDIA_TYPE,
                    "the content type must be application/xml",
                ));
            }
            let root = request.document(SERVER, "share").await?;
            share(request, collection, &root).await
        }
        _ => Err(Refusal::new(StatusCode::FORBIDDEN, "this resource accepts no POST")),
    }
}

#[boxed]
async fn free_busy(request: &Request, owner: AccountId, reply: &mut Reply) -> Result<()> {
    let answer = request.service().free_busy(request.user.id, owner, &request.body).await;
    let (responses, _memory) = answer.map_err(|error| match error {
        Error::Calendar(_) => {
            Refusal::violates(element(CALDAV, "valid-scheduling-message"), error.to_string())
                .with_status(StatusCode::BAD_REQUEST)
        }
        Error::Storage(StorageError::Invalid(detail)) => {
            Refusal::violates(element(CALDAV, "valid-organizer"), detail)
        }
        _ => error.into(),
    })?;
    reply.begin(StatusCode::OK, &element(CALDAV, "schedule-response"));
    for response in responses {
        let recipient = element(CALDAV, "recipient").with([href(response.recipient)]);
        let status = element(CALDAV, "request-status").with_text(response.status);
        let data = response.calendar.map(|calendar| element(CALDAV, "calendar-data").with_text(calendar));
        reply.element(&element(CALDAV, "response").with([recipient, status]).with(data)).await?;
    }
    Ok(())
}

/// Reads the path of a principal, or an address with or without `mailto:`.
fn sharee(change: &Element) -> Option<Address> {
    let text = change.child(DAV, "href")?.text.trim();
    match Path::parse(text) {
        Some(path) => path.name().parse().ok().filter(|_| path.tree == Some(Tree::Principals)),
        None => text.strip_prefix("mailto:").unwrap_or(text).parse().ok(),
    }
}

/// Makes all changes or none. The sharees need not accept.
#[boxed]
async fn share(request: &Request, collection: &Collection, root: &Element) -> Result<()> {
    let mut shares = Vec::<Share>::new();
    for (index, change) in root.children.iter().enumerate() {
        if index.max(shares.len()) >= 2 * ACL_ENTRIES {
            return Err(Refusal::invalid("the request has too many changes"));
        }
        let rights = match change.name.parts() {
            (SERVER, "set") if change.child(SERVER, "read-write").is_some() => Level::Write.rights(),
            (SERVER, "set") => Level::Read.rights(),
            (SERVER, "remove") => Rights::NONE,
            _ => continue,
        };
        let address =
            sharee(change).ok_or_else(|| Refusal::invalid("a sharee must be an address or a principal"))?;
        let grantees = match request.service().grantees_at(collection.key.owner, &address).await {
            // For a client, 404 would mean that the calendar is gone.
            Err(error) if error.is_not_found() => {
                return Err(Refusal::new(StatusCode::FORBIDDEN, format!("{address} is no account or group")));
            }
            grantees => grantees?,
        };
        shares.retain(|share| !grantees.contains(&share.grantee));
        shares.extend(grantees.into_iter().map(|grantee| Share { grantee, rights }));
    }
    Ok(request.service().share(request.user.id, collection.key, &shares).await?)
}
