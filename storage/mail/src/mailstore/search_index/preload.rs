//! Prepares the search of several mailboxes. Each search would wait for the bucket in turn, so what small
//! mailboxes need is read into the cache of bodies together.

use futures::future::join_all;
use futures::{StreamExt as _, TryStreamExt as _};
use sterna_storage_bodies::{BODY_READ_AHEAD_OCTETS, BODY_WINDOW_OCTETS, Extent, ReadMemory, WantedBody};
use sterna_storage_types::{AccountId, MailboxKey, Result, Uid, boxed};

use super::schedule::INDEX_TAIL_MESSAGES;
use crate::mailstore::MailStore;

/// Most mailboxes whose searches are prepared together.
pub const PRELOADED_MAILBOXES: usize = 32;
/// A mailbox with more messages behind its index keeps enough requests busy by itself.
const PRELOADED_TAIL_MESSAGES: usize = 2 * INDEX_TAIL_MESSAGES as usize;

#[boxed]
impl MailStore {
    /// Loads the small index parts of the first [`PRELOADED_MAILBOXES`], and the few messages behind them, for a
    /// search by `user`. Ignores errors, which the searches will meet too.
    pub async fn preload_searches(
        &self,
        user: AccountId,
        mailboxes: &[MailboxKey],
        memory: Box<dyn ReadMemory>,
    ) {
        if mailboxes.len() < 2 || !self.inner.bodies.bucket().is_service() {
            return;
        }
        let lists: Vec<_> = mailboxes
            .iter()
            .take(PRELOADED_MAILBOXES)
            .map(|mailbox| self.bodies_to_preload(*mailbox))
            .collect();
        let mut queue = self.inner.bodies.for_account(user).queue(memory);
        // More would displace each other in the cache.
        let mut octets = 0;
        for body in join_all(lists).await.into_iter().flatten().flatten() {
            octets += body.size_octets.min(BODY_READ_AHEAD_OCTETS);
            if octets <= BODY_WINDOW_OCTETS {
                queue.push(body);
            }
        }
        while queue.open_next().await.is_some() {}
    }

    async fn bodies_to_preload(&self, mailbox: MailboxKey) -> Result<Vec<WantedBody>> {
        let parts = self.index_parts(mailbox).await?;
        let behind = parts.last().map_or(Some(Uid::MIN), |part| Uid::new(part.last().get().wrapping_add(1)));
        let small = parts.iter().filter(|part| {
            part.octets() <= BODY_READ_AHEAD_OCTETS && !self.inner.word_tables.contains(part.record.body)
        });
        let mut bodies: Vec<_> = small
            .map(|part| WantedBody {
                id: part.record.body,
                size_octets: part.octets(),
                extent: Extent::Whole,
            })
            .collect();
        let Some(first) = behind else { return Ok(bodies) };
        let tail = self.records(mailbox.account, mailbox.mailbox, first..=Uid::MAX);
        let tail: Vec<_> = tail.take(PRELOADED_TAIL_MESSAGES + 1).try_collect().await?;
        if tail.len() <= PRELOADED_TAIL_MESSAGES {
            bodies.extend(tail.iter().map(|(_, record)| record.wanted_body(Extent::Start)));
        }
        Ok(bodies)
    }
}
