//! The methods that set properties, all or none: PROPPATCH (RFC 4918 §9.2), MKCALENDAR (RFC 4791 §5.3.1) and MKCOL
//! (RFC 5689).

use axum::http::StatusCode;
use sterna_node_groupware::{CollectionChange, CollectionKind, Components, Error, NewCollection};
use sterna_storage_types::{Error as StorageError, boxed};

use crate::codec::element::{CALDAV, CARDDAV, DAV, Element, dav, element, href};
use crate::codec::path::Path;
use crate::codec::refusal::{Refusal, Result, optional, status_element};
use crate::codec::wanted::DAV_PROPERTIES;
use crate::properties::COMPONENTS;
use crate::properties::response::propstat;
use crate::properties::stored::{Instruction, Place, protected};
use crate::reply::Reply;
use crate::request::Request;
use crate::resource::{Kind, Resource, find, grantee_of, kind_of, namespace_of};

/// The refusal of each instruction that has one.
type Refusals = Vec<Option<Refusal>>;

fn instructions(root: &Element) -> Result<Vec<Instruction<'_>>> {
    let mut all = Vec::new();
    for step in root.children.iter().filter(|step| step.is(DAV, "set") || step.is(DAV, "remove")) {
        let properties = step.all(DAV, "prop").flat_map(|list| &list.children);
        all.extend(properties.map(|property| Instruction { property, is_removal: step.is(DAV, "remove") }));
    }
    if all.len() > DAV_PROPERTIES { Err(Refusal::invalid("too many properties are named")) } else { Ok(all) }
}

