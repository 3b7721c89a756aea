//! Turns new steps of the trace and new entries of the audit log into events for webhooks. A webhook of a domain
//! gets what the API shows to an administrator of that domain, by the same functions.

use std::collections::hash_map::Entry;
use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use serde_json::json;
use sterna_gateway_delivery::trace::steps::SUBJECT;
use sterna_storage_auxiliary::trace::{FeedEntry, FeedStep, Step, TraceStore};
use sterna_storage_auxiliary::webhooks::{EventsOfEntry, NewEvent, Webhook};
use sterna_storage_directory::Directory;
use sterna_storage_kv::Database;
use sterna_storage_kv::shards::{Duty, FailureLog, Outcome, ShardSet, Shards, Work, Worker};
use sterna_storage_mail::mailstore::MailStore;
use sterna_storage_types::{DomainId, DomainName, Error, OperationId, Result, boxed};

use super::message::body;
use super::metrics::count_events;
use super::service::Webhooks;
use crate::log_views::scope::CallerScope;
use crate::log_views::trace_view::{self, FolderNames};
use crate::log_views::{audit_entry, trace_content, trace_scope};

/// Interval at which a node reads the feed, while any webhook exists.
const FEED_INTERVAL: Duration = Duration::from_secs(1);
/// Size of the events at which a transaction ends, in octets.
const EVENTS_BATCH_OCTETS: usize = 1 << 20;
/// A detail that is added to each step, so that the step can be recognized after it was restricted.
const POSITION: &str = "position in the entry";
/// The details whose addresses and domains can bring an entry into the scope of a domain.
const SCOPE_DETAILS: [&str; 6] = ["login", "recipient", "recipients", "account", "group", "object"];
/// The type of all events of the audit log.
const AUDIT_EVENT: &str = "audit.recorded";

/// Creates the events.
pub struct WebhookEvents {
    /// The webhooks.
    pub webhooks: Webhooks,
    /// The database of the trace and the audit log.
    pub database: Database,
    /// Says which domain an address belongs to.
    pub directory: Directory,
    /// Has the names of folders.
    pub mail: MailStore,
}

#[derive(Clone, Copy)]
enum Log {
    Trace,
    Audit,
}

/// An event, before it is copied for each webhook.
struct Event {
    step: [u8; 16],
    kind: String,
    body: String,
}

#[boxed]
impl Work for WebhookEvents {
    async fn round(&mut self, shards: &Shards) -> Result<Outcome> {
        let audit = Box::pin(self.read_feed(Log::Audit, shards.owned())).await;
        audit.and(Box::pin(self.read_feed(Log::Trace, shards.owned())).await)?;
        Ok(Outcome::CAUGHT_UP)
    }

    async fn woken(&mut self) {
        tokio::time::sleep(FEED_INTERVAL).await;
        let _ = self.webhooks.store.wait_for_any().await;
    }
}

impl WebhookEvents {
    /// Returns the worker that goes through the feed of this node's shards.
    pub fn worker(self) -> Worker {
        Worker::new("webhook_events", Duration::MAX, Box::new(self))
            .on_duty(Duty::Webhooks)
            .in_background()
            // Meaning: events are late, but not lost.
            // Remedy: see the lines on storage.
            .on_failure(FailureLog::WarnUnlessTemporary("cannot create events of webhooks, retrying"))
    }

    async fn read_feed(&self, log: Log, shards: ShardSet) -> Result<()> {
        let store = match log {
            Log::Trace => TraceStore::new(self.database.clone()),
            Log::Audit => TraceStore::audit(self.database.clone()),
        };
        let mut after = None;
        while !shards.is_empty() {
            let page = store.feed(shards, after).await?;
            let mut known = HashMap::new();
            let mut batch = Vec::new();
            let mut octets = 0;
            for entry in page.entries {
                let events = Box::pin(self.events_of(log, &entry, &mut known)).await?;
                octets += events.iter().map(|event| event.body.len()).sum::<usize>();
                batch.push(EventsOfEntry { entry, events });
                if octets >= store.batch_limit(EVENTS_BATCH_OCTETS) {
                    self.store(std::mem::take(&mut batch)).await?;
                    octets = 0;
                }
            }
            self.store(batch).await?;
            after = page.next;
            if after.is_none() {
                break;
            }
        }
        Ok(())
    }

    async fn store(&self, mut batch: Vec<EventsOfEntry>) -> Result<()> {
        let Some(last) = batch.len().checked_sub(1) else { return Ok(()) };
        let dropped = match self.webhooks.store.add_events(&batch).await {
            // Only the last entry can be that large. It must not stop the feed.
            Err(Error::TooLarge(_)) => {
                // Meaning: webhooks miss the events of the message `id`.
                // Remedy: run `sterna trace ID` to see its steps.
                tracing::warn!(id = %batch[last].entry.id, "too many events for webhooks, events dropped");
                let lost = std::mem::take(&mut batch[last].events).len() as u64;
                lost + self.webhooks.store.add_events(&batch).await?
            }
            dropped => dropped?,
        };
        count_events("dropped", dropped);
        self.webhooks.due.notify_one();
        Ok(())
    }

