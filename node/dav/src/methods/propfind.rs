//! PROPFIND (RFC 4918 §9.1, RFC 8144).

use sterna_node_groupware::Select;
use sterna_storage_types::boxed;

use crate::codec::element::{DAV, dav};
use crate::codec::fields::{self, Depth};
use crate::codec::refusal::{Refusal, Result};
use crate::codec::wanted::{Others, Wanted};
use crate::properties::response::{Responses, Step};
use crate::reply::Reply;
use crate::request::Request;
use crate::resource::{Kind, Resource, members};

#[boxed]
pub(crate) async fn propfind(request: &mut Request, resource: &Resource, reply: &mut Reply) -> Result<()> {
    let wanted = match request.xml().await? {
        None => Wanted { others: Others::Values, ..Wanted::default() },
        Some(root) if root.is(DAV, "propfind") => Wanted::of(&root)?,
        Some(_) => return Err(Refusal::invalid("the body must be the element propfind")),
    };
    // The default is infinity, which is the same as 1 for all but the upper levels.
    let depth = fields::depth(&request.headers, Depth::Infinity)
        .ok_or_else(|| Refusal::invalid("Depth is invalid"))?;
    if depth == Depth::Infinity && matches!(resource.kind, Kind::Root | Kind::Home(..)) {
        return Err(Refusal::violates(dav("propfind-finite-depth"), "use the depth 0 or 1"));
    }
    let mut responses = Responses::begin(request, reply, wanted);
    if let Kind::Object(_, item) = &resource.kind
        && responses.needs_content()
    {
        let query = responses.query(Select::Names(vec![item.name.clone()]));
        return responses.add_objects(resource, query, &mut |_| Step::Add).await;
    }
    if depth == Depth::Zero || matches!(resource.kind, Kind::Object(..)) {
        return responses.add(resource).await;
    }
    if !fields::prefers(&request.headers, "depth-noroot") {
        responses.add(resource).await?;
    }
    for member in members(request, resource).await? {
        responses.add(&member).await?;
    }
    let query = responses.query(Select::All);
    responses.add_objects(resource, query, &mut |_| Step::Add).await
}
