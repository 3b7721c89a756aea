//! `CalendarEvent/set` and `CalendarEvent/copy`. An update reads, patches and writes, and begins again if the event
//! has changed meanwhile.

use serde::Deserialize;
use serde_json::Value;
use sterna_gateway_calendar::json::{self, Author, EDIT_MEMORY_OCTETS, Json};
use sterna_gateway_calendar::{Context, Invalid, Object, content};
use sterna_node_groupware::{
    CollectionKey, Components, Conditions, Delete, Error, Put, Query, Select, Sending, Transfer,
};
use sterna_storage_types::{Error as StorageError, Timestamp};

use super::calendar::{KIND, zone_of};
use super::event::{
    CALENDAR_IDS, Event, EventId, SCHEDULE_STATUS, former, parse_item, participants_mut, view_of,
    with_metadata,
};
use super::get::event_octets;
use super::identity::addresses;
use crate::collections::changes::states;
use crate::collections::copy::Copier;
use crate::collections::ids;
use crate::collections::items::{self, Found, PATCH_ATTEMPTS, random_uuid};
use crate::collections::undelete::{Ending, OldEtags, Undelete};
use crate::objects::{SetArguments, SetResults};
use crate::protocol::error::{MethodResult, SetError};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids::account;
use crate::protocol::json_size::{SMALL_OBJECT_OCTETS, memory_octets};
use crate::protocol::patch::{differences, invalid_patch};
use crate::protocol::request_budget::Held;
use crate::protocol::rights::Right;
use crate::request::{Request, Responses, arguments};

const SERVER_SET: [&str; 3] = ["id", "baseEventId", "isOrigin"];

/// Copies of what a client has sent that an edit makes: as JSON, as text and as lines.
const PATCH_COPIES: usize = 8;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Arguments {
    #[serde(flatten)]
    set: SetArguments,
    send_scheduling_messages: Option<bool>,
}

pub(crate) async fn set(request: &mut Request<'_>, given: Value) -> MethodResult {
    let undelete = Undelete::of(&given, KIND);
    let undelete = undelete.as_ref();
    let mut etags = OldEtags::of(&given);
    let Arguments { set: given, send_scheduling_messages } = arguments(given)?;
    let old = states(request, KIND).await?.objects;
    given.check(&old)?;
    let sending = if send_scheduling_messages == Some(true) { Sending::All } else { Sending::Nothing };
    let addresses = &addresses(request).await?;
    let mut results = SetResults::default();
    let mut held = request.budget.hold(0).await?;
    for (key, mut properties) in given.create.into_iter().flatten() {
        let properties = properties.as_object_mut().map(std::mem::take).unwrap_or_default();
        let created =
            Box::pin(Writer { request, addresses, sending, undelete }.create(None, properties)).await;
        items::hold_result(&mut held, &created).await?;
        results.create(request, key, created);
    }
    let writer = Writer { request, addresses, sending, undelete };
    for (id, patch) in given.update.into_iter().flatten() {
        let updated = match &patch {
            Value::Object(patch) => writer.change(&id, Some(patch), &mut etags).await,
            _ => Err(invalid_patch("not an object")),
        };
        items::hold_result(&mut held, &updated).await?;
        results.update(request.resolve(&id).unwrap_or(&id).to_owned(), updated);
    }
    for id in given.destroy.into_iter().flatten() {
        let result = writer.change(&id, None, &mut etags).await.map(drop);
        results.destroy(request.resolve(&id).unwrap_or(&id).to_owned(), result);
    }
    let new = states(request, KIND).await.map_or_else(|_| old.clone(), |states| states.objects);
    Ok(etags.add_to(results.into_value(&account(request.id()), &old, &new)))
}

pub(crate) async fn copy(request: &mut Request<'_>, given: Value) -> MethodResult<Responses> {
    let copier = Copier {
        right: Right::ReadCalendars,
        create: |request, original, properties| {
            Box::pin(async move {
                let addresses = &addresses(request).await?;
                Writer { request, addresses, sending: Sending::Nothing, undelete: None }
                    .create(Some(original), properties)
                    .await
            })
        },
        set: |request, arguments| Box::pin(set(request, arguments)),
    };
    copier.copy(request, given).await
}

