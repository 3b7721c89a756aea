//! Two colleagues that keep contacts and events, invite each other and book a room, by DAV on any node. A device of theirs
//! follows the sync tokens.

use anyhow::{Context, Result, ensure};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use rand::Rng;
use rand::rngs::StdRng;
use rand::seq::IteratorRandom;
use serde_json::json;

use super::agenda::{COLLEAGUES, Change, Collection, Item, ROOM, Sort};
use super::company::{CLIENT_TIMEOUT, Company};
use crate::clients::dav::{Resource, document, elements, resources};
use crate::clients::http;
use crate::installation::{Attempt, Node, PASSWORD};

/// So few that most syncs take several pages.
const PAGE_CHANGES: usize = 2;
const XML: &str = "Content-Type: application/xml\r\nDepth: 1\r\n";

/// A colleague at a node.
#[derive(Clone, Copy)]
struct Login<'a> {
    node: &'a Node,
    user: usize,
}

impl Company {
    /// Makes a request such as `DELETE /dav/…`. `fields` are header lines. Returns the status and the body.
    async fn dav(&self, login: Login<'_>, request: &str, fields: &str, body: &str) -> Result<(u16, String)> {
        let secret = BASE64_STANDARD.encode(format!("{}:{PASSWORD}", COLLEAGUES[login.user]));
        let fields = format!("Authorization: Basic {secret}\r\n{fields}");
        let exchange =
            async { http::send(&self.it.connect(login.node, 8425).await?, request, &fields, body).await };
        self.it.within(CLIENT_TIMEOUT, exchange).await
    }

    async fn multistatus(&self, login: Login<'_>, request: &str, body: &str) -> Result<String> {
        let (status, text) = self.dav(login, request, XML, body).await?;
        ensure!(status == 207, "{request}: {status} {text}");
        Ok(text)
    }

    /// Creates the room, in a healthy installation.
    pub(crate) async fn furnish(&self) -> Result<()> {
        let node = &self.it.nodes[0];
        self.it.call(node, "POST /accounts", json!({"address": ROOM, "shared": true})).await?;
        self.it.call(node, &format!("PATCH /accounts/{ROOM}"), json!({"room": true})).await.map(drop)
    }

    /// Finds each colleague's default calendar and first address book.
    pub(crate) async fn discover(&self) -> Result<()> {
        let node = &self.it.nodes[0];
        let body = document("d:propfind", "<d:prop><c:schedule-default-calendar-URL/></d:prop>");
        let mut collections = Vec::new();
        for (owner, address) in COLLEAGUES.iter().enumerate() {
            let inbox = self
                .multistatus(
                    Login { node, user: owner },
                    &format!("PROPFIND /dav/calendars/{address}/inbox/"),
                    &body,
                )
                .await?;
            let books = self
                .multistatus(
                    Login { node, user: owner },
                    &format!("PROPFIND /dav/contacts/{address}/"),
                    &body,
                )
                .await?;
            let default = elements(&inbox, "schedule-default-calendar-URL").concat();
            for (path, has_cards) in
                [(elements(&default, "href").first(), false), (elements(&books, "href").get(1), true)]
            {
                let path = (*path.context("no default collection")?).to_owned();
                collections.push(Collection { owner, has_cards, path, ..Collection::default() });
            }
        }
        self.ledger().agenda.collections = collections;
        Ok(())
    }

    pub(super) async fn use_calendars(&self, random: &mut StdRng) -> Result<()> {
        let [node, other] = [(); 2].map(|()| self.it.serving().choose(random).expect("a node"));
        let owner = random.random_range(0..COLLEAGUES.len());
        // The long ones need several values in FoundationDB.
        let octets = if random.random_ratio(1, 20) { 120_000 } else { 20 };
        match random.random_range(0..10) {
            0 => self.create(node, owner, Sort::Contact, octets).await,
            1 => self.create(node, owner, Sort::Event, octets).await,
            2..5 => self.create(node, owner, Sort::Meeting, octets).await,
            5 => {
                let booking = Sort::Booking { day: self.ledger().agenda.items.len() };
                let both =
                    futures::join!(self.create(node, 0, booking, 20), self.create(other, 1, booking, 20));
                both.0.and(both.1)
            }
            6 | 7 => self.accept(random, node).await,
            _ => self.change(random, node).await,
        }
    }

    /// Sends a write, and notes its outcome. Returns `None` if the server has refused it for good.
    async fn write(&self, login: Login<'_>, request: &str, condition: &str, text: &str) -> Option<Attempt> {
        let media_type = if text.starts_with("BEGIN:VCARD") { "vcard" } else { "calendar" };
        let fields = format!("Content-Type: text/{media_type}\r\n{condition}\r\n");
        let attempt = self.attempt();
        let result = self.dav(login, request, &fields, &text.replace('\n', "\r\n")).await;
        let is_refused = matches!(result, Ok((400..500, _)));
        let result = result.and_then(|(status, text)| {
            ensure!(status < 300, "{status} {text}");
            Ok(())
        });
        let acknowledged = self.outcome(login.node, request, &result);
        (!is_refused).then_some(Attempt { acknowledged, ..attempt })
    }

    /// Lets faults aim at a write, if it is that of a meeting.
    async fn expose(
        &self,
        node: &Node,
        sort: Sort,
        write: impl Future<Output = Option<Attempt>>,
    ) -> Option<Attempt> {
        let it = &self.it;
        let index = it.nodes.iter().position(|other| other.machine == node.machine);
        let Some(index) = index.filter(|_| sort == Sort::Meeting) else { return write.await };
        it.last_invitation.update(|(count, _)| (count + 1, index));
        let attempt = write.await?;
        if let Some(at) = attempt.acknowledged {
            it.invitation_time.set(at - attempt.began);
        }
        Some(attempt)
    }

