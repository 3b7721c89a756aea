//! `EmailSubmission/get`, `EmailSubmission/changes`, `EmailSubmission/query` and `EmailSubmission/queryChanges`
//! (RFC 8621 §7.1 to §7.4). The state is a position in the log of the account's submissions.

use std::collections::{BTreeMap, HashSet};

use serde::Deserialize;
use serde_json::{Map, Value, json};
use sterna_storage_mail::mailstore::MailStore;
use sterna_storage_mail::submissions::{
    ChangeKind, DeliveryOutcome, DeliveryStatus, LogPosition, SubmissionChange, SubmissionDetails,
    SubmissionRecord, UndoStatus,
};
use sterna_storage_types::{AccountId, QueueId, Result};

use super::list_query::{self, ChangedIds, Queried, QueryChangesArguments};
use crate::objects::{ChangesArguments, GetArguments};
use crate::protocol::collation::Collation;
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::json_size::memory_octets;
use crate::protocol::{dates, ids};
use crate::request::{Request, arguments};

const PROPERTIES: [&str; 10] = [
    "id",
    "identityId",
    "emailId",
    "threadId",
    "envelope",
    "sendAt",
    "undoStatus",
    "deliveryStatus",
    "dsnBlobIds",
    "mdnBlobIds",
];
/// Octets of memory that the JSON values of the recipients take for each stored octet.
const PARSED_PER_STORED_OCTET: usize = 32;
/// Stored octets of the submissions that are read at once.
const DETAILS_BATCH_OCTETS: usize = 64 << 10;
/// Entries of the log that are read for each id that a response may have.
const CHANGES_PER_ID: usize = 4;

pub(super) fn id_text(id: QueueId) -> String {
    format!("S{id}")
}

pub(super) fn parse_id(text: &str) -> Option<QueueId> {
    text.strip_prefix('S')?.parse().ok().filter(|id| id_text(*id) == text)
}

/// Writes a state. The first one is also the only state of releases without stored submissions.
fn state_text(position: LogPosition) -> String {
    match position.sequence {
        0 => "0".to_owned(),
        sequence => format!("{sequence}-{:x}", position.tag),
    }
}

pub(super) fn parse_state(text: &str) -> Option<LogPosition> {
    let (sequence, tag) = text.split_once('-').unwrap_or((text, "0"));
    Some(LogPosition { sequence: sequence.parse().ok()?, tag: u32::from_str_radix(tag, 16).ok()? })
}

/// Returns the state of an account's submissions.
pub(crate) async fn state(store: &MailStore, account: AccountId) -> Result<String> {
    store.submissions().position(account).await.map(state_text)
}

/// A submission without its recipients.
struct Listed {
    id: QueueId,
    record: SubmissionRecord,
}

impl Listed {
    fn undo_status(&self) -> &'static str {
        match self.record.undo {
            UndoStatus::Pending => "pending",
            UndoStatus::Final => "final",
            UndoStatus::Canceled => "canceled",
        }
    }

    fn object(&self, details: Option<SubmissionDetails>) -> Map<String, Value> {
        let details = details.map(|details| (serde_json::from_slice(&details.envelope), details.statuses));
        let (envelope, statuses): (Value, _) = match details {
            Some((Ok(envelope), statuses)) => (envelope, statuses),
            _ => (Value::Null, Vec::new()),
        };
        let recipients =
            envelope["rcptTo"].as_array().into_iter().flatten().filter_map(|one| one["email"].as_str());
        let statuses: Value = recipients.zip(statuses.into_iter().map(delivery_status)).collect();
        let values = [
            json!(id_text(self.id)),
            json!(self.record.identity),
            json!(self.record.email),
            json!(self.record.thread),
            envelope,
            json!(dates::utc(self.record.send_at)),
            json!(self.undo_status()),
            statuses,
            json!([]),
            json!([]),
        ];
        PROPERTIES.iter().map(|name| (*name).to_owned()).zip(values).collect()
    }
}

