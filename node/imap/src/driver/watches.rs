//! Detects changes in the mailboxes that a client has named in NOTIFY, by setting watches in the store. The
//! connection keeps the watches between commands. Each watch fires once, and must then be set again.

use std::collections::HashSet;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use sterna_storage_types::{AccountId, MailboxKey};

use crate::cmd::context::CommandContext;
use crate::codec::notify::IMAP_NOTIFY_MAILBOXES;
use crate::response::CommandResult;

/// Delay before a lost watch is set again.
const RETRY: Duration = Duration::from_secs(1);

/// Whether the client is between two commands or in IDLE.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Waiting {
    Command,
    Idle,
}

/// What a watch observes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Target {
    /// The messages of a mailbox.
    Mailbox(MailboxKey),
    /// Names, subscriptions and annotations of an account's mailboxes.
    Names(AccountId),
    /// The access control lists of an account.
    Rights(AccountId),
    /// New shares with the user's domain and its groups.
    Grants,
    /// The user's memberships in groups.
    Groups,
}

/// The watches of a connection.
#[derive(Default)]
pub(super) struct Watches {
    running: FuturesUnordered<BoxFuture<'static, Target>>,
    targets: HashSet<Target>,
}

impl Watches {
    /// Waits for the next change and returns its target. The change ends the watch of that target. Returns
    /// `None` if there are no watches.
    pub(super) async fn next(&mut self) -> Option<Target> {
        let target = self.running.next().await?;
        self.targets.remove(&target);
        Some(target)
    }

    /// Adds the missing watches and returns their targets. The caller must read these targets, because they
    /// may have changed before the watches began.
    pub(super) async fn add(&mut self, context: &CommandContext<'_>) -> CommandResult<Vec<Target>> {
        let wanted = wanted(context);
        if self.targets.len() > wanted.len() + IMAP_NOTIFY_MAILBOXES {
            // Drops the watches that earlier NOTIFY commands have left behind.
            *self = Self::default();
        }
        let missing: Vec<Target> = wanted.difference(&self.targets).copied().collect();
        let store = &context.imap.store;
        for target in &missing {
            let target = *target;
            let watch = match target {
                Target::Mailbox(mailbox) => store.watch_mailbox(mailbox).await?,
                Target::Names(account) => store.watch_names(account).await?,
                Target::Rights(account) => store.watch_acls(account).await?,
                Target::Grants => store.watch_grants(context.session.account().domain).await?,
                Target::Groups => {
                    let mut account = context.imap.directory.subscribe_to(context.user());
                    // The channel stays open for as long as the directory exists.
                    async move { account.changed().await.or(Ok(())) }.boxed()
                }
            };
            let observe = async move {
                if watch.await.is_err() {
                    tokio::time::sleep(RETRY).await;
                }
                target
            };
            self.running.push(observe.boxed());
            self.targets.insert(target);
        }
        Ok(missing)
    }
}

fn wanted(context: &CommandContext<'_>) -> HashSet<Target> {
    let mut wanted = HashSet::new();
    let Some(notify) = &context.session.notify else { return wanted };
    let user = context.user();
    if !notify.groups.is_empty() {
        wanted.insert(Target::Names(user));
    }
    for known in notify.known.values() {
        let Some(mailbox) = known.mailbox else { continue };
        if known.counters.is_some() {
            wanted.insert(Target::Mailbox(mailbox));
        }
    }
    if notify.reaches_others() {
        wanted.extend([Target::Grants, Target::Groups]);
    }
    wanted.extend(notify.owners.iter().flat_map(|owner| [Target::Names(*owner), Target::Rights(*owner)]));
    wanted
}
