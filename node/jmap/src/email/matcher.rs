//! Tests Emails against a filter. Searches a mailbox, reads a message, or reads a Thread, only once an Email
//! needs that.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use futures::future::try_join_all;
use sterna_node_mailbox::message_loader::MessageLoader;
use sterna_node_mailbox::query::{self, CompiledQuery, MailboxSearch, PartialResult};
use sterna_storage_mail::mailstore::{EmailIndex, EmailKey, IndexedEmail, PRELOADED_MAILBOXES, Snapshot};
use sterna_storage_types::{Error, MailboxId, MailboxKey, Uid, UidSet};

use super::filter::{Condition, Filter, Quantity};
use crate::protocol::error::MethodResult;
use crate::protocol::keywords::Flag;
use crate::protocol::request_budget::Held;
use crate::request::Request;
use crate::store::emails::{INDEX_READS, read_indexed};

/// Memory for the key of one Email, in two lists that have room to grow.
pub(super) const MEMBER_OCTETS: usize = 64;
/// Memory for each message of a mailbox while it is searched.
const SEARCHED_OCTETS: usize = 32;
/// Memory for a Thread in [`Matcher::threads`], without its counts.
const THREAD_OCTETS: usize = 128;
/// Maximum messages that the searches of a call leave open until their Emails are needed. If all are needed, each
/// costs two more reads of the index.
const OPEN_MESSAGES: u64 = 4_096;
/// Most mailboxes that a call searches at once, if their indexes and messages are in a bucket.
const CONCURRENT_MAILBOXES: usize = 16;

/// What a search knows of the messages of one mailbox.
struct Searched {
    found: UidSet,
    /// The messages that are not decided yet.
    open: UidSet,
    /// Whether open messages were decided before.
    is_continued: bool,
}

impl Searched {
    /// Returns whether a message matches, or `None` if it is open.
    fn of(&self, uid: Uid) -> Option<bool> {
        (!self.open.contains(uid)).then(|| self.found.contains(uid))
    }

    /// Removes and returns the open messages that are decided next: at first only the wanted ones, and then all, so
    /// that a search returns to a mailbox at most twice.
    fn take_open(&mut self, wanted: UidSet) -> UidSet {
        let open = std::mem::take(&mut self.open);
        if std::mem::replace(&mut self.is_continued, true) {
            return open;
        }
        self.open = open.iter().filter(|uid| !wanted.contains(*uid)).collect();
        wanted
    }
}

/// The keywords of a Thread.
struct ThreadKeywords {
    emails: u32,
    /// For each of [`Matcher::thread_flags`], the number of Emails that have it.
    counts: Vec<u32>,
}

/// A filter with the data that it has needed so far.
pub(super) struct Matcher<'m, 'c> {
    pub(super) request: &'m Request<'c>,
    pub(super) index: &'m mut EmailIndex,
    pub(super) filter: &'m Filter,
    /// The state of each search in each mailbox.
    searched: HashMap<(usize, MailboxId), Searched>,
    /// What is left of [`OPEN_MESSAGES`].
    most_open: u64,
    /// The keywords for which the filter or the sort tests whole Threads.
    thread_flags: Vec<Flag>,
    threads: HashMap<u64, ThreadKeywords>,
    held: Held,
}

pub(super) fn has_flag(email: &IndexedEmail, flag: &Flag) -> bool {
    email.copies.iter().any(|copy| flag.is_in(&copy.flags))
}

/// Returns the messages of a mailbox, or `None` if it was deleted.
async fn snapshot(request: &Request<'_>, mailbox: MailboxId) -> MethodResult<Option<Arc<Snapshot>>> {
    match request.store().open(request.id(), mailbox).await {
        Ok(view) => Ok(Some(view.snapshot())),
        Err(Error::NotFound(_)) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

fn mailbox_search<'s>(
    request: &'s Request<'_>,
    mailbox: MailboxId,
    known: &'s Snapshot,
    query: &'s CompiledQuery,
) -> MailboxSearch<'s> {
    let loader = MessageLoader { context: request.context.mailboxes(), account: request.id(), mailbox };
    MailboxSearch { loader, known, query }
}

