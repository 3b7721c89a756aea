//! Passes received messages to milters, and applies the milters' changes to the envelope.

use sterna_gateway_checks::filters::milter::{EnvelopeEdit, MilterSession};
use sterna_gateway_smtp::codec::parameter::RcptParameters;
use sterna_gateway_smtp::codec::{ForwardPath, Reply, SmtpAddress};
use sterna_gateway_smtp::session::{AcceptedRcpt, RcptCommand};

use super::receive::PendingMessage;
use super::recipients::{Admission, RecipientLookup, RecipientResolver};
use crate::deliver::expand::ResolvedRecipient;

/// What becomes of a message after all milters have seen it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum MilterOutcome {
    /// The message is delivered.
    Delivered,
    /// The message is quarantined.
    Quarantined,
    /// The message is dropped. The client gets a positive reply.
    Discarded,
}

impl PendingMessage {
    /// Passes the message to the milters of this connection, and applies their changes. `Err` is the reply to
    /// the client.
    pub(super) async fn pass_milters(
        &mut self,
        session: &mut MilterSession,
        resolver: &RecipientResolver,
    ) -> Result<MilterOutcome, Reply> {
        let id = self.id.to_string();
        let filtered = session.message(&id, &mut self.octets, &mut self.memory).await;
        // Meaning: what a [milter](docs/admin/filters.md#milters) has decided.
        let filtered = filtered.inspect_err(|reply| tracing::info!(id, %reply, "refused by a milter"))?;
        for edit in &filtered.envelope {
            self.change_envelope(edit, resolver).await?;
        }
        if filtered.is_discarded || self.transaction.recipients.is_empty() {
            // Meaning: what a [milter](docs/admin/filters.md#milters) has decided.
            tracing::info!(id, "discarded by a milter");
            return Ok(MilterOutcome::Discarded);
        }
        Ok(match filtered.quarantine {
            Some(reason) => {
                // Meaning: what a [milter](docs/admin/filters.md#milters) has decided.
                tracing::info!(id, reason, "quarantined by a milter");
                MilterOutcome::Quarantined
            }
            None => MilterOutcome::Delivered,
        })
    }

    async fn change_envelope(
        &mut self,
        edit: &EnvelopeEdit,
        resolver: &RecipientResolver,
    ) -> Result<(), Reply> {
        let transaction = &mut self.transaction;
        let (EnvelopeEdit::AddRecipient(given)
        | EnvelopeEdit::RemoveRecipient(given)
        | EnvelopeEdit::Sender(given)) = edit;
        let given = given.trim().trim_start_matches('<').trim_end_matches('>');
        let address = match given.parse::<SmtpAddress>() {
            Ok(address) => Some(address),
            Err(_) if given.is_empty() && matches!(edit, EnvelopeEdit::Sender(_)) => None,
            Err(error) => {
                // Meaning: the milter has set a recipient or sender that this server cannot accept.
                // Remedy: correct the milter's settings.
                tracing::warn!(id = %self.id, given, %error, "invalid address from a milter ignored");
                return Ok(());
            }
        };
        let is_given = |one: &AcceptedRcpt<Admission>| {
            matches!(&one.path, ForwardPath::Mailbox(mailbox)
                if mailbox.to_string().eq_ignore_ascii_case(given))
        };
        match (edit, address) {
            (EnvelopeEdit::Sender(_), address) => transaction.sender = address,
            (EnvelopeEdit::RemoveRecipient(_), _) => transaction.recipients.retain(|one| !is_given(one)),
            (EnvelopeEdit::AddRecipient(_), Some(address))
                if !transaction.recipients.iter().any(is_given) =>
            {
                let candidate = RcptCommand {
                    path: ForwardPath::Mailbox(address),
                    parameters: RcptParameters::default(),
                };
                let size = self.octets.len() as u64;
                let admission = match resolver.resolve(&candidate, size).await {
                    Ok(RecipientLookup::Local(admission)) => *admission,
                    Ok(RecipientLookup::Remote { mailbox, .. }) => {
                        Admission { wanted: ResolvedRecipient::remote(mailbox), domain: None }
                    }
                    Err(reply) if reply.code() >= 500 => {
                        // Meaning: the milter has set a recipient or sender that this server cannot accept.
                        // Remedy: correct the milter's settings.
                        tracing::warn!(id = %self.id, given, %reply, "recipient added by a milter refused");
                        return Ok(());
                    }
                    Err(reply) => return Err(reply),
                };
                let RcptCommand { path, parameters } = candidate;
                transaction.recipients.push(AcceptedRcpt { path, parameters, admission });
            }
            (EnvelopeEdit::AddRecipient(_), _) => {}
        }
        Ok(())
    }
}
