//! State that all JMAP requests of a node share.

use std::sync::Arc;

use sterna_gateway_delivery::inbound::submission::Submission;
use sterna_node_imap::ImapContext;
use sterna_storage_types::AccountId;
use tokio::sync::OwnedSemaphorePermit;

use super::error::{MethodError, MethodResult};
use super::message_list::MessageLists;
use super::permits::Permits;
use crate::request_budget::JMAP_WAIT;
use crate::web_push::PushClient;

/// Maximum concurrent requests of one account on one node. Further requests wait.
pub(super) const JMAP_CONCURRENT_REQUESTS: usize = 8;
/// Maximum concurrent uploads of one account on one node.
pub(super) const JMAP_CONCURRENT_UPLOADS: usize = 4;
/// Maximum number of WebSockets of one account on one node.
const JMAP_SOCKETS: usize = 32;

/// State shared by all requests.
pub struct JmapContext {
    /// The shared state of the IMAP service, which gives access to mailboxes and messages.
    pub(super) mail: Arc<ImapContext>,
    /// Sends messages.
    pub(super) submission: Arc<Submission>,
    /// Host name for Received fields.
    pub(super) host_name: String,
    /// Maximum recipients of a message.
    pub(super) recipients: usize,
    /// Cache of the message list of each mailbox.
    pub(super) lists: MessageLists,
    /// Verifies push subscriptions; `None` if push is turned off.
    pub(super) push: Option<PushClient>,
    /// Origins of web pages that count as this site when they upload a file.
    pub(super) upload_origins: Vec<String>,
    requests: Permits<AccountId>,
    uploads: Permits<AccountId>,
    sockets: Permits<AccountId>,
}

impl JmapContext {
    /// Creates the JMAP state from the IMAP state and the submission service.
    pub fn new(
        mail: Arc<ImapContext>,
        submission: Arc<Submission>,
        (host_name, recipients): (String, usize),
        push: Option<PushClient>,
        upload_origins: Vec<String>,
    ) -> Self {
        Self {
            mail,
            submission,
            host_name,
            recipients,
            lists: MessageLists::default(),
            push,
            upload_origins,
            requests: Permits::new(JMAP_CONCURRENT_REQUESTS),
            uploads: Permits::new(JMAP_CONCURRENT_UPLOADS),
            sockets: Permits::new(JMAP_SOCKETS),
        }
    }

    /// Waits until the account may run another request.
    pub(super) async fn request_permit(&self, account: AccountId) -> MethodResult<OwnedSemaphorePermit> {
        acquire(&self.requests, account).await
    }

    /// Waits until the account may upload another file.
    pub(super) async fn upload_permit(&self, account: AccountId) -> MethodResult<OwnedSemaphorePermit> {
        acquire(&self.uploads, account).await
    }

    /// Returns the permit for another WebSocket of the account, or `None` if the account already has the
    /// maximum number.
    pub(super) fn socket_permit(&self, account: AccountId) -> Option<OwnedSemaphorePermit> {
        self.sockets.of(account).try_acquire_owned().ok()
    }

    /// Maximum size of a message, and of an upload, in octets.
    pub(super) fn message_octets(&self) -> u64 {
        self.mail.config.append_limit_octets
    }
}

async fn acquire(permits: &Permits<AccountId>, account: AccountId) -> MethodResult<OwnedSemaphorePermit> {
    match tokio::time::timeout(JMAP_WAIT, permits.of(account).acquire_owned()).await {
        Ok(Ok(permit)) => Ok(permit),
        _ => Err(MethodError::described("serverUnavailable", "too many requests at the same time")),
    }
}
