//! `Mailbox/get`, `/changes`, `/query` and `/queryChanges` (RFC 8621 §2).

use std::cmp::Ordering;
use std::collections::{HashMap, HashSet};

use serde::Deserialize;
use serde_json::{Map, Value, json};
use sterna_gateway_message::collation::unicode_casemap;
use sterna_storage_stores::mailstore::EmailCounts;

use crate::email::filter::JMAP_FILTER_CONDITIONS;
use crate::objects::{ChangesArguments, FILTER_TEXT_OCTETS, GetArguments, Window, check_sort};
use crate::protocol::collation::Collation;
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids;
use crate::protocol::json_size::SMALL_OBJECT_OCTETS;
use crate::protocol::query_changes::QueryChanges;
use crate::request::{Request, arguments};
use crate::store::counts;
use crate::store::folders::{Folder, Folders};
use crate::store::state::MailboxState;

const PROPERTIES: [&str; 11] = [
    "id",
    "name",
    "parentId",
    "role",
    "sortOrder",
    "totalEmails",
    "unreadEmails",
    "totalThreads",
    "unreadThreads",
    "myRights",
    "isSubscribed",
];

/// The properties that count a mailbox's Emails and Threads.
pub(crate) const COUNTS: [&str; 4] = ["totalEmails", "unreadEmails", "totalThreads", "unreadThreads"];

pub(crate) async fn get(request: &mut Request<'_>, given: Value) -> MethodResult {
    let given: GetArguments = arguments(given)?;
    given.check(&PROPERTIES)?;
    let mut mail = request.mail().await?;
    let mut counts = match COUNTS.iter().any(|name| given.wants(name)) {
        true => Box::pin(counts::read(request.store(), &mut mail, &request.budget)).await?,
        false => HashMap::new(),
    };
    let folders = &mail.folders;
    // A Mailbox consists of two objects, and has a name.
    let _held = request.budget.hold(folders.list.len() * 3 * SMALL_OBJECT_OCTETS).await?;
    let mailbox = |folder: &Folder| object(folder, counts.remove(&folder.mailbox.id).unwrap_or_default());
    let objects = folders.list.iter().map(mailbox).collect();
    let state = mail.mailbox_state().encode();
    Ok(given.select(&ids::account(request.id()), &state, objects))
}

fn object(folder: &Folder, counts: EmailCounts) -> Map<String, Value> {
    let is_inbox = folder.mailbox.name.is_inbox();
    let object = json!({
        "id": folder.id,
        "name": folder.name,
        "parentId": folder.parent,
        "role": folder.role,
        "sortOrder": folder.sort_order(),
        "totalEmails": counts.emails,
        "unreadEmails": counts.unread_emails,
        "totalThreads": counts.threads,
        "unreadThreads": counts.unread_threads,
        "myRights": rights(is_inbox),
        "isSubscribed": folder.mailbox.subscribed,
    });
    let Value::Object(object) = object else { unreachable!("written as an object") };
    object
}

/// Returns the owner's rights.
pub(crate) fn rights(is_inbox: bool) -> Value {
    json!({
        "mayReadItems": true,
        "mayAddItems": true,
        "mayRemoveItems": true,
        "maySetSeen": true,
        "maySetKeywords": true,
        "mayCreateChild": true,
        "mayRename": !is_inbox,
        "mayDelete": !is_inbox,
        "maySubmit": true,
    })
}