/// Searches a mailbox. Up to `most_open` messages that would have to be read may stay open.
async fn begin_search(
    request: &Request<'_>,
    mailbox: MailboxId,
    query: &CompiledQuery,
    most_open: u64,
) -> MethodResult<PartialResult> {
    let Some(known) = snapshot(request, mailbox).await? else { return Ok(PartialResult::default()) };
    let _lists = request.budget.hold(known.len() as usize * SEARCHED_OCTETS).await?;
    let search = mailbox_search(request, mailbox, &known, query);
    let result = search.begin(most_open).await?;
    Ok(result)
}

/// Returns the mailbox, and those of its `wanted` messages that match.
async fn search_among(
    request: &Request<'_>,
    mailbox: MailboxId,
    query: &CompiledQuery,
    wanted: UidSet,
) -> MethodResult<(MailboxId, UidSet)> {
    let Some(known) = snapshot(request, mailbox).await? else { return Ok((mailbox, UidSet::new())) };
    let _lists = request.budget.hold(wanted.len() as usize * SEARCHED_OCTETS).await?;
    let search = mailbox_search(request, mailbox, &known, query);
    let found = search.among(&wanted).await?;
    Ok((mailbox, found))
}

impl<'m, 'c> Matcher<'m, 'c> {
    /// Creates a matcher. `sorted_by` are further keywords that [`Self::in_thread`] may be asked for.
    pub(super) async fn new(
        request: &'m Request<'c>,
        index: &'m mut EmailIndex,
        filter: &'m Filter,
        sorted_by: Vec<Flag>,
    ) -> MethodResult<Self> {
        let held = request.budget.hold(0).await?;
        let flags = std::cell::RefCell::new(sorted_by);
        filter.expression.has_test(&|condition| {
            if let Condition::InThread(_, flag) = condition {
                flags.borrow_mut().push(flag.clone());
            }
            false
        });
        let thread_flags = flags.into_inner();
        Ok(Self {
            request,
            index,
            filter,
            searched: HashMap::new(),
            most_open: OPEN_MESSAGES,
            thread_flags,
            threads: HashMap::new(),
            held,
        })
    }

    /// Returns those of these Emails that the user sees and that match, in the same order.
    pub(super) async fn matching(&mut self, keys: &[EmailKey]) -> MethodResult<(Vec<IndexedEmail>, Held)> {
        let (mut emails, held) = read_indexed(self.index, &self.request.budget, keys).await?;
        emails.retain(|email| self.matches(email) != Some(false));
        if self.filter.uses_threads() {
            self.read_threads(&emails).await?;
        }
        for search in 0..self.filter.searches.len() {
            Box::pin(self.search_for(search, &emails)).await?;
        }
        self.request.budget.pause().await;
        emails.retain(|email| self.matches(email) == Some(true));
        Ok((emails, held))
    }

    /// Returns whether an Email matches, or `None` if that depends on data that was not read yet.
    fn matches(&self, email: &IndexedEmail) -> Option<bool> {
        let mailboxes = || email.copies.iter().map(|copy| copy.mailbox);
        self.filter.expression.evaluate(&|condition| {
            Some(match condition {
                Condition::InMailbox(wanted) => mailboxes().any(|id| Some(id) == *wanted),
                Condition::InOther(others) => mailboxes().any(|id| !others.contains(&id)),
                Condition::Before(time) => email.key.received() < *time,
                Condition::Since(time) => email.key.received() >= *time,
                Condition::AtLeast(octets) => email.size_octets >= *octets,
                Condition::Below(octets) => email.size_octets < *octets,
                Condition::Has(flag) => has_flag(email, flag),
                Condition::Lacks(flag) => !has_flag(email, flag),
                Condition::HasAttachment(wanted) => email.has_attachment == *wanted,
                Condition::InThread(quantity, flag) => self.in_thread(email.thread, *quantity, flag)?,
                Condition::OfThreads(threads) => threads.contains(&email.thread),
                Condition::Found(search) => self.is_found(*search, email)?,
            })
        })
    }

    /// All copies of an Email have the same text, so any decided copy decides.
    fn is_found(&self, search: usize, email: &IndexedEmail) -> Option<bool> {
        email.copies.iter().filter_map(|copy| self.searched.get(&(search, copy.mailbox))?.of(copy.uid)).max()
    }

    /// Returns a copy that a search has left open, unless another copy decides the Email.
    fn open_copy(&self, search: usize, email: &IndexedEmail) -> Option<(MailboxId, Uid)> {
        let copy = email.copies.iter().find(|copy| self.searched.contains_key(&(search, copy.mailbox)))?;
        self.is_found(search, email).is_none().then_some((copy.mailbox, copy.uid))
    }

