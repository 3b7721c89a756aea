//! Applies the table of paths to a recipient that is a group: whether the group distributes the message, and
//! which route the message then has to the members.

use sterna_storage_directory::AddressGroup;
use sterna_storage_mail::queue::RecipientCounter;
use sterna_storage_types::Result;

use super::worker::Worker;
use crate::deliver::RecipientFailure;
use crate::deliver::envelope::Envelope;
use crate::deliver::group_senders::{self, Poster};
use crate::deliver::paths::{DeliveryPath, Right};
use crate::deliver::routes::{Route, Routes};

/// Maximum number of groups through which a message passes on its way to one recipient.
///
/// Past the limit: the sender gets a bounce with `5.4.6`.
const GROUP_DEPTH: usize = 16;

impl Worker {
    /// Returns why the group at this position does not distribute the message, or `None` if it does.
    pub(super) async fn group_refusal(
        &self,
        envelope: &Envelope,
        at: usize,
        group: &AddressGroup,
    ) -> Result<Option<RecipientFailure>> {
        let refused = |status, text: &str| Ok(Some(RecipientFailure::permanent(status, text, None)));
        if envelope.groups.as_ref().is_some_and(|groups| groups.passed.len() >= GROUP_DEPTH) {
            return refused("5.4.6", "groups are nested too deeply");
        }
        // An earlier release has queued the message, after its own checks.
        let Some(routes) = &envelope.routes else { return Ok(None) };
        let route = routes.of(at);
        let directory = &self.inner.parts.directory;
        // A list sends its copies with a return path, so a bounce that it distributed could cause the next
        // one.
        if group.is_list && envelope.sender.is_none() && route.path != DeliveryPath::Notify {
            return refused("5.7.1", "mailing lists accept no automatic replies");
        }
        if !group.is_restricted() {
            return Ok(None);
        }
        let account = match route.account {
            Some(account) => directory.account(account).await?,
            None => None,
        };
        let account = account.as_deref();
        let is_invited = routes.invited.contains(&group.id);
        let is_allowed = match route.path.right() {
            Right::Author => {
                is_invited
                    || Poster { account, authors: &routes.authors }.may_write_to(directory, group).await?
            }
            Right::Account => Poster { account, authors: &[] }.may_write_to(directory, group).await?,
            Right::Invitation => is_invited,
        };
        if is_allowed { Ok(None) } else { refused("5.7.1", &group_senders::refusal(group)) }
    }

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
        let earlier = Route::from_client(DeliveryPath::Unstated, envelope.origin.account);
        let before = envelope.routes.as_ref().map_or(&earlier, |routes| routes.of(at));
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