impl From<json::Error> for SetError {
    fn from(error: json::Error) -> Self {
        let why = error.to_string();
        match error {
            json::Error::Property(name, _) => Self::invalid([name], why),
            json::Error::Patch(_) => invalid_patch(why),
            json::Error::TooLarge | json::Error::Object(Invalid::TooLarge(_)) => {
                Self::new(ErrorType::TooLarge, why)
            }
            json::Error::Object(Invalid::TooManyAttendees(_)) => Self::invalid(["participants"], why),
            json::Error::Object(Invalid::TooManyOccurrences(_)) => Self::invalid(["recurrenceRule"], why),
            json::Error::Object(_) => Self::invalid::<&str>([], why),
        }
    }
}

fn private() -> SetError {
    SetError::new(ErrorType::Forbidden, "the event is private")
}

/// Returns the memory for an edit of a stored event: each override that changes can begin as a copy of it.
fn edit_octets(stored: &[u8], old: &Json, new: &Json, patch: &Json) -> usize {
    let [old, new] = [old, new].map(|event| event.get("recurrenceOverrides").unwrap_or(&Value::Null));
    let overrides = new.as_object().into_iter().flatten().filter(|(_, patch)| patch["excluded"] != true);
    let changed = overrides.clone().filter(|(key, patch)| old[*key] != **patch).count() + 1;
    let inherited = patch.iter().filter(|(path, _)| !path.starts_with("recurrence"));
    let inherited_octets: usize = inherited.map(|(path, value)| path.len() + memory_octets(value)).sum();
    let override_octets = PATCH_COPIES * (SMALL_OBJECT_OCTETS + inherited_octets);
    let copies = changed * content::memory_octets(stored) + overrides.count() * override_octets;
    PATCH_COPIES * event_octets(patch) + copies.min(EDIT_MEMORY_OCTETS)
}

/// Makes the changes of one call.
#[derive(Clone, Copy)]
struct Writer<'r, 'c> {
    request: &'r Request<'c>,
    addresses: &'r [String],
    sending: Sending,
    undelete: Option<&'r Undelete>,
}

