//! What the routes share, and the session of a request.

use std::sync::Arc;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use sterna_gateway_net::budget::Budget;
use sterna_gateway_net::guarded_http::GuardedClient;
use sterna_gateway_net::http_client::Client;
use sterna_node_driver::Permits;
use sterna_node_driver::browser::{BrowserSessions, MailLogin, MailRefusal};
use sterna_storage_directory::Directory;
use sterna_storage_mail::mailstore::MailStore;
use sterna_storage_types::{AccountId, Live};

use crate::rate_limit::RateLimit;

/// Maximum concurrent requests to other sites for one account on one node.
///
/// Past the limit: further images of the account wait on this node for ten seconds, then get `429`.
const WEBMAIL_REMOTE_REQUESTS: usize = 6;
/// Maximum images that one account loads through one node in a minute. A newsletter has up to a hundred.
///
/// Past the limit: further images of the account on this node get `429`.
const WEBMAIL_IMAGES_PER_MINUTE: u32 = 600;
/// Maximum requests to unsubscribe that one account sends through one node in a minute.
///
/// Past the limit: further ones get `429`.
const WEBMAIL_UNSUBSCRIPTIONS_PER_MINUTE: u32 = 30;

/// The parts of a node that the webmail uses.
pub struct WebmailServices {
    /// Roles and logos.
    pub directory: Directory,
    /// Stores the preferences.
    pub mail: MailStore,
    /// Verifies the cookie.
    pub sessions: BrowserSessions,
    /// Memory budget of all sessions of the node.
    pub budget: Budget,
    /// Loads images and unsubscribes; `None` in a trial copy, which must not reach other sites.
    pub client: Option<Live<GuardedClient>>,
    /// Whether administrators can log in on the public port.
    pub has_public_console: bool,
}

/// State shared by all requests.
pub struct Webmail {
    pub(crate) services: WebmailServices,
    pub(crate) remote_requests: Permits<AccountId>,
    pub(crate) images: RateLimit,
    pub(crate) unsubscriptions: RateLimit,
}

impl Webmail {
    /// Creates the state.
    pub fn new(services: WebmailServices) -> Self {
        Self {
            services,
            remote_requests: Permits::new(WEBMAIL_REMOTE_REQUESTS),
            images: RateLimit::new(WEBMAIL_IMAGES_PER_MINUTE),
            unsubscriptions: RateLimit::new(WEBMAIL_UNSUBSCRIPTIONS_PER_MINUTE),
        }
    }
}

/// The webmail on one port.
#[derive(Clone)]
pub(crate) struct Port {
    pub(crate) webmail: Arc<Webmail>,
    /// Whether it is the public HTTPS port.
    pub(crate) is_public: bool,
}

/// The argument of a handler that needs a session. Its work is charged to the account.
pub(crate) struct User(pub(crate) MailLogin);

impl FromRequestParts<Port> for User {
    type Rejection = MailRefusal;

    async fn from_request_parts(parts: &mut Parts, port: &Port) -> Result<Self, MailRefusal> {
        let client = parts.extensions.get::<Client>().ok_or(MailRefusal::Unavailable)?;
        let sessions = &port.webmail.services.sessions;
        sessions.check_mail(client, port.is_public, &parts.method, &parts.headers).await.map(Self)
    }
}
