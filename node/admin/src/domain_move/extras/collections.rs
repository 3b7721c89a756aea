//! Makes an account's calendars and address books follow those of a CalDAV and CardDAV server. A collection with an
//! unchanged tag costs no request, and neither does an object with an unchanged ETag.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use sterna_gateway_net::budget;
use sterna_node_api::CollectionKindView::{self, AddressBook, Calendar};
use sterna_node_groupware::{CollectionId, CollectionKey, Error, Imported};
use sterna_node_import::collections::objects::{self, SourceObject};
use sterna_node_import::collections::server::{self, Found, Members, ServerCollection};
use sterna_node_import::collections::{Body, DavServer, MULTIGET_OBJECTS, Part, Unread};
use sterna_node_import::copy::Follow;
use sterna_node_import::imap::{Guard, Held, LoginProof};
use sterna_node_import::source::Unreadable;
use sterna_node_import::tokens::{Service, Tokens};
use sterna_storage_groupware::{Collection, ETag};

use super::rows::{Row, Rows, digest};
use super::run::{DavPlace, DavUser, Run};
use crate::domain_move::failure::describe;
use crate::mail_imports::collections::{find_or_create_for, kind_view};

/// The objects of one request are stored and noted together, or as soon as they have this size.
const BATCH_OCTETS: usize = 1 << 20;
/// Memory for a row of a collection, with its place in the sets that compare it.
const KEPT_ROW_OCTETS: usize = 128;

/// The server with an account's calendars and contacts.
pub(super) struct DavSource {
    pub(super) place: Option<DavPlace>,
    pub(super) login: String,
    pub(super) proof: LoginProof,
    pub(super) tokens: Option<Arc<Tokens>>,
    pub(super) guard: Option<Arc<dyn Guard>>,
}

/// A collection that may have changed at the source.
struct Changed<'a> {
    source: &'a ServerCollection,
    key: CollectionKey,
    members: Members,
    /// Each row has the tag of an object's UID.
    objects: Rows,
    /// The place of the collection's row in the index.
    position: usize,
    /// Whether nothing of it has stayed behind.
    is_complete: bool,
}

/// An object that was fetched.
struct Fetched {
    row: Row,
    /// The place of the row that it replaces.
    position: Option<usize>,
    object: SourceObject,
    _held: Held,
}

pub(super) async fn bring(run: &mut Run<'_>, dav: &DavSource) -> anyhow::Result<()> {
    if let Some(guard) = &dav.guard {
        guard.end_steps();
    }
    let google = dav.tokens.as_ref().filter(|tokens| tokens.is_google());
    let user = &dav.login;
    let given = match &dav.place {
        Some(DavPlace::Principal(url, reader)) => {
            return follow_principal(run, dav, url.as_deref(), reader.as_ref()).await;
        }
        Some(DavPlace::Server(url)) => Some(url),
        None => None,
    };
    let Some(tokens) = google else {
        let Some(url) = given else { return Ok(()) };
        let found = discover(run, dav, url, dav.proof.clone(), None).await?;
        return follow(run, dav, url, found).await;
    };
    let calendars = format!("https://apidata.googleusercontent.com/caldav/v2/{user}/user");
    let contacts = format!("https://www.googleapis.com/carddav/v1/principals/{user}/lists/default/");
    let services = [(Service::Calendars, Calendar, calendars), (Service::Contacts, AddressBook, contacts)];
    for (service, kind, usual) in services {
        let url = given.unwrap_or(&usual);
        let proof = LoginProof::Tokens(tokens.clone().source(service));
        let followed = match discover(run, dav, url, proof, Some(kind)).await {
            Ok(found) => follow(run, dav, &format!("{service:?} {url}"), found).await,
            Err(error) => Err(error),
        };
        if let Err(error) = followed {
            run.fail_with(if kind == Calendar { "calendars" } else { "contacts" }, &error);
        }
    }
    Ok(())
}

async fn follow_principal(
    run: &mut Run<'_>,
    dav: &DavSource,
    url: Option<&str>,
    reader: Option<&DavUser>,
) -> anyhow::Result<()> {
    if let Some(url) = url {
        let mut server = dav_server(run, dav, url, dav.proof.clone());
        if let Some(reader) = reader {
            server.login.clone_from(&reader.login);
            server.proof = LoginProof::Password(reader.password.clone());
        }
        if let Some(found) = Box::pin(server::discover_principal(server, dav.guard.clone())).await? {
            return follow(run, dav, url, found).await;
        }
    }
    run.leave("calendars and contacts", "the server shows no user at the URL of this account");
    Ok(())
}

