//! `Mailbox/get`, `/changes`, `/query` and `/queryChanges` (RFC 8621 §2).

use std::cmp::Ordering;
use std::collections::{HashMap, HashSet};

use serde::Deserialize;
use serde_json::{Map, Value, json};
use sterna_gateway_message::collation::unicode_casemap;
use sterna_storage_mail::mailstore::{EmailCounts, Rights};

use super::share_with::{MAIL_SHARE, my_rights, share_with, share_with_all};
use crate::objects::{ChangesArguments, Comparator, FILTER_TEXT_OCTETS, GetArguments, Window};
use crate::protocol::collation::Collation;
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::filter::{Filter, unsupported, wrong_type};
use crate::protocol::ids;
use crate::protocol::json_size::SMALL_OBJECT_OCTETS;
use crate::protocol::query_changes::QueryChanges;
use crate::request::{Request, arguments};
use crate::store::counts;
use crate::store::folders::{Folder, Folders};
use crate::store::state::MailboxState;

const PROPERTIES: [&str; 12] = [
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
    "shareWith",
];

/// The properties that count a mailbox's Emails and Threads.
pub(crate) const COUNTS: [&str; 4] = ["totalEmails", "unreadEmails", "totalThreads", "unreadThreads"];

pub(crate) async fn get(request: &mut Request<'_>, given: Value) -> MethodResult {
    let mut given: GetArguments = arguments(given)?;
    let may_share = request.uses(MAIL_SHARE);
    given.check(&PROPERTIES[..PROPERTIES.len() - usize::from(!may_share)])?;
    for id in given.ids.iter_mut().flatten() {
        *id = request.resolve(id).unwrap_or(id).to_owned();
    }
    let seal = request.seal().await?;
    let mut mail = request.mail().await?;
    let mut counts = match COUNTS.iter().any(|name| given.wants(name)) {
        true => Box::pin(counts::read(request.store(), &mut mail, &request.budget)).await?,
        false => HashMap::new(),
    };
    let folders = &mail.folders;
    // A Mailbox consists of two objects, and has a name.
    let _held = request.budget.hold(folders.list.len() * 3 * SMALL_OBJECT_OCTETS).await?;
    let wanted: Vec<&Folder> = match &given.ids {
        Some(ids) => ids.iter().filter_map(|id| folders.find(id)).collect(),
        None => folders.list.iter().collect(),
    };
    let output = request.budget.output();
    let mut shares = match may_share && given.wants("shareWith") {
        true => Some(Box::pin(share_with_all(request, folders, &wanted, &output)).await?),
        false => None,
    };
    let mut seen = HashSet::new();
    let mut objects = Vec::with_capacity(wanted.len());
    for folder in wanted.into_iter().filter(|folder| seen.insert(folder.mailbox.id)) {
        let mut object = object(request, folder, counts.remove(&folder.mailbox.id).unwrap_or_default());
        if let Some(shares) = &mut shares {
            object.insert("shareWith".to_owned(), shares.remove(&folder.id).unwrap_or_default());
        }
        objects.push(object);
    }
    let state = mail.mailbox_state(&seal).encode();
    request.passed.leave(mail);
    Ok(given.select(&ids::account(request.id()), &state, objects))
}

/// Returns the properties of a mailbox that the call has just created.
pub(super) async fn describe_new(request: &Request<'_>, folder: &Folder) -> MethodResult<Map<String, Value>> {
    let mut object = object(request, folder, EmailCounts::default());
    if request.uses(MAIL_SHARE) {
        let shares = match folder.rights.contains(Rights::ADMINISTER) {
            true => Box::pin(share_with(request, Some(&folder.mailbox.name))).await?,
            false => Value::Null,
        };
        object.insert("shareWith".to_owned(), shares);
    }
    Ok(object)
}

fn object(request: &Request<'_>, folder: &Folder, counts: EmailCounts) -> Map<String, Value> {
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
        "myRights": my_rights(request, folder),
        "isSubscribed": folder.mailbox.subscribed,
    });
    let Value::Object(object) = object else { unreachable!("written as an object") };
    object
}