fn delivery_status(status: DeliveryStatus) -> Value {
    let (delivered, synthetic) = match status.outcome {
        DeliveryOutcome::Queued => ("queued", "250 2.1.5 Queued"),
        DeliveryOutcome::Delivered => ("yes", "250 2.0.0 Delivered"),
        DeliveryOutcome::Relayed => ("unknown", "250 2.0.0 Passed on"),
        DeliveryOutcome::Failed => ("no", "554 5.0.0 Not delivered"),
        DeliveryOutcome::Canceled => ("no", "554 5.0.0 Cancelled"),
    };
    let reply = if status.reply.is_empty() { synthetic } else { &status.reply };
    json!({"smtpReply": reply, "delivered": delivered, "displayed": "unknown"})
}

/// Returns the state and all submissions.
async fn list(request: &Request<'_>) -> MethodResult<(LogPosition, Vec<Listed>)> {
    let (position, all) = request.store().submissions().list(request.id()).await?;
    Ok((position, all.into_iter().map(|(id, record)| Listed { id, record }).collect()))
}

/// Returns those of these submissions that exist.
async fn find(request: &Request<'_>, ids: &[QueueId]) -> MethodResult<Vec<Listed>> {
    let records = request.store().submissions().records(request.id(), ids).await?;
    Ok(ids.iter().zip(records).filter_map(|(id, record)| Some(Listed { id: *id, record: record? })).collect())
}

/// Returns the objects of these submissions, with their recipients. The caller has reserved their memory.
async fn with_details(request: &Request<'_>, listed: &[Listed]) -> MethodResult<Vec<Map<String, Value>>> {
    let ids: Vec<QueueId> = listed.iter().map(|one| one.id).collect();
    let details = request.store().submissions().details(request.id(), &ids).await?;
    let found = listed.iter().zip(details).filter(|(_, details)| details.is_some());
    Ok(found.map(|(one, details)| one.object(details)).collect())
}

/// Returns a submission with all its properties, or `None` if it does not exist.
pub(super) async fn object(request: &Request<'_>, id: QueueId) -> MethodResult<Option<Value>> {
    let listed = find(request, &[id]).await?;
    let octets: usize = listed.iter().map(|one| one.record.details_octets()).sum();
    let _memory = request.budget.hold(octets * PARSED_PER_STORED_OCTET).await?;
    Ok(with_details(request, &listed).await?.pop().map(Value::Object))
}

pub(crate) async fn get(request: &mut Request<'_>, given: Value) -> MethodResult {
    let mut given: GetArguments = arguments(given)?;
    given.check(&PROPERTIES)?;
    given.resolve(request);
    let (position, listed) = match &given.ids {
        None => list(request).await?,
        Some(ids) => {
            let ids: HashSet<QueueId> = ids.iter().filter_map(|id| parse_id(id)).collect();
            let position = request.store().submissions().position(request.id()).await?;
            (position, find(request, &Vec::from_iter(ids)).await?)
        }
    };
    let output = request.budget.output();
    let mut objects = Vec::with_capacity(listed.len());
    let mut rest = &listed[..];
    while !rest.is_empty() && (given.wants("envelope") || given.wants("deliveryStatus")) {
        let mut octets = 0;
        let fits = |one: &&Listed| {
            let is_within = octets < DETAILS_BATCH_OCTETS;
            octets += if is_within { one.record.details_octets() } else { 0 };
            is_within
        };
        let (batch, later) = rest.split_at(rest.iter().take_while(fits).count());
        let _memory = request.budget.hold(octets * PARSED_PER_STORED_OCTET).await?;
        for object in with_details(request, batch).await? {
            output.add(object.values().map(memory_octets).sum()).await?;
            objects.push(object);
        }
        rest = later;
    }
    objects.extend(rest.iter().map(|one| one.object(None)));
    Ok(given.select(&ids::account(request.id()), &state_text(position), objects))
}

/// Reads at most `limit` entries of the log after a state. Returns the state's position too.
async fn log_since(
    request: &Request<'_>,
    state: &str,
    limit: usize,
) -> MethodResult<(LogPosition, Vec<SubmissionChange>)> {
    let unknown = || MethodError::new(ErrorType::CannotCalculateChanges);
    let since = parse_state(state).ok_or_else(unknown)?;
    let changes = request.store().submissions().changes(request.id(), since, limit).await?;
    Ok((since, changes.ok_or_else(unknown)?))
}

