//! Keeps scheduled mail from following a forward that has ended since the message was accepted: its account was
//! suspended or deleted, or the target was removed. The message then goes where the address leads now.
//!
//! A forward may end only while all ways to its target are known. Groups and scripts add ways without a record, so
//! the check is part of the release, which precedes them. An address that cannot be resolved then takes the place of
//! its former targets, and each attempt resolves it again (`reresolve`).

use std::collections::{HashMap, HashSet};

use sterna_gateway_message::received;
use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_directory::{Directory, Resolution};
use sterna_storage_types::{QueueId, Result};

use super::reresolve::replace_recipient;
use super::worker::Worker;
use crate::deliver::envelope::{DeliveryTarget, Envelope, RecipientState};
use crate::deliver::expand::ResolvedRecipient;
use crate::deliver::paths::DeliveryPath;
use crate::deliver::{RecipientFailure, forwarding, storage_reply};

/// The addresses that have been looked up.
#[derive(Default)]
struct Destinations {
    /// Where each address leads now; `None` if it no longer exists.
    found: HashMap<SmtpAddress, Option<ResolvedRecipient>>,
    /// The addresses for which the lookup has failed. In `found`, each leads to itself.
    unresolved: HashSet<SmtpAddress>,
}

impl Worker {
    /// Replaces the recipients to which no address forwards any more.
    pub(super) async fn replace_ended_forwards(&self, id: QueueId, envelope: &mut Envelope) -> Result<()> {
        let directory = &self.inner.parts.directory;
        let mut destinations = Destinations::default();
        let mut ended = Vec::new();
        for at in 0..envelope.recipients.len() {
            let sources = sources(envelope, at);
            if has_ended(directory, envelope, at, &sources, &mut destinations).await? {
                ended.push((at, sources));
            }
        }
        let mut replaced = Vec::new();
        let mut failures = Vec::new();
        for (at, sources) in ended {
            let recipient = &mut envelope.recipients[at];
            let target = std::iter::once(match recipient.target {
                DeliveryTarget::Local { .. } => "an account of another domain".to_owned(),
                DeliveryTarget::Remote => recipient.address.to_string(),
            });
            if !sources.iter().any(|source| destinations.unresolved.contains(source)) {
                let step = forwarding::not_forwarded_because(&sources[0], target, "the forwarding has ended");
                self.trace().record(step.of(id));
            }
            // The former target must not count as served: a script or a group may still lead to it.
            recipient.address = sources[0].clone();
            recipient.target = DeliveryTarget::Remote;
            recipient.addressee = None;
            envelope.unfiltered.retain(|position| *position as usize != at);
            if sources.iter().any(|source| destinations.found[source].is_some()) {
                replaced.push((at, sources));
            } else {
                let failure = RecipientFailure::permanent("5.1.1", storage_reply::NO_SUCH_USER.text(), None);
                failures.push((at, failure));
            }
        }
        if !failures.is_empty() {
            let servers = self.mailbox_servers(id, envelope).await;
            self.record_failures(id, envelope, &servers, failures);
        }
        replace(envelope, &replaced, &destinations);
        Ok(())
    }
}

/// Returns the addresses in RCPT that have led to a recipient, if it may be the target of a forward and all of them
/// are known. For an entry of an earlier release, they are known only if the sender has named a single address.
fn sources(envelope: &Envelope, at: usize) -> Vec<SmtpAddress> {
    let recipient = &envelope.recipients[at];
    let is_single = received::names_recipient(&envelope.added_header);
    let path = envelope.routes.as_ref().map(|routes| routes.of(at).path);
    let is_forward = matches!(path, Some(DeliveryPath::Forward | DeliveryPath::GroupOwners));
    let keeps_sent_copy = envelope.sent_copy.map(|(account, _)| account);
    let recorded =
        envelope.shared_targets.iter().flatten().filter(|one| one.recipients.contains(&(at as u32)));
    let recorded = recorded.map(|one| &one.address);
    match recipient.target {
        DeliveryTarget::Local { account, .. } if keeps_sent_copy == Some(account) => Vec::new(),
        DeliveryTarget::Local { .. } if is_single => vec![recipient.address.clone()],
        DeliveryTarget::Local { .. } => recorded.cloned().collect(),
        DeliveryTarget::Remote if is_forward && (is_single || envelope.shared_targets.is_some()) => {
            envelope.forwarded_by(at).into_iter().chain(recorded).cloned().collect()
        }
        DeliveryTarget::Remote => Vec::new(),
    }
}