pub(crate) async fn changes(request: &mut Request<'_>, given: Value) -> MethodResult {
    let ChangesArguments { since_state, most } = ChangesArguments::parse(given)?;
    let cannot = || MethodError::new(ErrorType::CannotCalculateChanges);
    let old = MailboxState::decode(&since_state).ok_or_else(cannot)?;
    let seal = request.seal().await?;
    let mail = request.mail().await?;
    let current = mail.mailbox_state(&seal);
    let new = old.towards(&current, most);
    let mut created = Vec::new();
    let mut updated = Vec::new();
    let mut only_counts = true;
    for folder in &mail.folders.list {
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
    request.passed.leave(mail);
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

pub(crate) async fn query(request: &mut Request<'_>, given: Value) -> MethodResult {
    let given: QueryArguments = arguments(given)?;
    let seal = request.seal().await?;
    let mail = request.recent_mail().await?;
    let state = mail.mailbox_state(&seal).encode();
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
    let seal = request.seal().await?;
    let mail = request.recent_mail().await?;
    let new = mail.mailbox_state(&seal);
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
    let filter = Filter::parse(given.filter.as_ref(), Condition::parse)?;
    let mut found = Vec::new();
    for folder in &folders.list {
        request.budget.pause().await;
        let name = unicode_casemap(&folder.name);
        if filter.matches(&|condition| condition.holds(request, folder, &name)) {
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
    let usual = ["sortOrder", "role", "name"].map(|property| Comparator {
        property: property.into(),
        is_ascending: true,
        collation: None,
    });
    let sort = Comparator::checked(given.sort.as_deref(), &["name", "sortOrder", "parentId"])?;
    let sort = if sort.is_empty() { &usual[..] } else { sort };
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
    /// Position of the role in the order that clients get unless they ask for one.
    role: usize,
    /// Sort key of the name in each of [`Collation::ALL`].
    names: [String; 3],
    parent: Option<String>,
    id: String,
}

impl Key {
    fn of(folder: &Folder) -> Self {
        let names = Collation::ALL.map(|collation| collation.key(&folder.name));
        let roles = ["inbox", "drafts", "sent", "archive", "junk", "trash"];
        let role = roles.iter().position(|role| folder.role == Some(role)).unwrap_or(roles.len());
        Self { order: folder.sort_order(), role, names, parent: folder.parent.clone(), id: folder.id.clone() }
    }

    fn octets(&self) -> usize {
        2 * size_of::<Self>() + self.names.iter().map(String::capacity).sum::<usize>()
    }

    fn compare(&self, other: &Self, sort: &[Comparator]) -> Ordering {
        let by = |one: &Comparator| {
            let order = match &*one.property {
                "sortOrder" => self.order.cmp(&other.order),
                "role" => self.role.cmp(&other.role),
                "parentId" => self.parent.cmp(&other.parent),
                _ => {
                    let collation = one.collation() as usize;
                    self.names[collation].cmp(&other.names[collation])
                }
            };
            one.directed(order)
        };
        sort.iter().map(by).fold(Ordering::Equal, Ordering::then).then_with(|| self.id.cmp(&other.id))
    }
}

/// A condition of a filter for mailboxes.
enum Condition {
    Parent(Option<String>),
    /// A case-folded part of the name.
    Name(String),
    Role(Option<String>),
    HasAnyRole(bool),
    IsSubscribed(bool),
}

impl Condition {
    fn parse(name: &str, value: &Value) -> MethodResult<Self> {
        let text = value.as_str().map(str::to_owned);
        Ok(match (name, value) {
            ("parentId", Value::String(_) | Value::Null) => Self::Parent(text),
            ("name", Value::String(part)) if part.len() > FILTER_TEXT_OCTETS => return Err(unsupported()),
            ("name", Value::String(part)) => Self::Name(unicode_casemap(part)),
            ("role", Value::String(_) | Value::Null) => Self::Role(text),
            ("hasAnyRole", Value::Bool(wanted)) => Self::HasAnyRole(*wanted),
            ("isSubscribed", Value::Bool(wanted)) => Self::IsSubscribed(*wanted),
            ("parentId" | "name" | "role" | "hasAnyRole" | "isSubscribed", _) => {
                return Err(wrong_type(name));
            }
            _ => return Err(unsupported()),
        })
    }

    /// Returns whether a mailbox meets the condition. `name` is its case-folded name.
    fn holds(&self, request: &Request<'_>, folder: &Folder, name: &str) -> bool {
        match self {
            Self::Parent(id) => {
                id.as_deref().map(|id| request.resolve(id).unwrap_or(id)) == folder.parent.as_deref()
            }
            Self::Name(part) => name.contains(part),
            Self::Role(role) => role.as_deref() == folder.role,
            Self::HasAnyRole(wanted) => *wanted == folder.role.is_some(),
            Self::IsSubscribed(wanted) => *wanted == folder.mailbox.subscribed,
        }
    }
}
