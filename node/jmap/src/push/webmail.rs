//! Decides what is pushed to the webmail. Browsers end a subscription if its messages show no notification, so the
//! webmail gets one only for unread mail that has arrived in the user's inbox, or has returned there from a snooze.

use sterna_storage_directory::Account;
use sterna_storage_mail::mailstore::{InboxPosition, MailStore, PushSubscription};
use sterna_storage_types::{AccountId, Credential, Result};

use super::states::{AccountChange, States};
use super::subscription::credential_mark;

/// Marks the position of the inbox among the hashes in [`PushSubscription::notified`], none of which has this bit.
const POSITION_BIT: u64 = 1 << 63;

/// Returns whether the webmail has made a subscription for its notifications. The subscription must not be revoked:
/// a mark other than that of its credential is then the id of a session of the webmail.
pub(super) fn is_subscriber(account: &Account, one: &PushSubscription) -> bool {
    one.credential == Credential::Token
        && one.credential_mark != credential_mark(account, Credential::Token)
        && matches!(one.types.as_deref(), Some([only]) if only == "EmailDelivery")
}

/// Returns the changes to push, and the number that the subscription stores beside its hashes afterwards.
pub(super) async fn changes(
    store: &MailStore,
    account: AccountId,
    one: &PushSubscription,
    states: &States,
) -> Result<(Vec<AccountChange>, Option<u64>)> {
    let stored = one.notified.iter().copied().find(|number| number & POSITION_BIT != 0);
    let since =
        stored.map(|number| InboxPosition { uid_next: number as u32, arrivals: (number >> 32) as u16 });
    let (position, has_news) = store.inbox_news(account, since).await?;
    // A subscription has no position after its verification, or after a push by an earlier release. The hashes then
    // say whether any mail is new. Otherwise they do not count, because a snooze's end changes no `EmailDelivery`.
    let known: &[u64] = if since.is_some() { &[] } else { &one.notified };
    let mut changes = states.since(known, one.types.as_deref());
    changes.retain(|(changed, _)| has_news && *changed == account);
    let number = POSITION_BIT | (u64::from(position.arrivals) << 32) | u64::from(position.uid_next);
    Ok((changes, Some(number)))
}
