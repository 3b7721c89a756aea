//! The author of a request, for handlers that write their own entries of the audit log.

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use sterna_gateway_net::http_client::Client;
use sterna_node_operations::audit_log::{AUDIT_VALUES, RecordedChange, store};

use super::audit::client_name;
use super::caller::Caller;
use super::describe::UndescribedArgument;
use super::error::ApiError;
use super::state::ApiState;

/// A caller, and where its request came from.
#[derive(Clone)]
pub(super) struct Author {
    pub(super) caller: Caller,
    /// IP address and `User-Agent`.
    client: (String, String),
}

impl Author {
    /// Returns what the audit log calls the author.
    pub(super) fn name(&self) -> String {
        self.caller.name()
    }

    /// Returns an entry that has only its actor and client.
    pub(super) fn entry(&self) -> RecordedChange {
        RecordedChange { actor: self.name(), client: self.client.clone(), ..RecordedChange::default() }
    }

    /// Stores a change in the name of the author. Many objects take several entries.
    pub(super) async fn record(&self, state: &ApiState, change: RecordedChange) {
        let Some(audit) = state.audit() else { return };
        for objects in change.objects.chunks(AUDIT_VALUES) {
            let entry = RecordedChange {
                action: change.action.clone(),
                summary: change.summary.clone(),
                objects: objects.to_vec(),
                values: change.values.clone(),
                mail_access: change.mail_access,
                ..self.entry()
            };
            store(audit, entry).await;
        }
    }
}

impl<S: Send + Sync> FromRequestParts<S> for Author {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, ApiError> {
        let caller = Caller::from_request_parts(parts, state).await?;
        let source =
            parts.extensions.get::<Client>().map(|client| client.peer.ip().to_canonical().to_string());
        Ok(Self { caller, client: (source.unwrap_or_default(), client_name(&parts.headers)) })
    }
}

impl UndescribedArgument for Author {}