/// Returns whether none of `sources` is known to lead to the recipient. If so, `destinations` has them all.
async fn has_ended(
    directory: &Directory,
    envelope: &Envelope,
    at: usize,
    sources: &[SmtpAddress],
    destinations: &mut Destinations,
) -> Result<bool> {
    let recipient = &envelope.recipients[at];
    if recipient.is_final() || sources.is_empty() {
        return Ok(false);
    }
    // An account keeps the mail to an address of its own customer, also if it has been renamed since, or is on the old server.
    let domain = match (&recipient.target, recipient.directory_address()) {
        (DeliveryTarget::Local { domain, .. }, _) => Some(*domain),
        (DeliveryTarget::Remote, Some(address)) if recipient.relayed_account().is_some() => {
            match directory.domain(address.domain()).await {
                Err(error) if !error.is_temporary() => None,
                found => found?.map(|domain| domain.id),
            }
        }
        (DeliveryTarget::Remote, _) => None,
    };
    if let Some(domain) = domain {
        for source in sources {
            let Some(address) = source.address() else { return Ok(false) };
            let named = match directory.receiving_domain(address.domain()).await {
                // A lasting error must not keep the message from its other recipients.
                Err(error) if !error.is_temporary() => continue,
                named => named?,
            };
            if named.is_none_or(|named| !directory.separates(named.id, domain)) {
                return Ok(false);
            }
        }
    }
    look_up(directory, sources, destinations).await;
    let leads_there = |one: &ResolvedRecipient| match recipient.target {
        DeliveryTarget::Local { account, .. } => one.accounts.iter().any(|found| found.id == account),
        DeliveryTarget::Remote => one.remote_addresses.contains(&recipient.address),
    };
    Ok(!sources.iter().filter_map(|source| destinations.found[source].as_ref()).any(leads_there))
}

/// Adds the addresses that `destinations` lacks.
async fn look_up(directory: &Directory, sources: &[SmtpAddress], destinations: &mut Destinations) {
    for source in sources {
        if destinations.found.contains_key(source) {
            continue;
        }
        let resolution = match source.address() {
            Some(address) => directory.resolve(&address).await,
            None => Ok(Resolution::NotLocal { is_current: true }),
        };
        let destination = match resolution {
            Ok(Resolution::NotLocal { is_current: true }) => Some(ResolvedRecipient::remote(source.clone())),
            // The attempt that follows logs the error, if it lasts.
            Ok(Resolution::NotLocal { is_current: false }) | Err(_) => {
                destinations.unresolved.insert(source.clone());
                Some(ResolvedRecipient::remote(source.clone()))
            }
            Ok(Resolution::Unknown) => None,
            Ok(Resolution::Deliver { accounts, forwards, addressees, .. }) => {
                Some(ResolvedRecipient::local(source.clone(), accounts, &forwards, addressees))
            }
        };
        destinations.found.insert(source.clone(), destination);
    }
}

/// Replaces the recipients at these positions by the destinations of their sources. The scripts of the new ones
/// have yet to run.
fn replace(envelope: &mut Envelope, ended: &[(usize, Vec<SmtpAddress>)], destinations: &Destinations) {
    // These recipients have the addresses of their sources, which must not count as served.
    for (at, _) in ended {
        envelope.recipients[*at].state = RecipientState::Failed;
    }
    let mut expanded = HashSet::new();
    for (at, sources) in ended {
        let new = sources.iter().filter(|source| expanded.insert(*source));
        let new: Vec<ResolvedRecipient> =
            new.filter_map(|source| destinations.found[source].clone()).collect();
        let heirs = replace_recipient(envelope, *at, &new);
        for heir in &heirs {
            let recipient = &mut envelope.recipients[*heir];
            recipient.state = RecipientState::Pending;
            if recipient.target != DeliveryTarget::Remote {
                envelope.unfiltered.push(*heir as u32);
            }
        }
    }
}
