//! The store of webhooks together with the clients that reach their receivers.

use std::collections::HashSet;
use std::sync::Arc;

use anyhow::Context as _;
use parking_lot::Mutex;
use reqwest::header::{CONTENT_TYPE, USER_AGENT};
use serde_json::json;
use sterna_gateway_net::client_tls;
use sterna_gateway_net::guarded_http::{GuardedClient, PostError};
use sterna_node_config::LiveConfig;
use sterna_storage_auxiliary::webhooks::{Webhook, WebhookStore};
use sterna_storage_types::{DomainId, Error, Live, Timestamp};
use tokio::sync::Notify;

use super::message;
use crate::guarded_client::guarded_client;

/// Sends events to webhooks. Cheap to clone.
#[derive(Clone)]
pub struct Webhooks {
    /// The webhooks and their events.
    pub store: WebhookStore,
    /// Notified when this node has made events due.
    pub due: Arc<Notify>,
    /// The clients are separate, so that a domain's webhook cannot reuse a connection into a private network.
    of_server: Live<GuardedClient>,
    of_domains: Live<GuardedClient>,
    is_trial: bool,
    /// The domains for which this node is sending a test event.
    testing: Arc<Mutex<HashSet<Option<DomainId>>>>,
}

/// Marks a test as running until it is dropped.
struct RunningTest<'w>(&'w Webhooks, Option<DomainId>);

impl Drop for RunningTest<'_> {
    fn drop(&mut self) {
        self.0.testing.lock().remove(&self.1);
    }
}

impl Webhooks {
    /// Creates the service. Fails if the resolver or TLS cannot be set up.
    pub fn new(config: &LiveConfig, store: WebhookStore) -> anyhow::Result<Self> {
        let started = config.current();
        let authority = started.webhooks.authority.as_deref();
        let tls = client_tls::verified(authority).context("reading webhooks.authority")?;
        let client = |setting, networks| guarded_client(config, tls.clone(), setting, networks);
        Ok(Self {
            store,
            due: Arc::default(),
            of_server: client("webhooks.private_networks", |config| &config.webhooks.private_networks)?,
            of_domains: client("webhooks.domain_private_networks", |config| {
                &config.webhooks.domain_private_networks
            })?,
            is_trial: started.is_trial,
            testing: Arc::default(),
        })
    }

    /// Returns the client for the webhooks of a domain, or of the whole server.
    pub fn client(&self, domain: Option<DomainId>) -> Arc<GuardedClient> {
        if domain.is_some() { &self.of_domains } else { &self.of_server }.load()
    }

    /// Signs and posts one event.
    pub(super) async fn send(&self, webhook: &Webhook, event: [u8; 16], body: &str) -> Result<(), PostError> {
        if self.is_trial {
            return Err(PostError::new("a trial copy contacts no other server"));
        }
        let secret = self.store.secret(webhook).map_err(PostError::new)?;
        let client = self.client(webhook.id.domain());
        let post = client.post(&webhook.url, |_, request| {
            let request = request.header(CONTENT_TYPE, "application/json").header(USER_AGENT, "Sterna");
            let headers = message::headers(&secret, event, body).into_iter();
            Ok(headers
                .fold(request, |request, (name, value)| request.header(name, value))
                .body(body.to_owned()))
        });
        Box::pin(post).await
    }

    /// Sends an event of the type `test` at once. Returns why the receiver has not accepted it, if so. Fails
    /// with `Overloaded` during another test for the same domain.
    pub async fn test(&self, webhook: &Webhook) -> Result<Option<String>, Error> {
        let domain = webhook.id.domain();
        if !self.testing.lock().insert(domain) {
            return Err(Error::Overloaded("another test event is being sent".into()));
        }
        let _running = RunningTest(self, domain);
        let body = message::body("test", Timestamp::now(), &json!({}));
        Ok(self.send(webhook, rand::random(), &body).await.err().map(|error| error.reason))
    }
}
