//! `ShareNotification/get`, `/changes`, `/set`, `/query` and `/queryChanges` (RFC 9670 §3). A notification never
//! changes and a user has few, so the state is the list of their numbers.

use std::collections::BTreeSet;

use serde::Deserialize;
use serde_json::{Map, Value, json};
use sterna_storage_mail::mailstore::{MailStore, Rights, ShareNotification};
use sterna_storage_types::{AccountId, Timestamp};

use super::principal_ids::PrincipalIds;
use super::share_with::{rights_object, visible_account};
use crate::objects::{ChangesArguments, Comparator, GetArguments, SetArguments, SetResults, Window};
use crate::protocol::error::{MethodError, MethodResult, SetError};
use crate::protocol::error_type::ErrorType;
use crate::protocol::filter::{Filter, unsupported, wrong_type};
use crate::protocol::query_changes::QueryChanges;
use crate::protocol::{dates, ids};
use crate::request::{Request, arguments};

const PROPERTIES: [&str; 9] = [
    "id",
    "created",
    "changedBy",
    "objectType",
    "objectAccountId",
    "objectId",
    "oldRights",
    "newRights",
    "name",
];

/// Longest state that is decoded, in octets.
const STATE_OCTETS: usize = 4096;

type Numbers = BTreeSet<u64>;

fn id(number: u64) -> String {
    format!("N{number}")
}

fn numbers(list: &[(u64, ShareNotification)]) -> Numbers {
    list.iter().map(|(number, _)| *number).collect()
}

/// Returns `N`, and for each number a dash and its distance from the one before.
fn encode(numbers: &Numbers) -> String {
    let distances = numbers.iter().scan(0, |last, number| Some(number - std::mem::replace(last, *number)));
    std::iter::once("N".to_owned()).chain(distances.map(|distance| format!("-{distance}"))).collect()
}

fn decode(state: &str) -> MethodResult<Numbers> {
    let mut last = 0u64;
    let next = |distance: &str| {
        last = last.checked_add(distance.parse().ok()?)?;
        Some(last)
    };
    let text = Some(state).filter(|state| state.len() <= STATE_OCTETS);
    let numbers = text.and_then(|text| text.split('-').skip(1).map(next).collect::<Option<Numbers>>());
    let numbers = numbers.filter(|numbers| encode(numbers) == state);
    numbers.ok_or_else(|| MethodError::new(ErrorType::CannotCalculateChanges))
}

async fn object(
    request: &Request<'_>,
    principals: &PrincipalIds,
    number: u64,
    one: &ShareNotification,
) -> MethodResult<Map<String, Value>> {
    let user = match one.changed_by {
        Some(id) => request.context.services.directory.account(id).await?,
        None => None,
    };
    let changed_by = match user {
        Some(user) => json!({
            "name": if user.name.is_empty() { user.address.to_string() } else { user.name.clone() },
            "email": user.address.to_string(),
            "principalId": visible_account(request, &request.user, user.id).await?.map(|one| principals.of_account(&one)),
        }),
        None => {
            let name = if one.changed_by.is_some() { "Deleted account" } else { "Administrator" };
            json!({"name": name, "email": null, "principalId": null})
        }
    };
    let rights = |rights: Rights| rights.contains(Rights::LOOKUP).then(|| rights_object(rights));
    let Value::Object(object) = json!({
        "id": id(number),
        "created": dates::utc(one.created),
        "changedBy": changed_by,
        "objectType": "Mailbox",
        "objectAccountId": ids::account(one.account),
        "objectId": sterna_gateway_message::mailbox_id(one.account, one.uid_validity),
        "oldRights": rights(one.old_rights),
        "newRights": rights(one.new_rights),
        "name": one.name,
    }) else {
        unreachable!("written as an object")
    };
    Ok(object)
}

/// Returns the state string.
pub(crate) async fn state(store: &MailStore, user: AccountId) -> MethodResult<String> {
    Ok(encode(&numbers(&store.share_notifications(user).await?)))
}

pub(crate) async fn get(request: &Request<'_>, given: Value) -> MethodResult {
    let given: GetArguments = arguments(given)?;
    given.check(&PROPERTIES)?;
    let list = request.store().share_notifications(request.id()).await?;
    let principals = PrincipalIds::of(request.context, request.user.id).await?;
    let mut objects = Vec::with_capacity(list.len());
    for (number, one) in &list {
        objects.push(object(request, &principals, *number, one).await?);
    }
    Ok(given.select(&ids::account(request.id()), &encode(&numbers(&list)), objects))
}