/// Returns the instructions that an error of the service is due to, or else the refusal of the request.
fn blame(instructions: &[Instruction<'_>], error: Error) -> Result<Refusals> {
    let refusals: Refusals = instructions.iter().map(|instruction| instruction.blame(&error)).collect();
    if refusals.iter().any(Option::is_some) { Ok(refusals) } else { Err(error.into()) }
}

fn propstats(instructions: &[Instruction<'_>], refusals: Refusals) -> Vec<Element> {
    let others =
        if refusals.iter().any(Option::is_some) { StatusCode::FAILED_DEPENDENCY } else { StatusCode::OK };
    let of_instruction = |(instruction, refusal): (&Instruction<'_>, Option<Refusal>)| {
        let outcome = refusal.map_or_else(|| vec![status_element(others)], Refusal::into_elements);
        propstat(vec![Element::named(instruction.property.name.clone())], outcome)
    };
    instructions.iter().zip(refusals).map(of_instruction).collect()
}

#[boxed]
pub(crate) async fn proppatch(request: &mut Request, resource: &Resource, reply: &mut Reply) -> Result<()> {
    let root = request.document(DAV, "propertyupdate").await?;
    let instructions = instructions(&root)?;
    let place = Place::of(resource);
    if place.is_none() && resource.owner() != Some(&request.user.address) {
        return Err(Refusal::denied("only the owner changes these properties"));
    }
    let changes =
        instructions.iter().map(|one| place.ok_or_else(protected).and_then(|place| one.change(place.prefix)));
    let changes: Vec<_> = changes.collect();
    let mut refusals: Refusals = changes.iter().map(|change| change.as_ref().err().cloned()).collect();
    let is_protected = |refusal: &Refusal| refusal.status == StatusCode::FORBIDDEN;
    match (&instructions[..], place) {
        ([], _) => return Err(Refusal::invalid("no property is named")),
        ([only], _) if refusals[0].as_ref().is_some_and(is_protected) => {
            match set_live(request, resource, *only).await {
                Err(refusal) if refusal.status == StatusCode::SERVICE_UNAVAILABLE => return Err(refusal),
                outcome => refusals[0] = outcome.err(),
            }
        }
        (_, Some(place)) if refusals.iter().all(Option::is_none) => {
            let change = CollectionChange {
                properties: changes.into_iter().flatten().collect(),
                ..Default::default()
            };
            if let Err(error) =
                request.service().change_collection(request.user.id, place.collection.key, &change).await
            {
                refusals = blame(&instructions, error)?;
            }
        }
        _ => {}
    }
    reply.begin_multistatus();
    reply
        .element(&dav("response").with([href(&resource.path)]).with(propstats(&instructions, refusals)))
        .await
}

/// Sets a property that is stored elsewhere, and can therefore be changed only by a request of its own.
#[boxed]
async fn set_live(request: &Request, resource: &Resource, instruction: Instruction<'_>) -> Result<()> {
    let user = request.user.id;
    let mut targets = Vec::new();
    for target in instruction.property.children.iter().take(DAV_PROPERTIES + 1).collect::<Vec<_>>() {
        targets.push(match Path::parse(&target.text) {
            Some(path) => optional(find(request, &path).await)?.map(|found| found.kind),
            None => None,
        });
    }
    match (&resource.kind, instruction.property.name.parts()) {
        (Kind::Proxies(_, _, level), (DAV, "group-member-set")) if targets.len() <= DAV_PROPERTIES => {
            let grantee = |target: &Option<Kind>| match target {
                Some(Kind::Principal(entry)) => Ok(grantee_of(entry)),
                _ => Err(Refusal::new(StatusCode::CONFLICT, "a member is no principal")),
            };
            let grantees = targets
                .iter()
                .filter(|_| !instruction.is_removal)
                .map(grantee)
                .collect::<Result<Vec<_>>>()?;
            Ok(request.service().set_proxies(user, *level, &grantees).await?)
        }
        (Kind::Collection(inbox), (CALDAV, "schedule-default-calendar-URL"))
            if inbox.kind == CollectionKind::Inbox =>
        {
            match &targets[..] {
                [Some(Kind::Collection(calendar))]
                    if calendar.kind == CollectionKind::Calendar
                        && calendar.key.owner == inbox.key.owner
                        && calendar.components.contains(Components::EVENT)
                        && !instruction.is_removal =>
                {
                    let change = CollectionChange { makes_default: true, ..Default::default() };
                    Ok(request.service().change_collection(user, calendar.key, &change).await?)
                }
                _ => {
                    let condition = element(CALDAV, "valid-schedule-default-calendar-URL");
                    Err(Refusal::violates(
                        condition,
                        "the default must be one of the owner's calendars for events",
                    ))
                }
            }
        }
        _ => Err(protected()),
    }
}

/// Returns the refusal of a collection at a place that cannot have one.
pub(crate) fn wrong_location(namespace: &'static str) -> Refusal {
    let local = if namespace == CALDAV {
        "calendar-collection-location-ok"
    } else {
        "addressbook-collection-location-ok"
    };
    Refusal::violates(
        element(namespace, local),
        "calendars and address books exist only directly in their homes",
    )
}

/// Adds what an instruction says to a new collection.
fn describe(new: &mut NewCollection, instruction: Instruction<'_>) -> Result<()> {
    let given = instruction.property;
    match given.name.parts() {
        (DAV, "resourcetype") => {
            let (namespace, local) = if new.kind == CollectionKind::Calendar {
                (CALDAV, "calendar")
            } else {
                (CARDDAV, "addressbook")
            };
            given.child(namespace, local).map(|_| ()).ok_or_else(wrong_type)
        }
        (CALDAV, "supported-calendar-component-set") if new.kind == CollectionKind::Calendar => {
            let is_named = |name: &str| {
                given
                    .children
                    .iter()
                    .any(|comp| comp.attribute("name").is_some_and(|one| one.eq_ignore_ascii_case(name)))
            };
            let named = COMPONENTS.into_iter().filter(|(_, name)| is_named(name));
            new.components = named.fold(Components::NONE, |all, (kind, _)| all.union(kind));
            let unsupported = || {
                Refusal::violates(
                    element(CALDAV, "supported-calendar-component"),
                    "no component is supported",
                )
            };
            if new.components == Components::NONE { Err(unsupported()) } else { Ok(()) }
        }
        _ => {
            let (key, value) = instruction.change("")?;
            new.properties.extend(value.map(|value| (key, value)));
            Ok(())
        }
    }
}

fn wrong_type() -> Refusal {
    Refusal::violates(dav("valid-resourcetype"), "a home has only calendars, or only address books")
}

/// Answers MKCALENDAR, or else MKCOL.
#[boxed]
pub(crate) async fn create(
    request: &mut Request,
    parent: &Resource,
    is_calendar: bool,
    reply: &mut Reply,
) -> Result<()> {
    let expected = if is_calendar { element(CALDAV, "mkcalendar") } else { dav("mkcol") };
    let root = request.xml().await?.unwrap_or_else(|| expected.clone());
    if root.name != expected.name {
        return Err(Refusal::new(
            StatusCode::UNSUPPORTED_MEDIA_TYPE,
            "the body does not describe a collection",
        ));
    } else if optional(find(request, &request.path).await)?.is_some() {
        return Err(StorageError::Exists("the resource".into()).into());
    }
    let kind = kind_of(&parent.path);
    let holder = match &parent.kind {
        Kind::Home(holder, _) if !is_calendar || kind == CollectionKind::Calendar => holder,
        _ => return Err(wrong_location(if is_calendar { CALDAV } else { namespace_of(&parent.path) })),
    };
    let instructions = instructions(&root)?;
    if !is_calendar && !instructions.iter().any(|one| one.property.is(DAV, "resourcetype")) {
        return Err(wrong_type());
    }
    let name = Some(request.path.name().to_owned());
    let mut new = NewCollection { kind, name, components: Components::NONE, properties: Default::default() };
    let mut refusals: Refusals = instructions.iter().map(|one| describe(&mut new, *one).err()).collect();
    reply.set("cache-control", "no-cache");
    if refusals.iter().all(Option::is_none) {
        let Err(error) = request.service().create_collection(request.user.id, holder.id, new).await else {
            reply.status = StatusCode::CREATED;
            return Ok(());
        };
        // Too many collections are no fault of a property.
        refusals = if matches!(error, Error::InvalidProperty(_)) {
            blame(&instructions, error)?
        } else {
            return Err(error.into());
        };
    }
    let propstats = propstats(&instructions, refusals);
    if is_calendar {
        reply.begin_multistatus();
        return reply.element(&dav("response").with([href(&request.path)]).with(propstats)).await;
    }
    reply.begin(StatusCode::FORBIDDEN, &dav("mkcol-response"));
    for propstat in &propstats {
        reply.element(propstat).await?;
    }
    Ok(())
}
