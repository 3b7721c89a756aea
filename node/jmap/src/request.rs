//! What each method receives: the account, the ids of objects that the request has created, and its budget.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use serde::de::DeserializeOwned;
use serde_json::Value;
use sterna_gateway_smtp::Peer;
use sterna_storage_stores::directory::Account;
use sterna_storage_stores::mailstore::{MailStore, Quota};
use sterna_storage_types::{AccountId, Credential};

use super::blobs::BlobReader;
use super::context::JmapContext;
use super::emails::EmailFinder;
use super::error::{MethodError, MethodResult};
use super::folders::Folders;
use super::ids;
use super::request_budget::RequestBudget;

/// A request whose calls are being processed.
pub(super) struct Request<'c> {
    pub(super) context: &'c JmapContext,
    pub(super) account: Arc<Account>,
    /// The credential with which the client has logged in.
    pub(super) credential: Credential,
    pub(super) peer: &'c Peer,
    /// Ids of the created objects, by creation id (RFC 8620 §5.3).
    pub(super) created: HashMap<String, String>,
    pub(super) budget: RequestBudget,
    /// Octets that `Blob/get` and `Blob/upload` have read from stored files.
    pub(super) read_octets: AtomicU64,
}

impl<'c> Request<'c> {
    pub(super) fn id(&self) -> AccountId {
        self.account.id
    }

    pub(super) fn store(&self) -> &'c MailStore {
        &self.context.mail.store
    }

    pub(super) fn finder(&self) -> EmailFinder<'c> {
        EmailFinder::new(self.store(), self.id(), self.budget.clone())
    }

    pub(super) fn blobs(&self) -> BlobReader<'_> {
        BlobReader {
            context: &self.context.mail,
            account: self.id(),
            created: &self.created,
            budget: &self.budget,
        }
    }

    pub(super) async fn folders(&self) -> MethodResult<Folders> {
        self.budget.pause().await;
        Ok(Folders::read(self.store(), self.id()).await?)
    }

    /// Like [`ids::resolve`], for the objects that this request has created.
    pub(super) fn resolve<'i>(&'i self, id: &'i str) -> Option<&'i str> {
        ids::resolve(&self.created, id)
    }

    /// Returns the quotas of the account and its domain.
    pub(super) async fn quota(&self) -> MethodResult<Quota> {
        Ok(Quota::of(&self.context.mail.directory, &self.account).await?)
    }
}

/// Reads the arguments of a method. Unknown arguments are ignored.
pub(super) fn arguments<T: DeserializeOwned>(arguments: Value) -> MethodResult<T> {
    serde_json::from_value(arguments).map_err(|error| MethodError::invalid(error.to_string()))
}