impl<'r> Writer<'r, '_> {
    fn author(self) -> Author<'r> {
        Author { addresses: self.addresses, now: Timestamp::now().as_secs() }
    }

    /// Returns the JSCalendar in a CalendarEvent, and its calendar. `given` is what the client has sent for it.
    async fn split(self, mut event: Json, given: &Json) -> Result<(Json, CollectionKey), SetError> {
        let calendars = event.remove(CALENDAR_IDS);
        let key = items::only_collection(self.request, KIND, CALENDAR_IDS, calendars.as_ref()).await?;
        for (utc, local) in [("utcStart", "start"), ("utcEnd", "duration")] {
            if given.contains_key(utc) && given.contains_key(local) {
                return Err(SetError::invalid([utc, local], "only one of these can be set"));
            }
        }
        // The response shows what is dropped here. A draft or a hidden list is refused, because mail would be sent.
        event.retain(|name, value| match name.as_str() {
            "useDefaultAlerts" | "mayInviteSelf" | "mayInviteOthers" => false,
            "isDraft" | "hideAttendees" => *value == true,
            name => !SERVER_SET.contains(&name) && !value.is_null(),
        });
        for participant in participants_mut(&mut event) {
            participant.remove(SCHEDULE_STATUS);
        }
        if event.contains_key("utcStart") || event.contains_key("utcEnd") {
            let calendar = self.request.groupware().collection(self.request.user.id, key).await?;
            json::resolve_utc(&mut event, zone_of(&calendar).unwrap_or("Etc/UTC"))?;
        }
        Ok((event, key))
    }

    /// Returns how the stored event differs from the one that the client knows. If it cannot be read, the client
    /// learns of that with the next changes.
    async fn report(self, id: &EventId, known: &Json) -> Option<Json> {
        let found =
            items::find(self.request, KIND, &ids::object(id.object), Query::with_content).await.ok()?;
        let mut held = self.request.budget.hold(0).await.ok()?;
        let object = parse_item(&found.item)?;
        let view = view_of(&object, &mut held).await.ok()?;
        let event = Event::find(&object, &view, id, &mut Context::default()).ok()??;
        let mut changed =
            differences(known, &with_metadata(event.json(true), id, &found.item, self.author()));
        changed.retain(|name, _| name != "utcStart" && name != "utcEnd");
        Some(changed)
    }

    /// Creates an event, or a copy of `original` with other properties.
    async fn create(self, original: Option<Found>, given: Json) -> Result<Value, SetError> {
        let Self { request, sending, .. } = self;
        if let Some(name) =
            SERVER_SET.into_iter().find(|name| given.get(*name).is_some_and(|it| !it.is_null()))
        {
            return Err(SetError::invalid([name], "the server sets this property"));
        }
        let mut held = request
            .budget
            .hold(json::given_octets(&given)? + edit_octets(b"", &Json::new(), &given, &given))
            .await?;
        let (object, known, key) = match &original {
            Some(Found { item, .. }) if item.is_masked => return Err(private()),
            Some(Found { item, .. }) => {
                let source = parse_item(item).ok_or_else(SetError::not_found)?;
                let view = view_of(&source, &mut held).await?;
                held.add(2 * view.memory_octets()).await?;
                let old = view.event();
                let known: Json = old.clone().into_iter().chain(given.clone()).collect();
                held.add(edit_octets(item.content.as_deref().unwrap_or_default(), &old, &known, &given))
                    .await?;
                let (new, key) = self.split(known.clone(), &given).await?;
                (view.update(&old, new, self.author())?, known, key)
            }
            None => {
                let (mut new, key) = self.split(given.clone(), &given).await?;
                new.entry("uid").or_insert_with(|| random_uuid().into());
                let earlier = match given.get("uid").and_then(Value::as_str).zip(self.undelete) {
                    Some((uid, undelete)) => {
                        Box::pin(former(request, undelete, uid, Ending::Destroyed, &mut held)).await?
                    }
                    None => None,
                };
                (earlier.map_or_else(|| json::create(new, self.author()), Ok)?, given, key)
            }
        };
        let same_uid = Query::of(Select::Uid(object.uid().to_owned()));
        if let Some(other) = items::select(request, KIND, same_uid).await?.next().await? {
            return Err(Error::UidConflict { id: other.id, name: other.name }.into());
        }
        let name = &format!("{}.ics", random_uuid());
        let octets = object.to_string();
        drop(object);
        items::release(request, &mut held, octets.capacity() + 2 * event_octets(&known)).await;
        let put = Put { name, octets: octets.as_bytes(), conditions: &Conditions::absent(), sending };
        let written = request.groupware().put(request.user.id, key, put).await?;
        let id = EventId { object: written.item.id, occurrence: None };
        let mut created = Box::pin(self.report(&id, &known)).await.unwrap_or_default();
        created.insert("id".to_owned(), id.text().into());
        Ok(created.into())
    }

    /// Updates an event or an occurrence, or without a patch destroys it.
    async fn change(
        self,
        given_id: &str,
        patch: Option<&Json>,
        etags: &mut OldEtags,
    ) -> Result<Value, SetError> {
        let id = EventId::parse(self.request, given_id).ok_or_else(SetError::not_found)?;
        for _ in 0..PATCH_ATTEMPTS {
            let found = items::find(self.request, KIND, &ids::object(id.object), Query::with_content).await?;
            if !found.item.components.contains(Components::EVENT) {
                return Err(SetError::not_found());
            }
            if found.item.is_masked {
                return Err(private());
            }
            let mut held = self.request.budget.hold(0).await?;
            let edit = Box::pin(self.edit(&found, &id, patch, &mut held)).await?;
            items::release(self.request, &mut held, edit.memory_octets()).await;
            match Box::pin(self.store(&found, &edit)).await {
                Err(Error::Storage(StorageError::Changed(_))) => continue,
                stored => stored?,
            }
            etags.note(given_id, &found.item);
            let Some(known) = &edit.known else { return Ok(Value::Null) };
            let changed = Box::pin(self.report(&id, known)).await;
            return Ok(changed.filter(|changed| !changed.is_empty()).map_or(Value::Null, Value::Object));
        }
        Err(SetError::new(ErrorType::ServerUnavailable, "too many concurrent changes of the event"))
    }

    async fn edit(
        self,
        found: &Found,
        id: &EventId,
        patch: Option<&Json>,
        held: &mut Held,
    ) -> Result<Edit, SetError> {
        let mut edit = Edit { content: Content::Deleted, calendar: found.key, known: None };
        if patch.is_none() && id.occurrence.is_none() {
            return Ok(edit);
        }
        let stored = found.item.content.as_deref().unwrap_or_default();
        let object = parse_item(&found.item).ok_or_else(SetError::not_found)?;
        let view = view_of(&object, held).await?;
        let event =
            Event::find(&object, &view, id, &mut Context::default())?.ok_or_else(SetError::not_found)?;
        held.add(2 * (content::memory_octets(stored) + view.memory_octets())).await?;
        let mut edited = match (patch, &event.occurrence) {
            (None, None) => None,
            (None, Some(occurrence)) => view.remove_occurrence(occurrence, self.author())?,
            (Some(patch), occurrence) => {
                let old = event.json(true);
                let shown = with_metadata(old.clone(), id, &found.item, self.author());
                held.add(json::given_octets(patch)? + 2 * event_octets(patch)).await?;
                let known = patched(&shown, patch)?;
                held.add(edit_octets(stored, &old, &known, patch)).await?;
                let (new, calendar) = self.split(known.clone(), patch).await?;
                edit = Edit { calendar, known: Some(known), ..edit };
                Some(match occurrence {
                    Some(_) if calendar != found.key => {
                        return Err(SetError::invalid([CALENDAR_IDS], "only the whole series can move"));
                    }
                    Some(occurrence) => view.update_occurrence(occurrence, new, self.author())?,
                    None => view.update(&old, new, self.author())?,
                })
            }
        };
        let undelete = self.undelete.filter(|_| id.occurrence.is_none() && found.item.schedule_tag.is_none());
        if let Some((undelete, new)) = undelete.zip(edit.known.as_ref())
            && let Some(earlier) =
                Box::pin(former(self.request, undelete, object.uid(), Ending::Updated, held)).await?
        {
            edited = edited.map(|edited| view.revive(edited, new, &earlier)).transpose()?;
        }
        edit.content =
            edited.map_or(Content::Deleted, |edited: Object| match edited.calendar() == object.calendar() {
                true => Content::Unchanged,
                false => Content::Replaced(edited.to_string()),
            });
        Ok(edit)
    }

    /// Fails with `Changed` unless the event is as it was found.
    async fn store(self, found: &Found, edit: &Edit) -> Result<(), Error> {
        let groupware = self.request.groupware();
        let user = self.request.user.id;
        let conditions = &Conditions::unchanged(found.item.etag);
        let (from, name, to, sending) = (found.key, &found.item.name, edit.calendar, self.sending);
        // The other calendar may have the name already.
        let to_name = &format!("{}.ics", random_uuid());
        match &edit.content {
            Content::Unchanged if to == from => Ok(()),
            Content::Unchanged => {
                let transfer = Transfer { from, name, conditions, to, to_name, overwrites: false };
                groupware.move_item(user, transfer).await.map(drop)
            }
            Content::Deleted => groupware.delete(user, from, Delete { name, conditions, sending }).await,
            Content::Replaced(text) => {
                let put = Put { name, octets: text.as_bytes(), conditions, sending };
                match to == from {
                    true => groupware.put(user, from, put).await.map(drop),
                    false => groupware.put_and_move(user, from, put, (to, to_name)).await.map(drop),
                }
            }
        }
    }
}

enum Content {
    Unchanged,
    Replaced(String),
    Deleted,
}

/// What to store for one update or destruction.
struct Edit {
    content: Content,
    calendar: CollectionKey,
    /// The event as the client expects it after an update.
    known: Option<Json>,
}

impl Edit {
    fn memory_octets(&self) -> usize {
        let text_octets = if let Content::Replaced(text) = &self.content { text.capacity() } else { 0 };
        text_octets + self.known.as_ref().map_or(0, event_octets)
    }
}

fn patched(shown: &Json, patch: &Json) -> Result<Json, SetError> {
    let mut known = shown.clone();
    if let Some(path) = json::patch::apply(&mut known, patch).first() {
        return Err(json::Error::Patch((*path).to_owned()).into());
    }
    match SERVER_SET.into_iter().find(|name| shown.get(*name) != known.get(*name)) {
        Some(name) => Err(SetError::invalid([name], "the property cannot be changed")),
        None => Ok(known),
    }
}
