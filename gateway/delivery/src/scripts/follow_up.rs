//! Follow-ups: tasks that result from a script and are carried out after the message was accepted.

use std::collections::HashSet;
use std::sync::Arc;

use sterna_gateway_message::header;
use sterna_gateway_sieve::{Action, DuplicateKey, Notification, Outcome, Reply, ScriptError, apply_edits};
use sterna_gateway_smtp::codec::{ReversePath, SmtpAddress};
use sterna_storage_directory::{Account, FilterScript};
use sterna_storage_types::{AccountId, QueueId, Timestamp};

use super::personal::Original;
use crate::deliver::PreparedMessage;
use crate::deliver::envelope::Recipient;

/// The delivery that caused a follow-up.
#[derive(Debug, Clone)]
pub(super) struct Received {
    /// The message, if a script has run on it.
    pub(super) id: Option<QueueId>,
    pub(super) sender: ReversePath,
    pub(super) recipient: SmtpAddress,
    pub(super) account: Arc<Account>,
    pub(super) at: Timestamp,
    /// The account that has submitted the message.
    pub(super) submitter: Option<AccountId>,
    pub(super) is_sender_confirmed: bool,
}

/// One task, for one recipient.
#[derive(Debug)]
pub struct FollowUp {
    pub(super) received: Received,
    pub(super) task: Task,
}

#[derive(Debug)]
pub(super) enum Task {
    /// Remembers a message for later `duplicate` tests, for the given number of seconds.
    Remember(DuplicateKey, u64),
    Reply(Reply, Original),
    Notify {
        notification: Notification,
        original: Original,
        /// Whether a script of the domain has asked for it.
        is_of_domain: bool,
    },
    /// Notifies the script's owner that the script has failed.
    ReportFailure {
        script: String,
        text: String,
        error: String,
    },
}

impl Received {
    pub(super) fn new(message: &PreparedMessage, recipient: &Recipient, account: Arc<Account>) -> Self {
        let envelope = &message.envelope;
        Self {
            id: Some(message.id),
            sender: envelope.sender.clone(),
            recipient: recipient.address.clone(),
            account,
            at: envelope.origin.received,
            submitter: envelope.origin.account,
            is_sender_confirmed: envelope.is_sender_confirmed(),
        }
    }
}

impl FollowUp {
    /// Returns the follow-up tasks that result from a script's outcome. `of_domain` are the actions of the
    /// domain's scripts.
    pub(super) fn of(
        received: &Received,
        message: &PreparedMessage,
        added_header: &str,
        outcome: &Outcome,
        of_domain: &[&Action],
    ) -> Vec<Self> {
        let octets = &message.octets;
        let is_junk = message.envelope.is_junk_for(received.account.id, received.account.domain);
        let remember = outcome.remember.iter().map(|(key, seconds)| Task::Remember(key.clone(), *seconds));
        // `vacation` examines the changed header (RFC 5293 §7).
        let edited = |edits: usize| match &outcome.edits[..edits] {
            [] => Original::read(octets),
            edits => {
                let section = &octets[..header::length(octets).min(header::HEADER_OCTETS)];
                Original::read(&apply_edits(added_header.as_bytes(), section, edits))
            }
        };
        let mut notified = HashSet::new();
        // Junk gets no answer. Its sender may be forged, and a real sender would learn that the address is in
        // use.
        let answers = outcome.actions.iter().filter(|_| !is_junk).filter_map(|action| match action {
            Action::Reply(reply) => Some(Task::Reply(reply.clone(), edited(reply.edits))),
            Action::Notify(notification) => {
                // Each address gets one notification (RFC 5436 §2.7).
                let mut notification = notification.clone();
                for addresses in [&mut notification.mailto.to, &mut notification.mailto.cc] {
                    addresses.retain(|address| notified.insert(address.clone()));
                }
                let is_of_domain = of_domain.contains(&action);
                Some(Task::Notify { notification, original: Original::read(octets), is_of_domain })
            }
            Action::File(_) | Action::Redirect { .. } | Action::Reject { .. } => None,
        });
        remember.chain(answers).map(|task| Self { received: received.clone(), task }).collect()
    }

    pub(super) fn failure(received: Received, script: &FilterScript, error: &ScriptError) -> Self {
        let name = script.name.clone();
        let text = script.text.clone();
        Self { received, task: Task::ReportFailure { script: name, text, error: error.to_string() } }
    }
}
