//! Hides the parts of a message's trace that the caller may not see. Administrators of domains see the parts
//! that concern their domains. Any other account sees only the parts that concern that account.

use std::collections::HashMap;

use sterna_storage::Result;
use sterna_storage::types::Address;

use crate::http::caller::Caller;
use crate::http::state::ApiState;
use crate::http::types::{TraceStepView, TraceView};

/// What a caller may see.
pub(super) struct TraceScope<'a> {
    admin: &'a ApiState,
    caller: &'a Caller,
    /// Cached results of `includes`, by address.
    known: HashMap<String, bool>,
}

impl<'a> TraceScope<'a> {
    pub(super) fn new(admin: &'a ApiState, caller: &'a Caller) -> Self {
        Self { admin, caller, known: HashMap::new() }
    }

    /// Returns the parts of the trace that the caller may see, or `None` if the message does not concern the
    /// caller.
    pub(super) async fn visible(&mut self, message: TraceView) -> Result<Option<TraceView>> {
        if self.caller.is_server_admin() {
            return Ok(Some(message));
        }
        for step in &message.steps {
            // A sender sees the whole trace of its own mail. The sender is identified by the login, because
            // the sender address may be forged.
            if let Some(login) = step.details.get("login")
                && self.includes(login).await?
            {
                return Ok(Some(message));
            }
        }
        let TraceView { id, created, steps } = message;
        let (mut shown, mut concerns) = (Vec::new(), false);
        for mut step in steps {
            if let Some(recipient) = step.details.get("recipient").or_else(|| step.details.get("account")) {
                if self.includes(recipient).await? {
                    concerns = true;
                    shown.push(step);
                }
                continue;
            }
            concerns |= self.keep_recipients(&mut step).await?;
            shown.push(step);
        }
        Ok(concerns.then_some(TraceView { id, created, steps: shown }))
    }

    /// Removes the recipients that the caller may not see. Returns whether any recipient is left.
    async fn keep_recipients(&mut self, step: &mut TraceStepView) -> Result<bool> {
        let Some(recipients) = step.details.remove("recipients") else { return Ok(false) };
        let mut left = Vec::new();
        for recipient in recipients.split(',').map(str::trim) {
            if self.includes(recipient).await? {
                left.push(recipient);
            }
        }
        if left.is_empty() {
            return Ok(false);
        }
        step.details.insert("recipients".into(), left.join(", "));
        Ok(true)
    }

    /// Returns whether an address belongs to the caller's account or to a domain that the caller administers.
    pub(super) async fn includes(&mut self, address: &str) -> Result<bool> {
        if let Some(known) = self.known.get(address) {
            return Ok(*known);
        }
        let found = self.look_up(address).await?;
        self.known.insert(address.to_owned(), found);
        Ok(found)
    }

    async fn look_up(&self, address: &str) -> Result<bool> {
        let (Ok(address), Some(signed_in)) = (address.parse::<Address>(), self.caller.signed_in()) else {
            return Ok(false);
        };
        let directory = &self.admin.directory;
        let domain = directory.domain(address.domain()).await?;
        if domain.is_some_and(|domain| self.caller.administers(domain.id)) {
            return Ok(true);
        }
        let account = directory.account_by_address(&address).await?;
        Ok(account.is_some_and(|account| account.id == signed_in.account.id))
    }
}
