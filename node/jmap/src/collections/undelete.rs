//! Sterna's own arguments of `/set`, with which a client takes a deletion back. What returns is made from its stored
//! lines, which JSON has only in part.

use bytes::Bytes;
use serde_json::{Map, Value};
use sterna_node_groupware::{CollectionKind, Item, OBJECT_OCTETS, WantedVersion};

use crate::protocol::error::MethodResult;
use crate::protocol::request_budget::Held;
use crate::request::Request;

/// How a version has come into the history.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ending {
    Destroyed,
    Updated,
}

/// The arguments `undelete` and `undeleteEtag`.
pub(crate) struct Undelete {
    kind: CollectionKind,
    etag: Option<String>,
}

impl Undelete {
    /// Returns `None` unless the call asks for an undelete.
    pub(crate) fn of(given: &Value, kind: CollectionKind) -> Option<Self> {
        (given["undelete"] == true)
            .then(|| Self { kind, etag: given["undeleteEtag"].as_str().map(str::to_owned) })
    }

    /// Returns the former content of an object, if the user may have it. A meeting does not come back this way
    /// (invariant I13).
    pub(crate) async fn content(
        &self,
        request: &Request<'_>,
        uid: &str,
        ending: Ending,
        held: &mut Held,
    ) -> MethodResult<Option<Bytes>> {
        let groupware = request.groupware();
        let owner = request.id();
        let wanted = WantedVersion { kind: self.kind, uid, etag: self.etag.as_deref() };
        let version = groupware.recent_version(request.user.id, owner, wanted).await?;
        let is_deleted = ending == Ending::Destroyed;
        let version =
            version.filter(|it| it.is_deleted == is_deleted && it.object.attributes.schedule_tag.is_none());
        let Some(version) = version else { return Ok(None) };
        held.add(OBJECT_OCTETS).await?;
        Ok(Some(groupware.version(owner, version.number).await?.1))
    }
}

/// The response's `oldEtags`, if the argument `withEtags` asks for it.
pub(crate) struct OldEtags(Option<Map<String, Value>>);

impl OldEtags {
    pub(crate) fn of(given: &Value) -> Self {
        Self((given["withEtags"] == true).then(Map::new))
    }

    /// Notes what an object was before the call has changed it.
    pub(crate) fn note(&mut self, id: &str, old: &Item) {
        if let Some(etags) = &mut self.0 {
            etags.insert(id.to_owned(), old.etag.to_string().into());
        }
    }

    pub(crate) fn add_to(self, mut response: Value) -> Value {
        if let Some(etags) = self.0 {
            response["oldEtags"] = etags.into();
        }
        response
    }
}