async fn discover(
    run: &Run<'_>,
    dav: &DavSource,
    url: &str,
    proof: LoginProof,
    only: Option<CollectionKindView>,
) -> anyhow::Result<Found> {
    Box::pin(server::discover(dav_server(run, dav, url, proof), dav.guard.clone(), only)).await
}

fn dav_server(run: &Run<'_>, dav: &DavSource, url: &str, proof: LoginProof) -> DavServer {
    let authority = run.state.imports.authority.clone();
    DavServer { url: url.to_owned(), login: dav.login.clone(), proof, authority, any_certificate: false }
}

/// Follows the collections of a server. `origin` names it, so that a move from another deletes nothing of this one.
async fn follow(run: &mut Run<'_>, dav: &DavSource, origin: &str, found: Found) -> anyhow::Result<()> {
    let state = run.state;
    let owner = run.account.id;
    for Unreadable { name, reason } in &found.failures {
        run.fail(name, reason);
    }
    for url in &found.foreign {
        run.leave(url, "it is not the user's own: share it again here");
    }
    let scope = format!("dav {:x}", digest(&format!("{} {origin}", dav.login)));
    // Each row has the id of a collection here, and the number of its objects.
    let mut index = Rows::load(&state.groupware, owner, scope.clone()).await?;
    let here = state.groupware.stored_collections(owner).await?;
    // All deletions come first. A meeting that has moved to another calendar can be in only one.
    if run.follow == Follow::ChangesAndDeletions && found.failures.is_empty() {
        empty_vanished(run, &scope, &mut index, &found, &here).await?;
    }
    let mut changed = Vec::new();
    for source in &found.collections {
        let known = index.rows.iter().position(|row| row.key == digest(&source.path));
        let position = match known {
            Some(position) if here.iter().any(|one| one.id == id_of(&index.rows[position])) => position,
            Some(_) => {
                run.leave(&source.path, "it was deleted here");
                continue;
            }
            None if add(run, &mut index, source, &found).await? => index.rows.len() - 1,
            None => continue,
        };
        let row = index.rows[position];
        if row.version != 0 && row.version == version_of(source, run.follow) {
            run.brought.objects += row.value as u64;
            continue;
        }
        // The source may return to the old tag while the objects here are half changed.
        index.rows[position].version = 0;
        index.save(&state.groupware).await?;
        let key = CollectionKey { owner, id: id_of(&row) };
        let objects = Rows::load(&state.groupware, owner, subject_of(&scope, &row)).await?;
        let mut members = source.members().await?;
        members.held.add(objects.rows.len() * KEPT_ROW_OCTETS).await?;
        let mut collection = Changed { source, key, members, objects, position, is_complete: true };
        collection.follow_deletions(run).await?;
        changed.push(collection);
    }
    for mut collection in changed {
        let copied = Box::pin(collection.copy(run, dav.guard.as_ref())).await;
        match copied {
            // A full collection must not stop the others.
            Err(error) if error.is::<Error>() => {
                collection.is_complete = false;
                run.fail(&collection.source.path, describe(&error));
            }
            copied => copied?,
        }
        let count = collection.objects.rows.len() as u64;
        run.brought.objects += count;
        let row = &mut index.rows[collection.position];
        row.version = if collection.is_complete { version_of(collection.source, run.follow) } else { 0 };
        row.value = value_of(collection.key.id, count);
        index.save(&state.groupware).await?;
    }
    Ok(())
}

fn value_of(id: CollectionId, objects: u64) -> u128 {
    (u128::from(id.get()) << 64) | u128::from(objects)
}

fn id_of(row: &Row) -> CollectionId {
    CollectionId::new((row.value >> 64) as u64)
}

fn subject_of(scope: &str, row: &Row) -> String {
    format!("{scope} {:x} {:x}", row.key, id_of(row).get())
}

/// A later pass that follows more must still find the changes and deletions that this one skips.
fn version_of(source: &ServerCollection, follow: Follow) -> u64 {
    source.tag.as_ref().map_or(0, |tag| digest(&format!("{follow:?} {tag}")))
}

fn uid_of(row: &Row) -> ETag {
    ETag(row.value.to_be_bytes())
}

