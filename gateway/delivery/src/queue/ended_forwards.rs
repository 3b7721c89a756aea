//! Keeps scheduled mail from following a forward that has ended since the message was accepted: its account was
//! suspended or deleted, or the target was removed. The message then goes where the address leads now.

use std::collections::{HashMap, HashSet};

use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_directory::{Directory, Resolution};
use sterna_storage_types::{Error, QueueId, Result};

use super::reresolve::replace_recipient;
use super::worker::Worker;
use crate::deliver::envelope::{DeliveryTarget, Envelope, RecipientState};
use crate::deliver::expand::ResolvedRecipient;
use crate::deliver::paths::DeliveryPath;
use crate::deliver::{RecipientFailure, forwarding, storage_reply};

/// Where each address leads now; `None` if it no longer exists.
type Destinations = HashMap<SmtpAddress, Option<ResolvedRecipient>>;

impl Worker {
    /// Replaces those of the `due` recipients to which no address forwards any more. Returns the recipients to try.
    pub(super) async fn replace_ended_forwards(
        &self,
        id: QueueId,
        envelope: &mut Envelope,
        due: Vec<usize>,
    ) -> Vec<usize> {
        let directory = &self.inner.parts.directory;
        let mut destinations = Destinations::new();
        let mut ended = Vec::new();
        let mut positions = Vec::new();
        let mut failures = Vec::new();
        for at in due {
            let sources = sources(envelope, at);
            if let Err(error) = look_up(directory, &sources, &mut destinations).await {
                failures.push((at, RecipientFailure::from(&error).into_temporary()));
                continue;
            }
            let current: Vec<&ResolvedRecipient> =
                sources.iter().filter_map(|source| destinations[source].as_ref()).collect();
            let address = &envelope.recipients[at].address;
            if sources.is_empty() || current.iter().any(|one| one.remote_addresses.contains(address)) {
                positions.push(at);
                continue;
            }
            let target = std::iter::once(envelope.recipients[at].address.to_string());
            self.trace().record(
                forwarding::not_forwarded_because(&sources[0], target, "the forwarding has ended").of(id),
            );
            if current.is_empty() {
                // A script may still redirect the message to the former target.
                envelope.recipients[at].address = sources[0].clone();
                failures.push((
                    at,
                    RecipientFailure::permanent("5.1.1", storage_reply::NO_SUCH_USER.text(), None),
                ));
            } else {
                ended.push((at, sources));
            }
        }
        if !failures.is_empty() {
            let servers = self.mailbox_servers(id, envelope).await;
            self.record_failures(id, envelope, &servers, failures);
        }
        positions.extend(replace(envelope, &ended, &destinations));
        positions
    }
}

/// Returns the addresses in RCPT that have led to a recipient, if it is the remote target of a forward.
fn sources(envelope: &Envelope, at: usize) -> Vec<SmtpAddress> {
    let path = envelope.routes.as_ref().map(|routes| routes.of(at).path);
    if envelope.recipients[at].target != DeliveryTarget::Remote
        || !matches!(path, Some(DeliveryPath::Forward | DeliveryPath::GroupOwners))
    {
        return Vec::new();
    }
    let further =
        envelope.shared_targets.iter().flatten().filter(|one| one.recipients.contains(&(at as u32)));
    envelope.forwarded_by(at).into_iter().chain(further.map(|one| &one.address)).cloned().collect()
}

/// Adds the addresses that `destinations` lacks.
async fn look_up(
    directory: &Directory,
    sources: &[SmtpAddress],
    destinations: &mut Destinations,
) -> Result<()> {
    for source in sources {
        if destinations.contains_key(source) {
            continue;
        }
        let resolution = match source.address() {
            Some(address) => directory.resolve(&address).await?,
            None => Resolution::NotLocal { is_current: true },
        };
        let destination = match resolution {
            Resolution::NotLocal { is_current: true } => Some(ResolvedRecipient::remote(source.clone())),
            Resolution::NotLocal { is_current: false } => {
                return Err(Error::Unavailable(
                    "the local replica of the directory may be out of date".into(),
                ));
            }
            Resolution::Unknown => None,
            Resolution::Deliver { accounts, forwards, .. } => {
                Some(ResolvedRecipient::local(source.clone(), accounts, &forwards))
            }
        };
        destinations.insert(source.clone(), destination);
    }
    Ok(())
}

/// Replaces the recipients at these positions by the destinations of their sources. Returns the positions of the new
/// ones, whose scripts have yet to run.
fn replace(
    envelope: &mut Envelope,
    ended: &[(usize, Vec<SmtpAddress>)],
    destinations: &Destinations,
) -> Vec<usize> {
    // One address may now lead to the ended target of another, which must not count as served.
    for (at, _) in ended {
        envelope.recipients[*at].state = RecipientState::Failed;
    }
    let mut expanded = HashSet::new();
    let mut positions = Vec::new();
    for (at, sources) in ended {
        let new = sources.iter().filter(|source| expanded.insert(*source));
        let new: Vec<ResolvedRecipient> = new.filter_map(|source| destinations[source].clone()).collect();
        let heirs = replace_recipient(envelope, *at, &new);
        if heirs.is_empty() {
            // Other recipients stand for the source.
            envelope.recipients[*at].address = sources[0].clone();
        }
        for heir in &heirs {
            let recipient = &mut envelope.recipients[*heir];
            recipient.state = RecipientState::Pending;
            match recipient.target {
                DeliveryTarget::Local { .. } => envelope.unfiltered.push(*heir as u32),
                DeliveryTarget::Remote => envelope.smtp_utf8 |= !recipient.address.is_ascii(),
            }
        }
        positions.extend(heirs);
    }
    positions
}
