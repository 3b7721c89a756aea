//! Applies the table of paths to a recipient that is a group: which route the message has to the members.

use sterna_storage_directory::AddressGroup;
use sterna_storage_mail::queue::RecipientCounter;
use sterna_storage_types::Result;

use super::worker::Worker;
use crate::deliver::envelope::Envelope;
use crate::deliver::paths::{DeliveryPath, Right};
use crate::deliver::routes::Routes;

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
}