/// Finds or creates the collection for one of the source, and adds it to the index. Returns `false` if that fails.
async fn add(
    run: &mut Run<'_>,
    index: &mut Rows,
    source: &ServerCollection,
    found: &Found,
) -> anyhow::Result<bool> {
    let key = digest(&source.path);
    let mut settings = source.settings.clone();
    let is_namesake = |other: &&ServerCollection| {
        other.settings.kind == settings.kind && other.settings.name == settings.name
    };
    // At Google the path of each calendar ends in `events`.
    if found.collections.iter().filter(is_namesake).count() > 1 || settings.name.as_deref() == Some("events")
    {
        settings.name = Some(format!("{key:x}"));
    }
    match find_or_create_for(run.state, run.account.id, settings).await {
        Ok(collection) => {
            index.rows.push(Row { key, version: 0, value: value_of(collection.id, 0) });
            index.save(&run.state.groupware).await?;
            return Ok(true);
        }
        Err(error) if error.is_refusal() => run.leave(&source.path, error),
        Err(error) => run.fail(&source.path, error),
    }
    Ok(false)
}

/// Deletes the unchanged objects of the collections that the source no longer has, if it lists others of their kind.
async fn empty_vanished(
    run: &Run<'_>,
    scope: &str,
    index: &mut Rows,
    found: &Found,
    here: &[Collection],
) -> anyhow::Result<()> {
    let groupware = &run.state.groupware;
    let owner = run.account.id;
    let mut vanished = Vec::new();
    for row in &mut index.rows {
        let Some(stored) = here.iter().find(|one| one.id == id_of(row)) else { continue };
        let is_listed = found.collections.iter().any(|one| digest(&one.path) == row.key);
        let has_kind = found.collections.iter().any(|one| one.settings.kind == kind_view(stored.kind));
        if !is_listed && has_kind {
            row.version = 0;
            vanished.push(*row);
        }
    }
    // A collection that returns must be read again, also after a crash during the deletions.
    index.save(groupware).await?;
    for row in vanished {
        let mut objects = Rows::load(groupware, owner, subject_of(scope, &row)).await?;
        let uids: HashSet<ETag> = objects.rows.iter().map(uid_of).collect();
        if !uids.is_empty() {
            objects.rows.iter_mut().for_each(|row| row.version = 0);
            objects.save(groupware).await?;
            groupware.remove_imported(CollectionKey { owner, id: id_of(&row) }, &uids).await?;
            objects.rows.clear();
            objects.save(groupware).await?;
        }
    }
    Ok(())
}

