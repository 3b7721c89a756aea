//! Decides whether a restricted group accepts a message. SMTP sessions and scripts ask early, so that they
//! can refuse or keep the message; the queue worker asks before it distributes any message.

use sterna_storage_directory::{Account, AddressGroup, Directory, GroupSenders};
use sterna_storage_types::{Address, Result, boxed};

use super::envelope::Envelope;
use super::failure::RecipientFailure;
use super::paths::{DeliveryPath, Right};
use super::routes::Route;

/// Maximum number of groups through which a message passes on its way to one recipient.
///
/// Past the limit: the sender gets a bounce with `5.4.6`.
const GROUP_DEPTH: usize = 16;

/// Who writes to a group.
#[derive(Debug, Clone, Copy)]
pub struct Poster<'a> {
    /// The account that sends or redirects the message.
    pub account: Option<&'a Account>,
    /// The confirmed authors.
    pub authors: &'a [Address],
}

#[boxed]
impl Poster<'_> {
    /// Returns whether the group accepts mail from the account, or from each of the authors.
    pub async fn may_write_to(&self, directory: &Directory, group: &AddressGroup) -> Result<bool> {
        if is_refused(group, self.account, self.authors) {
            return Ok(false);
        }
        if group.senders == GroupSenders::Anyone {
            return Ok(true);
        }
        if let Some(account) = self.account
            && is_allowed(directory, group, &account.address).await?
        {
            return Ok(true);
        }
        for address in self.authors {
            if !is_allowed(directory, group, address).await? {
                return Ok(false);
            }
        }
        Ok(!self.authors.is_empty())
    }
}

/// Returns why a group does not distribute a message that reaches it by `route`, or `None` if it does. `is_invited` is
/// the result of [`invites`] for an outer group that the envelope does not record yet.
#[boxed]
pub(crate) async fn failure(
    directory: &Directory,
    envelope: &Envelope,
    route: &Route,
    group: &AddressGroup,
    is_invited: bool,
) -> Result<Option<RecipientFailure>> {
    let refused = |status, text: &str| Ok(Some(RecipientFailure::permanent(status, text, None)));
    if envelope.groups.as_ref().is_some_and(|groups| groups.passed.len() >= GROUP_DEPTH) {
        return refused("5.4.6", "groups are nested too deeply");
    }
    // An earlier release has queued the message, after its own checks.
    let Some(routes) = &envelope.routes else { return Ok(None) };
    // A list sends its copies with a return path, so a bounce that it distributed could cause the next one.
    if group.is_list && envelope.sender.is_none() && route.path != DeliveryPath::Notify {
        return refused("5.7.1", "mailing lists accept no automatic replies");
    }
    if !group.is_restricted() || is_invited {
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
            is_invited || Poster { account, authors: &routes.authors }.may_write_to(directory, group).await?
        }
        Right::Account => Poster { account, authors: &[] }.may_write_to(directory, group).await?,
        Right::Invitation => is_invited,
    };
    if is_allowed { Ok(None) } else { refused("5.7.1", &refusal(group)) }
}

/// Returns whether the group `inner`, to which a member of `outer` leads, accepts whatever `outer` distributes.
pub(crate) async fn invites(
    directory: &Directory,
    outer: &AddressGroup,
    member: &Address,
    inner: &AddressGroup,
) -> Result<bool> {
    // A member in another domain may be a stranger's alias that leads back into this domain.
    let is_at_home = inner.domain == outer.domain
        && directory.domain(member.domain()).await?.is_some_and(|own| own.id == outer.domain);
    Ok(is_at_home || inner.is_named_sender(&outer.address))
}

/// Returns the text with which a group refuses a message.
pub fn refusal(group: &AddressGroup) -> String {
    format!("{} does not accept mail from this sender", group.address)
}

fn is_refused(group: &AddressGroup, account: Option<&Account>, authors: &[Address]) -> bool {
    account.is_some_and(|account| group.refuses(&account.address))
        || authors.iter().any(|author| group.refuses(author))
}

async fn is_allowed(directory: &Directory, group: &AddressGroup, address: &Address) -> Result<bool> {
    if group.is_owner(address) || group.is_named_sender(address) {
        return Ok(true);
    }
    match group.senders {
        GroupSenders::Anyone => Ok(true),
        GroupSenders::Named => Ok(false),
        GroupSenders::Members => directory.is_group_member(group, address).await,
        GroupSenders::Domain => {
            let Some(domain) = directory.domain(address.domain()).await? else { return Ok(false) };
            directory.are_colleagues(domain.id, group.domain).await
        }
    }
}
