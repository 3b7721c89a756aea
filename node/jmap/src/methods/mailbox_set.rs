//! `Mailbox/set` (RFC 8621 §2.5).

use serde::Deserialize;
use serde_json::{Map, Value, json};
use sterna_storage_stores::mailstore::MailboxName;

use super::mailbox_get::{COUNTS, rights};
use crate::objects::{SetArguments, SetResults};
use crate::protocol::error::{MethodResult, SetError};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids;
use crate::request::{Request, arguments};
use crate::store::folders::{Folder, Folders, sort_order, special_use};

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Arguments {
    #[serde(default)]
    on_destroy_remove_emails: bool,
    #[serde(flatten)]
    set: SetArguments,
}

pub(crate) async fn set(request: &mut Request<'_>, given: Value) -> MethodResult {
    let Arguments { on_destroy_remove_emails, set } = arguments(given)?;
    let mut folders = request.folders().await?;
    let old = request.recent_mail().await?.mailbox_state().encode();
    set.check(&old)?;
    let mut results = SetResults::default();
    let mut waiting: Vec<(String, Value)> = set.create.unwrap_or_default().into_iter().collect();
    // One call may create both a parent and its child, in any order. The child waits until its parent exists.
    while !waiting.is_empty() {
        let count = waiting.len();
        for (key, properties) in std::mem::take(&mut waiting) {
            let parent = properties.get("parentId").and_then(Value::as_str);
            if parent.is_some_and(|parent| request.resolve(parent).is_none()) {
                waiting.push((key, properties));
                continue;
            }
            match create(request, &folders, &properties).await {
                Ok(created) => {
                    folders = request.folders().await?;
                    let id = created["id"].as_str().unwrap_or_default().to_owned();
                    request.created.insert(key.clone(), id);
                    results.created.insert(key, created);
                }
                Err(error) => drop(results.not_created.insert(key, error.into_value())),
            }
        }
        if waiting.len() == count {
            for (key, _) in waiting.drain(..) {
                let error = SetError::invalid(["parentId"], "there is no such mailbox");
                results.not_created.insert(key, error.into_value());
            }
        }
    }
    for (id, patch) in set.update.unwrap_or_default() {
        let result = update(request, &folders, &id, patch).await;
        folders = request.folders().await?;
        results.update(id, result);
    }
    for id in set.destroy.unwrap_or_default() {
        let result = destroy(request, &folders, &id, on_destroy_remove_emails).await;
        folders = request.folders().await?;
        results.destroy(id, result);
    }
    let new = request.recent_mail().await?.mailbox_state().encode();
    Ok(results.into_value(&ids::account(request.id()), &old, &new))
}

/// Returns the full name of a mailbox, given its parent and the last level of its name.
fn full_name(
    request: &Request<'_>,
    folders: &Folders,
    parent: Option<&str>,
    name: &str,
) -> Result<MailboxName, SetError> {
    let invalid = |why: &str| SetError::invalid(["name"], why);
    if name.is_empty() || name.contains('/') {
        return Err(invalid("a name must not be empty or contain a slash"));
    }
    let full = match parent {
        None => name.to_owned(),
        Some(parent) => {
            let parent = request.resolve(parent).and_then(|parent| folders.find(parent));
            let parent = parent.ok_or_else(|| SetError::invalid(["parentId"], "there is no such mailbox"))?;
            format!("{}/{name}", parent.mailbox.name)
        }
    };
    full.parse().map_err(|error: sterna_storage_types::Error| invalid(&error.to_string()))
}