impl Changed<'_> {
    async fn follow_deletions(&mut self, run: &mut Run<'_>) -> anyhow::Result<()> {
        if let Some(problem) = &self.members.problem {
            self.is_complete = false;
            run.fail(&self.source.path, problem);
        } else if run.follow != Follow::ChangesAndDeletions {
            // The source may have been cleared on purpose.
        } else if self.members.parts.is_empty() && !self.objects.rows.is_empty() {
            self.is_complete = false;
            run.leave(&self.source.path, "the source lists nothing in it, so nothing was deleted here");
        } else {
            let listed: HashSet<u64> =
                self.members.parts.iter().map(|(part, _)| digest(&part.name)).collect();
            // After a crash during the deletions, an object that returns must be fetched again.
            self.objects
                .rows
                .iter_mut()
                .filter(|row| !listed.contains(&row.key))
                .for_each(|row| row.version = 0);
            self.objects.save(&run.state.groupware).await?;
            let (kept, gone): (Vec<Row>, Vec<Row>) =
                self.objects.rows.iter().copied().partition(|row| listed.contains(&row.key));
            self.objects.rows = kept;
            self.remove(run, &gone).await?;
        }
        Ok(())
    }

    /// Deletes the objects of rows that have left the list, unless another row has their UID. Then saves the list.
    async fn remove(&mut self, run: &Run<'_>, gone: &[Row]) -> anyhow::Result<()> {
        let groupware = &run.state.groupware;
        let mut uids: HashSet<ETag> = gone.iter().map(uid_of).collect();
        if !uids.is_empty() {
            for row in &self.objects.rows {
                uids.remove(&uid_of(row));
            }
            groupware.remove_imported(self.key, &uids).await?;
        }
        Ok(self.objects.save(groupware).await?)
    }

    /// Copies the new and the changed objects.
    async fn copy(&mut self, run: &mut Run<'_>, guard: Option<&Arc<dyn Guard>>) -> anyhow::Result<()> {
        let positions: HashMap<u64, usize> = self.objects.rows.iter().map(|row| row.key).zip(0..).collect();
        let mut parts = Vec::new();
        let mut versions = Vec::new();
        for (part, etag) in std::mem::take(&mut self.members.parts) {
            let version = etag.as_deref().map_or(0, digest);
            let known =
                positions.get(&digest(&part.name)).map(|position| self.objects.rows[*position].version);
            if known.is_none_or(|known| run.follow != Follow::AddOnly && (version == 0 || known != version)) {
                parts.push(part);
                versions.push(version);
            }
        }
        for (parts, versions) in parts.chunks(MULTIGET_OBJECTS).zip(versions.chunks(MULTIGET_OBJECTS)) {
            let mut batch = Vec::new();
            let mut octets = 0;
            let bodies = Part::read_together(self.source.settings.kind, parts).await?;
            for ((part, &version), body) in parts.iter().zip(versions).zip(bodies) {
                let Some(object) = self.fetch(run, part, body).await? else { continue };
                let key = digest(&part.name);
                let value = u128::from_be_bytes(ETag::of(object.uid.as_bytes()).0);
                octets += object.text.len();
                // Its UID and the names of its time zones are copies of parts of the text.
                let mut held = Held::new(guard);
                held.add(2 * object.text.len()).await?;
                let position = positions.get(&key).copied();
                batch.push(Fetched { row: Row { key, version, value }, position, object, _held: held });
                if octets >= BATCH_OCTETS {
                    self.store(run, &std::mem::take(&mut batch)).await?;
                    octets = 0;
                }
            }
            if !batch.is_empty() {
                self.store(run, &batch).await?;
            }
        }
        Ok(())
    }

    /// Returns the object of a resource, or reports why it has none.
    async fn fetch(
        &mut self,
        run: &mut Run<'_>,
        part: &Part,
        body: Option<Body>,
    ) -> anyhow::Result<Option<SourceObject>> {
        let kind = self.source.settings.kind;
        let Body { octets: file, mut held } = match part.read(body).await? {
            Ok(body) => body,
            Err(Unread { reason, is_refused }) => {
                self.is_complete = false;
                if is_refused {
                    run.fail(&part.name, reason)
                } else {
                    run.leave(&part.name, reason)
                }
                return Ok(None);
            }
        };
        held.add(3 * file.len() + objects::memory_octets(kind, &file)).await?;
        // A resource has one object (RFC 4791 §4.1, RFC 6352 §5.1).
        let split: Vec<Result<SourceObject, Unreadable>> =
            budget::compute(|| objects::split(kind, &file).take(2).collect()).await;
        match <[_; 1]>::try_from(split) {
            Ok([Ok(object)]) => return Ok(Some(object)),
            Ok([Err(unreadable)]) => self.leave(run, &part.name, &unreadable.reason),
            Err(_) => self.leave(run, &part.name, "it does not have exactly one object: import it as a file"),
        }
        Ok(None)
    }

    async fn store(&mut self, run: &mut Run<'_>, batch: &[Fetched]) -> anyhow::Result<()> {
        let state = run.state;
        let groupware = &state.groupware;
        let texts: Vec<&str> = batch.iter().map(|fetched| fetched.object.text.as_str()).collect();
        let outcomes = match run.follow == Follow::AddOnly {
            true => groupware.import_new(self.key, &texts).await?,
            false => groupware.import(self.key, &texts, false).await?,
        };
        let mut replaced = Vec::new();
        for (Fetched { row, position, object, .. }, outcome) in batch.iter().zip(outcomes) {
            match outcome {
                Ok(Imported::Created | Imported::Updated | Imported::Known) => match *position {
                    Some(position) => {
                        let old = std::mem::replace(&mut self.objects.rows[position], *row);
                        replaced.extend((old.value != row.value).then_some(old));
                    }
                    None => self.objects.rows.push(*row),
                },
                Ok(Imported::Elsewhere) => {
                    self.leave(run, &object.title, "another calendar here has this meeting")
                }
                Ok(Imported::Conflict) => {
                    let reason = "it was changed both at the source and here: the version here stays";
                    self.leave(run, &object.title, reason);
                }
                Err(error) => self.leave(run, &object.title, &describe(&error.into())),
            }
        }
        self.remove(run, &replaced).await
    }

    /// Reports an object. The next pass tries it again.
    fn leave(&mut self, run: &mut Run<'_>, name: &str, reason: &str) {
        self.is_complete = false;
        run.leave(name, reason);
    }
}
