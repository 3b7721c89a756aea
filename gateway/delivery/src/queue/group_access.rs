//! Applies the table of paths to a recipient that is a group: which route the message has to the members, and
//! whose limits they count against.

use std::collections::HashSet;

use sterna_storage_directory::AddressGroup;
use sterna_storage_mail::queue::{Claim, HourlyCount, RecipientCounter};
use sterna_storage_types::{Error, OperationId, Result};

use super::members::MemberPage;
use super::worker::Worker;
use crate::deliver::envelope::{DeliveryTarget, Envelope};
use crate::deliver::paths::{DeliveryPath, Right};
use crate::deliver::routes::Routes;
use crate::deliver::{rule_actions, sending_limits};

impl Worker {
    /// Returns the routes for the members of the group at this position. The account that writes to the group
    /// pays for them only if it owns the group or is in its domain: otherwise the owner of a large group
    /// could use up the limit of anybody who answers to it. An owner or a named sender pays only for what its
    /// scripts send, or under a limit of its own: an administrator has chosen the members, or they were counted when
    /// they were added.
    pub(super) async fn member_routes(
        &self,
        envelope: &Envelope,
        at: usize,
        group: &AddressGroup,
    ) -> Result<Box<Routes>> {
        let parts = &self.inner.parts;
        let before = envelope.route(at);
        let account = match before.account {
            Some(account) => parts.directory.account(account).await?,
            None => None,
        };
        let route = before.through(DeliveryPath::Members, group);
        let is_of_script = before.counters().iter().any(|one| matches!(one, RecipientCounter::Scripts(_)));
        let pays = account.is_some_and(|account| {
            let is_owner = group.is_owner(&account.address);
            let is_chosen = is_owner || group.is_named_sender(&account.address);
            (account.domain == group.domain || is_owner)
                && (!is_chosen || is_of_script || account.recipients_per_day.is_some())
        });
        let mut routes = Routes::new(if pays { route } else { route.without_account_limits() });
        if let Some(own) = envelope.routes.as_ref().filter(|_| before.path.right() == Right::Author) {
            routes.authors.clone_from(&own.authors);
        }
        Ok(routes)
    }

    /// Returns what a page of members counts for against the hourly limit of the account that has submitted the message.
    /// Another company's group counts only if it has chosen the account, so that an answer to it begins no hold.
    pub(super) async fn hourly_count(
        &self,
        envelope: &Envelope,
        at: usize,
        group: &AddressGroup,
        page: &MemberPage,
    ) -> Result<Option<HourlyCount>> {
        let directory = &self.inner.parts.directory;
        let writer = envelope.route(at).account.filter(|_| !envelope.is_over_limit);
        let Some(count) = envelope.hourly.filter(|count| writer == Some(count.account)) else {
            return Ok(None);
        };
        let Some(account) = directory.account(count.account).await? else { return Ok(None) };
        let is_chosen = group.is_owner(&account.address) || group.is_named_sender(&account.address);
        if !is_chosen && !directory.are_colleagues(account.domain, group.domain).await? {
            return Ok(None);
        }
        let mut outsiders = HashSet::new();
        for (recipient, _) in &page.recipients {
            let is_inside = match recipient.target {
                DeliveryTarget::Local { domain, .. } => {
                    directory.are_colleagues(domain, group.domain).await?
                }
                DeliveryTarget::Remote => {
                    rule_actions::is_in_company(directory, &recipient.address, group.domain).await?
                }
            };
            outsiders.extend((!is_inside).then(|| recipient.remote_key()));
        }
        let remote = outsiders.len() as u32;
        Ok((remote > 0).then_some(HourlyCount { remote, hosted: 0, colleagues: 0, ..count }))
    }

    /// Counts the result of [`Self::hourly_count`], once for each `operation`. Fails with `Invalid` if the limit puts the entry on hold.
    pub(super) async fn count_members(
        &self,
        claim: &Claim,
        envelope: &mut Envelope,
        operation: OperationId,
        count: Option<HourlyCount>,
    ) -> Result<()> {
        let Some(count) = count else { return Ok(()) };
        let parts = &self.inner.parts;
        let id = claim.entry.id;
        let original = envelope.routes.as_ref().and_then(|routes| routes.original).unwrap_or(id);
        let payload = Envelope { is_over_limit: true, ..envelope.clone() }.payload();
        let commit = parts.database.run_once(operation, async |tx| {
            // An administrator's hold must stay one.
            if parts.queue.is_held_in(tx, claim).await? {
                return Err(Error::Invalid("the message is on hold".into()));
            }
            if parts.queue.count_members(tx, id, original, count).await? {
                return Ok(true);
            }
            parts.queue.update_in(tx, claim, &payload).await.map(|()| false)
        });
        if commit.await? {
            return Ok(());
        }
        envelope.is_over_limit = true;
        sending_limits::record_hold(self.trace(), id);
        Err(Error::Invalid("the message is on hold".into()))
    }
}
