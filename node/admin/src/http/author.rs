//! The author of a request, for handlers that write their own entries of the audit log.

use std::collections::BTreeMap;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use sterna_gateway_net::http_client::Client;
use sterna_node_operations::audit_log::{AUDIT_VALUES, RecordedChange, store};
use sterna_storage_directory::Alias;
use sterna_storage_types::Address;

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

    /// Records imported aliases with their targets. An entry has the aliases of one domain, because an administrator
    /// of any domain in an entry sees all its values.
    pub(super) async fn record_aliases(&self, state: &ApiState, action: &str, aliases: &[Alias]) {
        let Some(audit) = state.audit() else { return };
        let mut by_domain: BTreeMap<&str, Vec<&Alias>> = BTreeMap::new();
        for alias in aliases {
            by_domain.entry(alias.address.domain().as_str()).or_default().push(alias);
        }
        let mut writes = Vec::new();
        for of_domain in by_domain.into_values() {
            // An alias has up to two values.
            for part in of_domain.chunks(AUDIT_VALUES / 2) {
                let mut entry = RecordedChange {
                    action: action.to_owned(),
                    summary: "Imports aliases".to_owned(),
                    mail_access: true,
                    ..self.entry()
                };
                for Alias { address, targets, send_as } in part.iter().copied() {
                    entry.objects.push(address.to_string());
                    entry.values.insert(format!("targets of {address}"), new_list(targets));
                    if let Some(senders) = send_as.as_deref().filter(|senders| !senders.is_empty()) {
                        entry.values.insert(format!("send_as of {address}"), new_list(senders));
                    }
                }
                writes.push(store(audit, entry));
            }
        }
        futures::future::join_all(writes).await;
    }
}

/// Returns the old and the new value of a list that did not exist before.
fn new_list(addresses: &[Address]) -> (Option<String>, Option<String>) {
    let texts: Vec<String> = addresses.iter().map(ToString::to_string).collect();
    (None, Some(serde_json::Value::from(texts).to_string()))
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