    /// Runs a search as far as these Emails need it.
    async fn search_for(&mut self, search: usize, emails: &[IndexedEmail]) -> MethodResult<()> {
        let only = self.filter.mailbox();
        let mut new = BTreeSet::new();
        for email in emails {
            if email.copies.iter().all(|copy| !self.searched.contains_key(&(search, copy.mailbox)))
                && self.matches(email).is_none()
            {
                new.insert(only.unwrap_or(email.copies[0].mailbox));
            }
            self.request.budget.pause().await;
        }
        Box::pin(self.begin_searches(search, new.into_iter().collect())).await?;
        let mut wanted: BTreeMap<MailboxId, UidSet> = BTreeMap::new();
        for email in emails {
            if let Some((mailbox, uid)) = self.open_copy(search, email)
                && self.matches(email).is_none()
            {
                wanted.entry(mailbox).or_default().insert(uid);
            }
            self.request.budget.pause().await;
        }
        self.continue_searches(search, wanted).await
    }

    /// Splits mailboxes into groups that are searched at once, so that they wait for the bucket together. A group
    /// needs at most a quarter of the account's share of memory, unless it has only one mailbox.
    fn groups(&self, mailboxes: &[MailboxId]) -> Vec<Vec<MailboxId>> {
        let most = if self.request.store().has_remote_bodies() { CONCURRENT_MAILBOXES } else { 1 };
        let room = self.request.context.mailboxes().budget.share_octets() / 4;
        let mut groups: Vec<Vec<MailboxId>> = Vec::new();
        let mut used = 0;
        for mailbox in mailboxes.iter().copied() {
            let messages = self.index.counts(mailbox).emails as usize;
            let octets = 2 * messages * SEARCHED_OCTETS + query::index_text_octets(messages);
            used += octets;
            if let Some(group) = groups.last_mut().filter(|group| group.len() < most && used <= room) {
                group.push(mailbox);
            } else {
                groups.push(vec![mailbox]);
                used = octets;
            }
        }
        groups
    }

    /// Searches those of the mailboxes that were not searched yet. Messages that would have to be read may stay open.
    async fn begin_searches(&mut self, search: usize, mut mailboxes: Vec<MailboxId>) -> MethodResult<()> {
        let (request, filter) = (self.request, self.filter);
        let query = &filter.searches[search];
        let account = request.id();
        mailboxes.retain(|mailbox| !self.searched.contains_key(&(search, *mailbox)));
        let mut excess = BTreeMap::new();
        for step in mailboxes.chunks(PRELOADED_MAILBOXES) {
            if query.size().texts > 0 {
                let keys: Vec<_> =
                    step.iter().map(|mailbox| MailboxKey { account, mailbox: *mailbox }).collect();
                query::preload(request.context.mailboxes(), account, &keys).await;
            }
            for group in self.groups(step) {
                let mut searches = Vec::new();
                for mailbox in &group {
                    searches.push(begin_search(request, *mailbox, query, self.most_open));
                }
                let results = try_join_all(searches).await?;
                for (mailbox, PartialResult { found, open }) in group.into_iter().zip(results) {
                    // Each open message can become a range of its own, in either set.
                    let ranges = found.ranges().count() + 2 * open.len() as usize + 8;
                    self.held.add(ranges * 2 * size_of::<[Uid; 2]>()).await?;
                    if open.len() <= self.most_open {
                        self.most_open -= open.len();
                    } else {
                        excess.insert(mailbox, open.clone());
                    }
                    self.searched.insert((search, mailbox), Searched { found, open, is_continued: false });
                }
            }
        }
        self.continue_searches(search, excess).await
    }

    /// Decides open messages.
    async fn continue_searches(
        &mut self,
        search: usize,
        mut wanted: BTreeMap<MailboxId, UidSet>,
    ) -> MethodResult<()> {
        let (request, filter) = (self.request, self.filter);
        let mailboxes: Vec<_> = wanted.keys().copied().collect();
        for group in self.groups(&mailboxes) {
            let mut searches = Vec::new();
            for mailbox in group {
                let Some(searched) = self.searched.get_mut(&(search, mailbox)) else { continue };
                let uids = searched.take_open(wanted.remove(&mailbox).unwrap_or_default());
                searches.push(search_among(request, mailbox, &filter.searches[search], uids));
            }
            for (mailbox, found) in try_join_all(searches).await? {
                if let Some(searched) = self.searched.get_mut(&(search, mailbox)) {
                    searched.found.extend(found.iter());
                }
            }
        }
        Ok(())
    }