/// Combines the first changes, as long as they concern at most `most` submissions. Returns how many it has used.
fn combine(changes: &[SubmissionChange], most: usize) -> (ChangedIds, usize) {
    let mut kinds: BTreeMap<QueueId, (ChangeKind, ChangeKind)> = BTreeMap::new();
    let mut used = 0;
    for change in changes {
        if kinds.len() == most && !kinds.contains_key(&change.id) {
            break;
        }
        kinds.entry(change.id).or_insert((change.kind, change.kind)).1 = change.kind;
        used += 1;
    }
    let mut changed = ChangedIds::default();
    for (id, first_and_last) in kinds {
        match first_and_last {
            (ChangeKind::Created, ChangeKind::Destroyed) => {}
            (ChangeKind::Created, _) => changed.created.push(id_text(id)),
            (_, ChangeKind::Destroyed) => changed.destroyed.push(id_text(id)),
            _ => changed.updated.push(id_text(id)),
        }
    }
    (changed, used)
}

pub(crate) async fn changes(request: &mut Request<'_>, given: Value) -> MethodResult {
    let ChangesArguments { since_state, most } = ChangesArguments::parse(given)?;
    let limit = most * CHANGES_PER_ID;
    let (since, changes) = log_since(request, &since_state, limit + 1).await?;
    let (changed, used) = combine(&changes[..limit.min(changes.len())], most);
    let new = changes[..used].last().map_or(since, |change| change.position);
    Ok(changed.response(request.id(), &since_state, &state_text(new), used < changes.len()))
}

/// A `UTCDate`, in seconds.
#[derive(Clone, Copy, Deserialize)]
#[serde(try_from = "String")]
struct Seconds(i64);

impl TryFrom<String> for Seconds {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        dates::parse(&text).map(|time| Self(time.as_secs())).ok_or("not a date")
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Condition {
    identity_ids: Option<HashSet<String>>,
    email_ids: Option<HashSet<String>>,
    thread_ids: Option<HashSet<String>>,
    undo_status: Option<String>,
    before: Option<Seconds>,
    after: Option<Seconds>,
}

impl Queried for Listed {
    type Condition = Condition;
    const CONDITIONS: &'static [&'static str] =
        &["identityIds", "emailIds", "threadIds", "undoStatus", "before", "after"];
    // RFC 8621 §7.3 names `sentAt`, although the property is `sendAt`.
    const SORTS: &'static [&'static str] = &["emailId", "threadId", "sentAt", "sendAt"];

    fn id(&self) -> String {
        id_text(self.id)
    }

    fn matches(&self, condition: &Condition) -> bool {
        let is_among =
            |ids: &Option<HashSet<String>>, id: &String| ids.as_ref().is_none_or(|ids| ids.contains(id));
        let send_at = self.record.send_at.as_secs();
        is_among(&condition.identity_ids, &self.record.identity)
            && is_among(&condition.email_ids, &self.record.email)
            && is_among(&condition.thread_ids, &self.record.thread)
            && condition.undo_status.as_deref().is_none_or(|status| status == self.undo_status())
            && condition.before.is_none_or(|before| send_at < before.0)
            && condition.after.is_none_or(|after| send_at >= after.0)
    }

    fn sort_key(&self, property: &str, _: Collation) -> String {
        match property {
            "emailId" => self.record.email.clone(),
            "threadId" => self.record.thread.clone(),
            _ => format!("{:020}", self.record.send_at.as_millis()),
        }
    }
}

pub(crate) async fn query(request: &mut Request<'_>, given: Value) -> MethodResult {
    let (position, listed) = list(request).await?;
    list_query::query(given, request.id(), &state_text(position), &listed)
}

pub(crate) async fn query_changes(request: &mut Request<'_>, given: Value) -> MethodResult {
    let given: QueryChangesArguments = arguments(given)?;
    let (position, listed) = list(request).await?;
    let (_, mut changes) = log_since(request, &given.since_query_state, usize::MAX).await?;
    // The log is read after the list, so it may be further.
    changes.retain(|change| change.position.sequence <= position.sequence);
    given.response(request.id(), state_text(position), &listed, combine(&changes, usize::MAX).0)
}
