//! Hides the parts of the queue that an administrator of domains may not see. It sees the mail that the
//! accounts and mailing lists of its domains have sent, up to the point at which another local domain has
//! accepted it.

use std::collections::HashSet;

use sterna_gateway_delivery::deliver::Envelope;
use sterna_gateway_delivery::deliver::envelope::DeliveryTarget;
use sterna_node_operations::log_views::trace_content::{HIDDEN, may_be_rejection};
use sterna_storage_directory::{AddressGroup, Directory};
use sterna_storage_kv::record::Record as _;
use sterna_storage_mail::queue::ListedEntry;
use sterna_storage_types::{Address, DomainId, QueueId, Result};

use crate::http::caller::Caller;

/// Returns an entry with the recipients that the caller may see, or `None` if none of those is left in it.
pub(in crate::http::api) async fn visible(
    directory: &Directory,
    caller: &Caller,
    mut listed: ListedEntry,
) -> Result<Option<ListedEntry>> {
    if !caller.has_mail_access() {
        hide_rejections(&mut listed);
    }
    if caller.is_server_admin() {
        return Ok(Some(listed));
    }
    let Ok(mut envelope) = Envelope::decode(&listed.entry.payload) else { return Ok(None) };
    let viewer = Viewer { directory, caller };
    if is_archive_copy(&envelope)
        || sending_domain(directory, listed.entry.id, &envelope)
            .await?
            .is_none_or(|id| !caller.administers(id))
    {
        return Ok(None);
    }
    let mut group = None;
    for address in envelope.groups.iter().flat_map(|groups| &groups.passed) {
        if viewer.administers(address).await? != Some(true) {
            return Ok(None);
        }
        group = Some(directory.group(address).await?);
    }
    let forwarded: HashSet<u32> =
        envelope.forwards.iter().flat_map(|forward| &forward.recipients).copied().collect();
    let mut shown = Vec::new();
    for (recipient, position) in std::mem::take(&mut envelope.recipients).into_iter().zip(0..) {
        let address = recipient.directory_address();
        let local = match &address {
            Some(address) => viewer.administers(address).await?,
            None => None,
        };
        let is_visible = match (&recipient.target, local, &group) {
            (DeliveryTarget::Local { domain, .. }, ..) if !caller.administers(*domain) => false,
            (_, Some(is_own), _) => is_own,
            // Any other address at another server may be a private one, to which a recipient forwards.
            (_, None, Some(group)) => viewer.is_member(group.as_ref(), address.as_ref()).await?,
            (_, None, None) => !forwarded.contains(&position),
        };
        shown.extend(is_visible.then_some(recipient));
    }
    envelope.recipients = shown;
    // What the hourly limit holds has not reached the other domain yet, and a group's paused members are hidden.
    let stays_visible = listed.entry.held
        && (envelope.is_over_limit || (group.is_some() && envelope.origin.account.is_some()));
    if envelope.is_done() && !stays_visible {
        return Ok(None);
    }
    listed.entry.payload = envelope.encode();
    Ok(Some(listed))
}

/// Returns the domain in which an account has submitted the message, or whose mailing list has sent it on.
pub(super) async fn sending_domain(
    directory: &Directory,
    id: QueueId,
    envelope: &Envelope,
) -> Result<Option<DomainId>> {
    if envelope.list_copy(0).is_some() {
        // This server has set the sender to the list's owners.
        let Some(sender) = envelope.sender.as_ref().and_then(|sender| sender.address()) else {
            return Ok(None);
        };
        return Ok(directory.receiving_domain(sender.domain()).await?.map(|domain| domain.id));
    }
    let Some(account) = envelope.origin.account else { return Ok(None) };
    if envelope.submitter_domain.is_some() {
        return Ok(envelope.submitter_domain);
    }
    // Release 1.1 stores no domain. The present one counts unless the account has been renamed since.
    let account = directory.account(account).await?;
    let unchanged = account.filter(|account| account.address_since.is_none_or(|since| since <= id.time()));
    Ok(unchanged.map(|account| account.domain))
}

/// Removes the texts with which scripts have rejected a message, because they may quote it.
fn hide_rejections(listed: &mut ListedEntry) {
    let Ok(mut envelope) = Envelope::decode(&listed.entry.payload) else { return };
    let mut has_any = false;
    for recipient in envelope.recipients.iter_mut().filter(|one| one.target != DeliveryTarget::Remote) {
        if let Some(failure) = &mut recipient.last_failure
            && may_be_rejection(&failure.status, failure.host.as_deref())
        {
            HIDDEN.clone_into(&mut failure.text);
            has_any = true;
        }
    }
    if has_any {
        listed.entry.payload = envelope.encode();
    }
}

/// Recognizes a copy for an archive by the first field of its added header. If the archive is a mailing list,
/// the fields of the list come before that one.
pub(super) fn is_archive_copy(envelope: &Envelope) -> bool {
    let examined = if envelope.list_copy(0).is_some() { usize::MAX } else { 1 };
    envelope.added_header.lines().take(examined).any(|line| line.starts_with("X-Envelope-From:"))
}

struct Viewer<'a> {
    directory: &'a Directory,
    caller: &'a Caller,
}

impl Viewer<'_> {
    /// Returns whether the caller administers the domain of an address, or `None` if the domain is not local.
    async fn administers(&self, address: &Address) -> Result<Option<bool>> {
        Ok(self
            .directory
            .receiving_domain(address.domain())
            .await?
            .map(|domain| self.caller.administers(domain.id)))
    }

    async fn is_member(&self, group: Option<&AddressGroup>, address: Option<&Address>) -> Result<bool> {
        match group.zip(address) {
            Some((group, address)) => self.directory.is_group_member(group, address).await,
            None => Ok(false),
        }
    }
}