async fn create(request: &Request<'_>, folders: &Folders, properties: &Value) -> Result<Value, SetError> {
    let Value::Object(properties) = properties else {
        return Err(SetError::invalid::<&str>([], "not an object"));
    };
    let known = ["name", "parentId", "role", "sortOrder", "isSubscribed"];
    let unknown: Vec<&str> =
        properties.keys().map(String::as_str).filter(|name| !known.contains(name)).collect();
    if !unknown.is_empty() {
        return Err(SetError::invalid(unknown, "these properties cannot be set"));
    }
    let text = |name: &str| properties.get(name).and_then(Value::as_str);
    let name = full_name(request, folders, text("parentId"), text("name").unwrap_or_default())?;
    let use_for = match text("role") {
        None => None,
        Some(role) if folders.list.iter().any(|folder| folder.role == Some(role)) => {
            return Err(SetError::invalid(["role"], "another mailbox has this role"));
        }
        Some(role) => Some(
            special_use(role)
                .ok_or_else(|| SetError::invalid(["role"], "mailboxes cannot have this role"))?,
        ),
    };
    let is_subscribed = properties.get("isSubscribed").and_then(Value::as_bool).unwrap_or(true);
    let mailbox = request.store().create_mailbox(request.id(), &name, use_for).await?;
    request.store().set_subscribed(request.id(), &mailbox.name, is_subscribed).await?;
    let id = sterna_gateway_message::mailbox_id(request.id(), mailbox.uid_validity);
    let mut created = json!({
        "id": id, "sortOrder": sort_order(text("role")), "myRights": rights(false),
        "totalEmails": 0, "unreadEmails": 0, "totalThreads": 0, "unreadThreads": 0,
    });
    let usual = [("parentId", Value::Null), ("role", Value::Null), ("isSubscribed", true.into())];
    for (name, value) in usual.into_iter().filter(|(name, _)| !properties.contains_key(*name)) {
        created[name] = value;
    }
    Ok(created)
}

fn existing<'f>(request: &Request<'_>, folders: &'f Folders, id: &str) -> Result<&'f Folder, SetError> {
    request.resolve(id).and_then(|id| folders.find(id)).ok_or_else(SetError::not_found)
}

async fn update(request: &Request<'_>, folders: &Folders, id: &str, patch: Value) -> Result<Value, SetError> {
    let folder = existing(request, folders, id)?;
    let Value::Object(patch) = patch else {
        return Err(SetError::new(ErrorType::InvalidPatch, "not an object"));
    };
    let mut name = folder.name.clone();
    let mut parent = folder.parent.clone();
    let mut subscribed = None;
    let mut changed = Map::new();
    for (property, value) in patch {
        let invalid = || SetError::invalid([property.as_str()], "this value cannot be set");
        match &*property {
            "name" => name = value.as_str().ok_or_else(invalid)?.to_owned(),
            "parentId" if value.is_null() => parent = None,
            "parentId" => parent = Some(value.as_str().ok_or_else(invalid)?.to_owned()),
            "isSubscribed" => subscribed = Some(value.as_bool().ok_or_else(invalid)?),
            "role" if value.as_str() == folder.role => {}
            // `sortOrder` is derived from the role. Any other value is ignored, and the response reports the
            // actual value.
            "sortOrder" if value == folder.sort_order() => {}
            "sortOrder" => drop(changed.insert(property, folder.sort_order().into())),
            "id" if value == *folder.id => {}
            "myRights" => {}
            _ if COUNTS.contains(&&*property) => {}
            _ => return Err(invalid()),
        }
    }
    let store = request.store();
    if name != folder.name || parent != folder.parent {
        if folder.mailbox.name.is_inbox() {
            return Err(SetError::new(ErrorType::Forbidden, "the inbox cannot be renamed or moved"));
        }
        let new = full_name(request, folders, parent.as_deref(), &name)?;
        store.rename_mailbox(request.id(), &folder.mailbox.name, &new).await?;
        if let Some(subscribed) = subscribed {
            store.set_subscribed(request.id(), &new, subscribed).await?;
        }
    } else if let Some(subscribed) = subscribed {
        store.set_subscribed(request.id(), &folder.mailbox.name, subscribed).await?;
    }
    Ok(if changed.is_empty() { Value::Null } else { changed.into() })
}

async fn destroy(
    request: &Request<'_>,
    folders: &Folders,
    id: &str,
    remove_emails: bool,
) -> Result<(), SetError> {
    let folder = existing(request, folders, id)?;
    if folder.mailbox.name.is_inbox() {
        return Err(SetError::new(ErrorType::Forbidden, "the inbox cannot be deleted"));
    }
    if folders.list.iter().any(|other| other.parent.as_ref() == Some(&folder.id)) {
        return Err(SetError::new(ErrorType::MailboxHasChild, "delete the mailboxes below it first"));
    }
    if folder.counters.messages > folder.counters.deleted && !remove_emails {
        return Err(SetError::new(ErrorType::MailboxHasEmail, "the mailbox is not empty"));
    }
    Ok(request.store().delete_mailbox(request.id(), &folder.mailbox.name).await?)
}
