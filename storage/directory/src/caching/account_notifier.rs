//! Notifies subscribers that an account may have changed. Accounts share a fixed number of channels, which
//! avoids one channel per account. A notification is therefore only a hint: it may be meant for another
//! account on the same channel.

use std::collections::BTreeSet;
use std::sync::Arc;

use sterna_storage_types::AccountId;
use tokio::sync::watch;

/// Channels that notify sessions of changes to their account, about 600 octets each. Several accounts share
/// each channel, so a change also wakes sessions of other accounts on the same channel.
const ACCOUNT_NOTIFIER_SHARDS: usize = 256;

/// The notification channels of all accounts. Cheap to clone; clones share the channels.
#[derive(Clone)]
pub(crate) struct AccountNotifier(Arc<[watch::Sender<()>]>);

/// A set of channels to notify. Each channel in it is notified once.
#[derive(Default)]
pub(crate) struct ChannelSet(BTreeSet<usize>);

impl ChannelSet {
    /// Adds the account's channel.
    pub(crate) fn add(&mut self, account: AccountId) {
        self.0.insert(channel_of(account));
    }

    /// Returns the set of all channels.
    pub(crate) fn full() -> Self {
        Self((0..ACCOUNT_NOTIFIER_SHARDS).collect())
    }
}

impl AccountNotifier {
    pub(crate) fn new() -> Self {
        Self((0..ACCOUNT_NOTIFIER_SHARDS).map(|_| watch::Sender::new(())).collect())
    }

    /// Subscribes to future notifications for the account.
    pub(crate) fn subscribe(&self, account: AccountId) -> watch::Receiver<()> {
        self.0[channel_of(account)].subscribe()
    }

    pub(crate) fn notify(&self, channels: &ChannelSet) {
        channels.0.iter().for_each(|channel| self.0[*channel].send_modify(|()| {}));
    }
}

fn channel_of(account: AccountId) -> usize {
    (account.0 % ACCOUNT_NOTIFIER_SHARDS as u64) as usize
}