    /// Returns the keys of the Emails that a search may find in the mailboxes in which the filter allows results.
    pub(super) async fn all_found(&mut self, search: usize) -> MethodResult<Vec<EmailKey>> {
        let only = self.filter.mailbox();
        let excluded = self
            .filter
            .required()
            .find_map(|one| if let Condition::InOther(others) = one { Some(others) } else { None });
        let is_allowed = |mailbox: &MailboxId| match only {
            Some(only) => only == *mailbox,
            None => excluded.is_none_or(|excluded| !excluded.contains(mailbox)),
        };
        let mailboxes = self.index.mailboxes().map(|(mailbox, _)| mailbox).filter(is_allowed);
        let mailboxes: Vec<_> = mailboxes.filter(|mailbox| self.index.counts(*mailbox).emails > 0).collect();
        let mut keys = Vec::new();
        Box::pin(self.begin_searches(search, mailboxes.clone())).await?;
        for mailbox in mailboxes {
            let Searched { found, open, .. } = &self.searched[&(search, mailbox)];
            self.held.add((found.len() + open.len()) as usize * MEMBER_OCTETS).await?;
            let uids: Vec<Uid> = found.iter().chain(open.iter()).collect();
            for step in uids.chunks(4 * INDEX_READS) {
                self.request.budget.pause().await;
                keys.extend(self.index.keys_of_messages(mailbox, step).await?.into_iter().flatten());
            }
        }
        Ok(keys)
    }

    /// Returns the keys of the Emails of these Threads. They stay charged as long as the matcher exists.
    pub(super) async fn members(&mut self, threads: &[u64]) -> MethodResult<Vec<EmailKey>> {
        self.held.add(self.index.member_count(threads).await? * MEMBER_OCTETS).await?;
        Ok(self.index.members(threads).await?.concat())
    }

    /// Reads the keywords of the Threads of these Emails.
    pub(super) async fn read_threads(&mut self, emails: &[IndexedEmail]) -> MethodResult<()> {
        let mut new = Vec::new();
        for email in emails {
            self.threads.entry(email.thread).or_insert_with(|| {
                new.push(email.thread);
                ThreadKeywords { emails: 0, counts: vec![0; self.thread_flags.len()] }
            });
        }
        self.held.add(new.len() * (THREAD_OCTETS + self.thread_flags.len() * size_of::<u32>())).await?;
        for step in self.members(&new).await?.chunks(INDEX_READS) {
            let (members, _held) = read_indexed(self.index, &self.request.budget, step).await?;
            for member in &members {
                let Some(thread) = self.threads.get_mut(&member.thread) else { continue };
                thread.emails += 1;
                for (count, flag) in thread.counts.iter_mut().zip(&self.thread_flags) {
                    *count += u32::from(has_flag(member, flag));
                }
            }
        }
        Ok(())
    }

    /// Returns whether all, some or none of a Thread's Emails have a keyword, or `None` if it was not read.
    pub(super) fn in_thread(&self, thread: u64, quantity: Quantity, flag: &Flag) -> Option<bool> {
        let thread = self.threads.get(&thread)?;
        let count = thread.counts[self.thread_flags.iter().position(|known| known == flag)?];
        Some(match quantity {
            Quantity::All => count == thread.emails,
            Quantity::Some => count > 0,
            Quantity::None => count == 0,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn search_returns_to_mailbox_at_most_twice() {
        let uids = |numbers: std::ops::Range<u32>| numbers.filter_map(Uid::new).collect::<UidSet>();
        let mut searched = Searched { found: uids(1..2), open: uids(3..9), is_continued: false };
        let known: Vec<_> = uids(1..4).iter().map(|uid| searched.of(uid)).collect();
        assert_eq!(known, [Some(true), Some(false), None]);
        assert_eq!(searched.take_open(uids(7..9)), uids(7..9));
        assert_eq!(searched.take_open(uids(6..7)), uids(3..7));
        assert!(searched.open.is_empty());
    }
}