pub(crate) async fn changes(request: &Request<'_>, given: Value) -> MethodResult {
    let ChangesArguments { since_state, most } = ChangesArguments::parse(given)?;
    let old = decode(&since_state)?;
    let current = numbers(&request.store().share_notifications(request.id()).await?);
    let reported: Numbers = old.symmetric_difference(&current).take(most).copied().collect();
    let new = &old ^ &reported;
    Ok(json!({
        "accountId": ids::account(request.id()),
        "oldState": since_state,
        "newState": encode(&new),
        "hasMoreChanges": new != current,
        "created": new.difference(&old).copied().map(id).collect::<Vec<_>>(),
        "updated": [],
        "destroyed": old.difference(&new).copied().map(id).collect::<Vec<_>>(),
    }))
}

pub(crate) async fn set(request: &mut Request<'_>, given: Value) -> MethodResult {
    let given: SetArguments = arguments(given)?;
    let store = request.store();
    let mut left = numbers(&store.share_notifications(request.id()).await?);
    let old = encode(&left);
    given.check(&old)?;
    let destroy = given.destroy.clone().unwrap_or_default();
    let mut results =
        SetResults::forbidding(SetArguments { destroy: None, ..given }, "only the server writes these");
    let mut removed = Vec::new();
    for key in destroy {
        let number = left.iter().copied().find(|number| id(*number) == key);
        removed.extend(number.filter(|number| left.remove(number)));
        results.destroy(key, number.map(drop).ok_or_else(SetError::not_found));
    }
    if !removed.is_empty() {
        store.remove_share_notifications(request.id(), &removed).await?;
    }
    Ok(results.into_value(&ids::account(request.id()), &old, &encode(&left)))
}

enum Condition {
    After(Timestamp),
    Before(Timestamp),
    Account(String),
    Always(bool),
}

fn condition(name: &str, value: &Value) -> MethodResult<Condition> {
    let text = || value.as_str().ok_or_else(|| wrong_type(name));
    let date = || dates::parse(text()?).ok_or_else(|| wrong_type(name));
    Ok(match name {
        "after" | "before" if value.is_null() => Condition::Always(true),
        "after" => Condition::After(date()?),
        "before" => Condition::Before(date()?),
        "objectType" => Condition::Always(text()? == "Mailbox"),
        "objectAccountId" => Condition::Account(text()?.to_owned()),
        _ => return Err(unsupported()),
    })
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct QueryArguments {
    filter: Option<Value>,
    sort: Option<Vec<Comparator>>,
    since_query_state: String,
    max_changes: Option<usize>,
    #[serde(flatten)]
    window: Window,
}

/// Returns the numbers of all notifications, and those of the results.
async fn results(request: &Request<'_>, given: &QueryArguments) -> MethodResult<(Numbers, Vec<u64>)> {
    let filter = Filter::parse(given.filter.as_ref(), condition)?;
    let sort = Comparator::checked(given.sort.as_deref(), &["created"])?;
    let mut list = request.store().share_notifications(request.id()).await?;
    let all = numbers(&list);
    list.retain(|(_, one)| {
        filter.matches(&|condition| match condition {
            Condition::After(time) => one.created >= *time,
            Condition::Before(time) => one.created < *time,
            Condition::Account(id) => ids::account(one.account) == *id,
            Condition::Always(result) => *result,
        })
    });
    list.sort_by_key(|(_, one)| one.created);
    if sort.first().is_none_or(|first| !first.is_ascending) {
        list.reverse();
    }
    Ok((all, list.into_iter().map(|(number, _)| number).collect()))
}

pub(crate) async fn query(request: &Request<'_>, given: Value) -> MethodResult {
    let given: QueryArguments = arguments(given)?;
    let (all, results) = results(request, &given).await?;
    let ids: Vec<String> = results.into_iter().map(id).collect();
    given.window.response(&ids::account(request.id()), &encode(&all), &ids)
}

pub(crate) async fn query_changes(request: &Request<'_>, given: Value) -> MethodResult {
    let wants_total = given["calculateTotal"] == true;
    let given: QueryArguments = arguments(given)?;
    let old = decode(&given.since_query_state)?;
    let (all, results) = results(request, &given).await?;
    let added = results.iter().enumerate().filter(|(_, number)| !old.contains(*number));
    let changes = QueryChanges {
        old_state: given.since_query_state,
        new_state: encode(&all),
        removed: old.difference(&all).copied().map(id).collect(),
        added: added.map(|(index, number)| json!({"id": id(*number), "index": index})).collect(),
        total: wants_total.then_some(results.len()),
    };
    changes.response(request.id(), given.max_changes)
}