    /// Returns the events of an entry for all webhooks. `known` caches the webhooks by their domain.
    async fn events_of(
        &self,
        log: Log,
        entry: &FeedEntry,
        known: &mut HashMap<Option<DomainId>, Vec<Webhook>>,
    ) -> Result<Vec<NewEvent>> {
        let mut all = Vec::new();
        for domain in self.scopes_of(entry).await? {
            let webhooks = match known.entry(domain) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => new.insert(self.webhooks.store.of_domain(domain).await?),
            };
            if webhooks.is_empty() {
                continue;
            }
            let domains = BTreeSet::from_iter(domain);
            let scope = domain.map(|_| CallerScope::of_domains(&self.directory, &domains));
            let events = match log {
                Log::Trace => self.trace_events(entry, scope).await?,
                Log::Audit => audit_events(entry, scope).await?,
            };
            for Event { step, kind, body } in events {
                all.extend(webhooks.iter().filter(|webhook| webhook.wants(&kind)).map(|webhook| NewEvent {
                    webhook: webhook.id,
                    id: OperationId::derived(&[&step[..], &webhook.id.0[..]]).0,
                    body: body.clone(),
                }));
            }
        }
        Ok(all)
    }

    /// Returns `None` for the whole server, and the local domains that an entry names.
    async fn scopes_of(&self, entry: &FeedEntry) -> Result<BTreeSet<Option<DomainId>>> {
        let mut names = BTreeSet::new();
        for (name, value) in entry.steps.iter().flat_map(|fed| &fed.step.details) {
            if SCOPE_DETAILS.contains(&name.as_str()) {
                let domains = trace_scope::addresses(value).filter_map(|address| address.rsplit('@').next());
                names.extend(domains.filter_map(|domain| domain.parse::<DomainName>().ok()));
            }
        }
        let mut scopes = BTreeSet::from([None]);
        for name in names {
            scopes.insert(self.directory.domain(&name).await?.map(|domain| domain.id));
        }
        Ok(scopes)
    }

    /// Returns the steps that have become visible. A message may come into the scope of a domain only with a
    /// later step; its earlier steps are then new for that domain.
    async fn trace_events(&self, entry: &FeedEntry, scope: Option<CallerScope<'_>>) -> Result<Vec<Event>> {
        let mut steps: Vec<Step> =
            entry.steps.iter().enumerate().map(|(position, fed)| numbered(position, fed)).collect();
        let mut was_visible = true;
        if let Some(mut scope) = scope {
            let earlier = entry.steps.iter().filter(|fed| !fed.is_new).map(|fed| fed.step.clone()).collect();
            was_visible = trace_scope::visible(&mut scope, entry.id, earlier).await?.is_some();
            steps = trace_scope::visible(&mut scope, entry.id, steps).await?.unwrap_or_default();
        }
        let mut events = Vec::new();
        for mut view in
            trace_view::view(entry.id, steps, None, &mut FolderNames::new(&self.mail)).await?.steps
        {
            let position = view.details.remove(POSITION).and_then(|position| position.parse::<usize>().ok());
            let fed = position.and_then(|position| entry.steps.get(position));
            let Some(fed) = fed.filter(|fed| fed.is_new || !was_visible) else { continue };
            let kind = format!("trace.{}", view.step);
            let data = json!({ "id": entry.id.to_string(), "at": view.at, "step": view.step, "details": view.details });
            events.push(Event { step: fed.id, body: body(&kind, view.at, &data), kind });
        }
        Ok(events)
    }
}

/// Returns a step with its position, and without what only a role with `mail_access` may see.
fn numbered(position: usize, fed: &FeedStep) -> Step {
    let mut step = trace_content::without_content(&fed.step);
    step.details.retain(|(name, _)| name != SUBJECT);
    step.details.push((POSITION.into(), position.to_string()));
    step
}

async fn audit_events(entry: &FeedEntry, mut scope: Option<CallerScope<'_>>) -> Result<Vec<Event>> {
    let mut events = Vec::new();
    for fed in &entry.steps {
        let mut step = fed.step.clone();
        let is_visible = match &mut scope {
            Some(scope) => audit_entry::restrict(scope, &mut step).await?,
            None => true,
        };
        if is_visible && fed.is_new {
            let body = body(AUDIT_EVENT, fed.step.at, &audit_entry::view(entry.id, step, false));
            events.push(Event { step: fed.id, kind: AUDIT_EVENT.into(), body });
        }
    }
    Ok(events)
}
