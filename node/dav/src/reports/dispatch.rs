//! Calls the report that a request names.

use super::{expand, objects, principals, sync};
use crate::codec::element::dav;
use crate::codec::refusal::{Refusal, Result};
use crate::properties::supports_report;
use crate::reply::Reply;
use crate::request::Request;
use crate::resource::Resource;

/// Ignores `Depth`: clients send all values for the same purpose, and no collection contains another.
pub(crate) async fn report(request: &mut Request, resource: &Resource, reply: &mut Reply) -> Result<()> {
    let root = &request.xml().await?.ok_or_else(|| Refusal::invalid("a report needs a body"))?;
    match if supports_report(resource, &root.name) { &*root.name.local } else { "" } {
        "calendar-query" | "addressbook-query" => objects::query(request, resource, root, reply).await,
        "calendar-multiget" | "addressbook-multiget" => {
            objects::multiget(request, resource, root, reply).await
        }
        "free-busy-query" => objects::free_busy(request, resource, root, reply).await,
        "sync-collection" => sync::sync(request, resource, root, reply).await,
        "expand-property" => expand::properties(request, resource, root, reply).await,
        "acl-principal-prop-set" => principals::in_acl(request, root, reply).await,
        "principal-match" => principals::matching(request, resource, root, reply).await,
        "principal-search-property-set" => principals::searchable(reply).await,
        "principal-property-search" | "calendarserver-principal-search" => {
            principals::search(request, resource, root, reply).await
        }
        _ => Err(Refusal::violates(dav("supported-report"), "the resource does not support this report")),
    }
}