    async fn create(&self, node: &Node, owner: usize, sort: Sort, octets: usize) -> Result<()> {
        let number = self.ledger().agenda.items.len();
        let item =
            Item { number, owner, sort, octets, created: self.attempt(), change: None, acceptance: None };
        self.ledger().agenda.items.push(item.clone());
        let request = format!("PUT {}", self.ledger().agenda.path(&item));
        let text = item.text(false);
        let created = self.write(Login { node, user: owner }, &request, "If-None-Match: *", &text);
        let created = self.expose(node, sort, created).await;
        self.ledger().agenda.items[number].created = created.context("refused")?;
        Ok(())
    }

    /// Updates or deletes an item. The deletion of a meeting cancels it.
    async fn change(&self, random: &mut StdRng, node: &Node) -> Result<()> {
        let is_open = |item: &&Item| {
            item.created.acknowledged.is_some()
                && item.change.is_none()
                && !matches!(item.sort, Sort::Booking { .. })
        };
        let item =
            self.ledger().agenda.items.iter().filter(is_open).choose(random).context("no item")?.clone();
        let (change, method, text) = match item.sort != Sort::Meeting && random.random_bool(0.5) {
            true => (Change::Update, "PUT", item.text(true)),
            false => (Change::Deletion, "DELETE", String::new()),
        };
        self.ledger().agenda.items[item.number].change = Some((change, self.attempt()));
        let request = format!("{method} {}", self.ledger().agenda.path(&item));
        let attempt = self.write(Login { node, user: item.owner }, &request, "If-Match: *", &text);
        let attempt = self.expose(node, item.sort, attempt).await;
        self.ledger().agenda.items[item.number].change = attempt.map(|attempt| (change, attempt));
        Ok(())
    }

    async fn accept(&self, random: &mut StdRng, node: &Node) -> Result<()> {
        let is_open =
            |item: &&Item| item.sort == Sort::Meeting && item.change.is_none() && item.acceptance.is_none();
        let item =
            self.ledger().agenda.items.iter().filter(is_open).choose(random).context("no meeting")?.clone();
        let calendar = self.ledger().agenda.collection(item.attendee(), false).clone();
        let uid =
            format!("<c:prop-filter name='UID'><c:text-match>{}</c:text-match></c:prop-filter>", item.name());
        let copy = self.query(node, &calendar, &uid).await?.pop().context("no invitation")?;
        ensure!(copy.text.contains("=NEEDS-ACTION"), "answered already");
        let condition = format!("If-Match: {}", copy.etag.context("no ETag")?);
        let text = copy.text.replace("=NEEDS-ACTION", "=ACCEPTED");
        let attempt = self
            .write(Login { node, user: item.attendee() }, &format!("PUT {}", copy.path), &condition, &text)
            .await;
        let acceptance = &mut self.ledger().agenda.items[item.number].acceptance;
        *acceptance = acceptance.or(attempt.filter(|attempt| attempt.acknowledged.is_some()));
        Ok(())
    }

    /// Returns the objects of a collection. `filter` narrows the events of a calendar.
    pub(crate) async fn query(
        &self,
        node: &Node,
        collection: &Collection,
        filter: &str,
    ) -> Result<Vec<Resource>> {
        let body = if collection.has_cards {
            let all = "<r:filter><r:prop-filter name='FN'/></r:filter>";
            document("r:addressbook-query", &format!("<d:prop><d:getetag/><r:address-data/></d:prop>{all}"))
        } else {
            let events = format!("<c:comp-filter name='VEVENT'>{filter}</c:comp-filter>");
            let filter =
                format!("<c:filter><c:comp-filter name='VCALENDAR'>{events}</c:comp-filter></c:filter>");
            document("c:calendar-query", &format!("<d:prop><d:getetag/><c:calendar-data/></d:prop>{filter}"))
        };
        Ok(resources(
            &self
                .multistatus(
                    Login { node, user: collection.owner },
                    &format!("REPORT {}", collection.path),
                    &body,
                )
                .await?,
        ))
    }

    /// Lets the device fetch one page of a collection's changes.
    pub(super) async fn follow_any(&self, random: &mut StdRng) -> Result<bool> {
        let index = random.random_range(0..self.ledger().agenda.collections.len());
        self.follow(self.it.serving().choose(random).expect("a node"), index).await
    }

    /// Applies one page of changes to the device's copy of a collection. Returns whether more follow.
    pub(crate) async fn follow(&self, node: &Node, index: usize) -> Result<bool> {
        let Collection { owner, path, token, .. } = self.ledger().agenda.collections[index].clone();
        let content = format!(
            "<d:sync-token>{token}</d:sync-token><d:sync-level>1</d:sync-level>\
             <d:limit><d:nresults>{PAGE_CHANGES}</d:nresults></d:limit><d:prop><d:getetag/></d:prop>"
        );
        let body = document("d:sync-collection", &content);
        let (status, text) =
            self.dav(Login { node, user: owner }, &format!("REPORT {path}"), XML, &body).await?;
        let collection = &mut self.ledger().agenda.collections[index];
        if text.contains("valid-sync-token") && !token.is_empty() {
            self.it.world.count("load: sync tokens refused");
            collection.token.clear();
            collection.etags.clear();
            return Ok(true);
        }
        ensure!(status == 207, "sync of {path}: {status} {text}");
        collection.token = elements(&text, "sync-token").concat();
        for Resource { path, etag, .. } in resources(&text) {
            match etag {
                Some(etag) => collection.etags.insert(path, etag),
                None => collection.etags.remove(&path),
            };
        }
        Ok(text.contains(" 507 "))
    }
}