pub(crate) async fn changes(request: &mut Request<'_>, given: Value) -> MethodResult {
    let ChangesArguments { since_state, most } = ChangesArguments::parse(given)?;
    let cannot = || MethodError::new(ErrorType::CannotCalculateChanges);
    let old = MailboxState::decode(&since_state).ok_or_else(cannot)?;
    let mail = request.mail().await?;
    let current = mail.mailbox_state();
    let folders = mail.folders;
    let new = old.towards(&current, most);
    let mut created = Vec::new();
    let mut updated = Vec::new();
    let mut only_counts = true;
    for folder in &folders.list {
        let uid_validity = folder.mailbox.uid_validity;
        match (old.mailbox(uid_validity), new.mailbox(uid_validity)) {
            (None, Some(_)) => created.push(folder.id.clone()),
            (Some(old), Some(new)) if old != new => {
                only_counts &= old.properties == new.properties;
                updated.push(folder.id.clone());
            }
            _ => {}
        }
    }
    let id = |uid_validity| sterna_gateway_message::mailbox_id(request.id(), uid_validity);
    let gone = old.iter().filter(|known| new.mailbox(known.uid_validity).is_none());
    let destroyed: Vec<String> = gone.map(|known| id(known.uid_validity)).collect();
    let properties = if only_counts && !updated.is_empty() { COUNTS.to_vec().into() } else { Value::Null };
    Ok(json!({
        "accountId": ids::account(request.id()),
        "oldState": since_state,
        "newState": new.encode(),
        "hasMoreChanges": new != current,
        "created": created,
        "updated": updated,
        "destroyed": destroyed,
        "updatedProperties": properties,
    }))
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct QueryArguments {
    filter: Option<Value>,
    sort: Option<Vec<Comparator>>,
    sort_as_tree: bool,
    filter_as_tree: bool,
    #[serde(flatten)]
    window: Window,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Comparator {
    property: String,
    #[serde(default = "yes")]
    is_ascending: bool,
    collation: Option<String>,
}

fn yes() -> bool {
    true
}

pub(crate) async fn query(request: &mut Request<'_>, given: Value) -> MethodResult {
    let given: QueryArguments = arguments(given)?;
    let mail = request.recent_mail().await?;
    let state = mail.mailbox_state().encode();
    let folders = mail.folders;
    given.window.response(&ids::account(request.id()), &state, &results(request, &given, &folders).await?)
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct QueryChangesArguments {
    since_query_state: String,
    max_changes: Option<usize>,
    #[serde(default)]
    calculate_total: bool,
    #[serde(flatten)]
    query: QueryArguments,
}

/// Runs `Mailbox/queryChanges`. If the state has changed, reports every mailbox of the old state as removed,
/// and every current result as added. This is cheap because an account has few mailboxes.
pub(crate) async fn query_changes(request: &mut Request<'_>, given: Value) -> MethodResult {
    let given: QueryChangesArguments = arguments(given)?;
    let old = MailboxState::decode(&given.since_query_state);
    let old = old.ok_or_else(|| MethodError::new(ErrorType::CannotCalculateChanges))?;
    let mail = request.recent_mail().await?;
    let new = mail.mailbox_state();
    let folders = mail.folders;
    let mut removed = Vec::new();
    let mut added = Vec::new();
    let results = results(request, &given.query, &folders).await?;
    if old != new {
        let id = |uid_validity| sterna_gateway_message::mailbox_id(request.id(), uid_validity);
        removed.extend(old.iter().map(|known| id(known.uid_validity)));
        added.extend(results.iter().enumerate().map(|(index, id)| json!({"id": id, "index": index})));
    }
    let changes = QueryChanges {
        old_state: given.since_query_state,
        new_state: new.encode(),
        removed,
        added,
        total: given.calculate_total.then_some(results.len()),
    };
    changes.response(request.id(), given.max_changes)
}

async fn results(
    request: &Request<'_>,
    given: &QueryArguments,
    folders: &Folders,
) -> MethodResult<Vec<String>> {
    let mut found = Vec::new();
    for folder in &folders.list {
        request.budget.pause().await;
        if matches(given.filter.as_ref(), folder, 0, &mut 0)? {
            found.push(folder);
        }
    }
    if given.filter_as_tree {
        // Parents come before their children in the list.
        let mut shown: HashSet<&str> = HashSet::new();
        found.retain(|folder| {
            folder.parent.as_deref().is_none_or(|parent| shown.contains(parent)) && shown.insert(&folder.id)
        });
    }
    let usual = [
        Comparator { property: "sortOrder".into(), is_ascending: true, collation: None },
        Comparator { property: "name".into(), is_ascending: true, collation: None },
    ];
    let sort = given.sort.as_deref().filter(|sort| !sort.is_empty()).unwrap_or(&usual);
    check_sort(sort)?;
    if let Some(unknown) =
        sort.iter().find(|one| !["name", "sortOrder", "parentId"].contains(&&*one.property))
    {
        return Err(MethodError::described(ErrorType::UnsupportedSort, unknown.property.clone()));
    }
    // With `sortAsTree`, a mailbox is sorted by its path: the keys of its ancestors, then its own key.
    let path = |folder: &Folder| {
        let mut path = vec![Key::of(folder)];
        let mut parent = folder.parent.as_deref().filter(|_| given.sort_as_tree);
        while let Some(above) = parent.and_then(|parent| folders.find(parent)) {
            path.push(Key::of(above));
            parent = above.parent.as_deref();
        }
        path.reverse();
        path
    };
    let mut keyed = Vec::with_capacity(found.len());
    let mut held = request.budget.hold(0).await?;
    for folder in found {
        let keys: Vec<Key> = path(folder);
        held.add(keys.iter().map(Key::octets).sum()).await?;
        keyed.push((keys, folder.id.clone()));
    }
    keyed.sort_by(|(one, _), (other, _)| {
        let mut levels = one.iter().zip(other).map(|(one, other)| one.compare(other, sort));
        levels.find(|order| order.is_ne()).unwrap_or(one.len().cmp(&other.len()))
    });
    Ok(keyed.into_iter().map(|(_, id)| id).collect())
}

/// The values by which a mailbox can be sorted.
struct Key {
    order: u32,
    /// Sort key of the name in each of [`Collation::ALL`].
    names: [String; 3],
    parent: Option<String>,
    id: String,
}

impl Key {
    fn of(folder: &Folder) -> Self {
        let names = Collation::ALL.map(|collation| collation.key(&folder.name));
        Self { order: folder.sort_order(), names, parent: folder.parent.clone(), id: folder.id.clone() }
    }

    fn octets(&self) -> usize {
        2 * size_of::<Self>() + self.names.iter().map(String::capacity).sum::<usize>()
    }

    fn compare(&self, other: &Self, sort: &[Comparator]) -> Ordering {
        let by = |one: &Comparator| {
            let order = match &*one.property {
                "sortOrder" => self.order.cmp(&other.order),
                "parentId" => self.parent.cmp(&other.parent),
                _ => {
                    let collation = Collation::named(one.collation.as_deref()).unwrap_or_default() as usize;
                    self.names[collation].cmp(&other.names[collation])
                }
            };
            if one.is_ascending { order } else { order.reverse() }
        };
        sort.iter().map(by).fold(Ordering::Equal, Ordering::then).then_with(|| self.id.cmp(&other.id))
    }
}

/// Maximum nesting depth of a filter for mailboxes.
const FILTER_LEVELS: usize = 16;

/// Returns whether a mailbox matches a filter. `visited` counts the conditions.
fn matches(filter: Option<&Value>, folder: &Folder, level: usize, visited: &mut usize) -> MethodResult<bool> {
    let unsupported = || MethodError::new(ErrorType::UnsupportedFilter);
    *visited += 1;
    let filter = match filter {
        _ if *visited > JMAP_FILTER_CONDITIONS => return Err(unsupported()),
        None | Some(Value::Null) => return Ok(true),
        Some(Value::Object(filter)) if level < FILTER_LEVELS => filter,
        Some(_) => return Err(unsupported()),
    };
    if let Some(operator) = filter.get("operator") {
        let mut results = Vec::new();
        for condition in filter.get("conditions").and_then(Value::as_array).ok_or_else(unsupported)? {
            results.push(matches(Some(condition), folder, level + 1, visited)?);
        }
        return match operator.as_str() {
            Some("AND") => Ok(results.into_iter().all(|one| one)),
            Some("OR") => Ok(results.into_iter().any(|one| one)),
            Some("NOT") => Ok(!results.into_iter().any(|one| one)),
            _ => Err(unsupported()),
        };
    }
    let mut all = true;
    for (name, value) in filter {
        all &= match &**name {
            "parentId" => value.as_str() == folder.parent.as_deref(),
            "name" => {
                let wanted =
                    value.as_str().filter(|name| name.len() <= FILTER_TEXT_OCTETS).ok_or_else(unsupported)?;
                unicode_casemap(&folder.name).contains(&unicode_casemap(wanted))
            }
            "role" => value.as_str() == folder.role,
            "hasAnyRole" => value.as_bool() == Some(folder.role.is_some()),
            "isSubscribed" => value.as_bool() == Some(folder.mailbox.subscribed),
            _ => return Err(unsupported()),
        };
    }
    Ok(all)
}
