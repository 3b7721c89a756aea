//! The properties `myRights` and `shareWith` of a collection (RFC 9670 §4).

use serde_json::{Map, Value};
use sterna_node_groupware::{Action, Collection, CollectionKey, Share};
use sterna_storage_mail::mailstore::Rights;

use crate::methods::principal_ids::PrincipalIds;
use crate::protocol::error::{MethodResult, SetError};
use crate::protocol::patch::differences;
use crate::request::Request;

/// The members of an object of rights, each with the rights that it stands for. They may overlap.
pub(crate) type RightsTable = &'static [(&'static str, Rights)];

/// Stands for `mayDelete`. Only an owner has it, so it is never granted.
pub(crate) const MAY_DELETE: Rights = Rights::DELETE_MAILBOX;

/// Parts of `mayWriteAll` that cannot be granted alone. To grant the whole for them would give more than was asked.
const IMPLIED: [&str; 3] = ["mayWriteOwn", "mayUpdatePrivate", "mayRSVP"];

fn to_value(table: RightsTable, rights: Rights) -> Value {
    table.iter().map(|(name, needed)| (*name, rights.contains(*needed))).collect()
}

pub(super) fn my_rights(table: RightsTable, collection: &Collection) -> Value {
    let may_delete = collection.may_delete();
    to_value(table, collection.access.rights.minus(if may_delete { Rights::NONE } else { MAY_DELETE }))
}

/// Returns null if there are no shares, or if the user may not see them.
pub(super) async fn share_with(
    request: &Request<'_>,
    table: RightsTable,
    collection: &Collection,
) -> MethodResult {
    if !collection.access.may(Action::Share) {
        return Ok(Value::Null);
    }
    let shares = request.groupware().shares_and_proxies(request.user.id, collection.key).await?;
    let ids = PrincipalIds::of(request.context, request.user.id).await?;
    let entry = |share: &Share| (ids.id(&request.account, share.grantee), to_value(table, share.rights));
    Ok(if shares.is_empty() { Value::Null } else { shares.iter().map(entry).collect() })
}

/// Returns whether a patch names shares. Null does not count: a client may send back what it has read.
pub(super) fn is_named_in(patch: &Value) -> bool {
    let mut paths = patch.as_object().into_iter().flatten();
    paths.any(|(path, value)| path.starts_with("shareWith/") || (path == "shareWith" && !value.is_null()))
}

/// Changes the shares in which the `wanted` value of `shareWith` differs from the `known` one. So a share that
/// another request has ended meanwhile does not return.
pub(super) async fn share(
    request: &Request<'_>,
    table: RightsTable,
    key: CollectionKey,
    known: &Value,
    wanted: &Value,
) -> Result<(), SetError> {
    let invalid = |why: &str| SetError::invalid(["shareWith"], why);
    let old = request.groupware().shares_and_proxies(request.user.id, key).await?;
    let ids = PrincipalIds::of(request.context, request.user.id).await?;
    let nothing = Map::new();
    let wanted = wanted.as_object().or(wanted.is_null().then_some(&nothing));
    let wanted = wanted.ok_or_else(|| invalid("not an object"))?;
    // Removals come first, so that a full list has room for the additions.
    let changed = differences(known.as_object().unwrap_or(&nothing), wanted);
    let is_gone = |id: String| changed.get(&id).is_some_and(Value::is_null);
    let gone = old.iter().filter(|share| is_gone(ids.id(&request.account, share.grantee)));
    let mut shares: Vec<Share> = gone.map(|share| Share { rights: Rights::NONE, ..*share }).collect();
    for (id, object) in changed.iter().filter(|(_, object)| !object.is_null()) {
        let grantee =
            ids.grantee(&request.account, id).ok_or_else(|| invalid("there is no such principal"))?;
        let before =
            old.iter().find(|share| share.grantee == grantee).map_or(Rights::NONE, |share| share.rights);
        let rights = parse_rights(table, before, object).ok_or_else(|| invalid("not an object of rights"))?;
        shares.extend((rights != before).then_some(Share { grantee, rights }));
    }
    match request.groupware().set_access(request.user.id, key, &shares).await.map_err(SetError::from) {
        Err(error) if error.is_invalid() => Err(error.with("properties", ["shareWith"])),
        done => done,
    }
}

/// Changes `old` so that it matches an object of rights, in which a missing member is false. Rights that no member
/// stands for stay.
fn parse_rights(table: RightsTable, old: Rights, object: &Value) -> Option<Rights> {
    let is_known = |(name, value): (&String, &Value)| {
        table.iter().any(|(known, _)| known == name) && (value.is_boolean() || value.is_null())
    };
    if !object.as_object()?.iter().all(is_known) {
        return None;
    }
    let mut kept = old;
    let mut granted = Rights::NONE;
    for (name, rights) in table.iter().filter(|(name, _)| !IMPLIED.contains(name)) {
        // A client that does not know this right sends it back unchanged, also when it takes away the others.
        let is_ended = *name == "mayActAsOwner" && old.contains(*rights) && object["mayWriteAll"] == false;
        if object[*name] == true && !is_ended {
            granted = granted.union(rights.minus(MAY_DELETE));
        } else if old.contains(*rights) {
            kept = kept.minus(*rights);
        }
    }
    Some(if granted.is_empty() && kept != old { Rights::NONE } else { kept.union(granted) })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn ending_shares_names_them() {
        let patches =
            [json!({"shareWith": {}}), json!({"shareWith/a": null}), json!({"shareWith": null, "name": "a"})];
        assert_eq!(patches.map(|patch| is_named_in(&patch)), [true, true, false]);
    }

    #[test]
    fn rights_without_member_stay() {
        const TABLE: RightsTable =
            &[("busy", Rights::LOOKUP), ("read", Rights::LOOKUP.union(Rights::READ)), ("delete", MAY_DELETE)];
        let rights = |letters: &str| letters.parse::<Rights>().expect("valid");
        for (old, object, new) in [
            ("", json!({"read": true, "delete": true}), "lr"),
            ("lrp", json!({"busy": true, "read": true}), "lrp"),
            ("lr", json!({"busy": true}), "l"),
            ("lrp", json!({}), ""),
        ] {
            assert_eq!(parse_rights(TABLE, rights(old), &object), Some(rights(new)), "{object}");
        }
        assert_eq!(parse_rights(TABLE, Rights::NONE, &json!({"fly": true})), None);
    }
}
