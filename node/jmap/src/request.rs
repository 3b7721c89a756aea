//! What each method receives: the account, the ids of objects that the request has created, and its budget.
//! Also what it returns.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use serde::de::DeserializeOwned;
use serde_json::Value;
use sterna_gateway_login::Protocol;
use sterna_gateway_smtp::Peer;
use sterna_node_driver::browser::SessionId;
use sterna_node_groupware::Groupware;
use sterna_storage_directory::Account;
use sterna_storage_mail::mailstore::{MailStore, Quota};
use sterna_storage_types::{AccountId, Credential};

use crate::context::JmapContext;
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids;
use crate::protocol::request_budget::RequestBudget;
use crate::store::blobs::BlobReader;
use crate::store::emails::{EmailFinder, Mail};
use crate::store::folders::{Folders, Viewer};
use crate::store::passed_mail::PassedMail;
use crate::store::state_seal::{StateSeal, StateSeals};

/// The capability of RFC 8621, to which the types Email, Mailbox and Thread belong.
pub(crate) const MAIL: &str = "urn:ietf:params:jmap:mail";

/// A request whose calls are being processed.
pub(crate) struct Request<'c> {
    pub(crate) context: &'c JmapContext,
    /// The account that has logged in.
    pub(crate) user: Arc<Account>,
    /// The account that the running call names: the user's own, or one that shares something with the user.
    pub(crate) account: Arc<Account>,
    /// The credential with which the client has logged in.
    pub(crate) credential: Credential,
    /// The session of the webmail, if the request has its cookie.
    pub(crate) mail_session: Option<SessionId>,
    pub(crate) peer: &'c Peer,
    /// Ids of the created objects, by creation id (RFC 8620 §5.3).
    pub(crate) created: HashMap<String, String>,
    /// The capabilities that the client has opted into.
    pub(crate) using: Vec<String>,
    pub(crate) budget: RequestBudget,
    /// Octets that `Blob/get` and `Blob/upload` have read from stored files.
    pub(crate) read_octets: AtomicU64,
    /// A call that only reads leaves the result of [`Self::mail`] here for the next one.
    pub(crate) passed: PassedMail,
    pub(crate) seals: StateSeals,
}

impl<'c> Request<'c> {
    pub(crate) fn id(&self) -> AccountId {
        self.account.id
    }

    pub(crate) fn viewer(&self) -> Viewer {
        Viewer::new(self.user.id, &self.account)
    }

    /// Returns whether the client has opted into a capability (RFC 8620 §1.8).
    pub(crate) fn uses(&self, capability: &str) -> bool {
        self.using.iter().any(|name| name == capability)
    }

    pub(crate) fn store(&self) -> &'c MailStore {
        &self.context.services.store
    }

    pub(crate) fn groupware(&self) -> &'c Groupware {
        &self.context.services.groupware
    }

    /// Fails if the caller has logged in with an app password that does not also work in `protocol`.
    pub(crate) async fn check_app_password(
        &self,
        protocol: Protocol,
        refusal: &'static str,
    ) -> MethodResult<()> {
        let Credential::AppPassword(id) = self.credential else { return Ok(()) };
        let password = self.context.services.directory.app_password(self.user.id, id).await?;
        match password.is_some_and(|password| password.restrictions.allows(protocol.name())) {
            true => Ok(()),
            false => Err(MethodError::described(ErrorType::Forbidden, refusal)),
        }
    }

    pub(crate) fn finder(&self) -> EmailFinder<'c> {
        EmailFinder::new(self.store(), self.viewer(), self.budget.clone())
    }

    pub(crate) fn blobs(&self) -> BlobReader<'_> {
        BlobReader {
            context: self.context.mailboxes(),
            directory: &self.context.services.directory,
            viewer: self.viewer(),
            created: &self.created,
            budget: &self.budget,
        }
    }

    /// Returns the mailboxes of the account that the user may see.
    pub(crate) async fn folders(&self) -> MethodResult<Folders> {
        self.budget.pause().await;
        Ok(Folders::read_for(self.store(), self.viewer()).await?)
    }

    /// Opens the mailboxes and Emails of the account that the user may see.
    pub(crate) async fn mail(&self) -> MethodResult<Mail> {
        self.budget.pause().await;
        Ok(self.passed.open(self.store(), &self.context.folders, self.viewer()).await?)
    }

    /// Like [`Self::mail`], for the states after a change. Does not fail if the change was too large to be
    /// indexed at once.
    pub(crate) async fn recent_mail(&self) -> MethodResult<Mail> {
        let folders = self.context.folders.read_for(self.store(), self.viewer()).await?;
        Ok(Mail::recent(self.store(), self.viewer(), folders).await?)
    }

    /// Returns the seal for the account's states. A call takes it before it opens the mail or changes anything.
    pub(crate) async fn seal(&self) -> MethodResult<StateSeal> {
        Ok(self.seals.of(&self.context.services.directory, self.viewer()).await?)
    }

    /// Like [`ids::resolve`], for the objects that this request has created.
    pub(crate) fn resolve<'i>(&'i self, id: &'i str) -> Option<&'i str> {
        ids::resolve(&self.created, id)
    }

    /// Returns the quotas of the account and its domain.
    pub(crate) async fn quota(&self) -> MethodResult<Quota> {
        Ok(Quota::of(&self.context.services.directory, &self.account).await?)
    }
}

/// What a method returns.
pub(crate) struct Responses {
    pub(crate) own: Value,
    /// The response of a `/set` that the method has called implicitly, or its error.
    pub(crate) implicit_set: Option<Value>,
}

impl From<Value> for Responses {
    fn from(own: Value) -> Self {
        Self { own, implicit_set: None }
    }
}

/// Reads the arguments of a method. Unknown arguments are ignored.
pub(crate) fn arguments<T: DeserializeOwned>(arguments: Value) -> MethodResult<T> {
    serde_json::from_value(arguments).map_err(|error| MethodError::invalid(error.to_string()))
}
