//! Tests Emails against a filter. Searches a mailbox, or reads a Thread, only once an Email needs that.

use std::collections::HashMap;

use sterna_node_mailbox::message_loader::MessageLoader;
use sterna_node_mailbox::progress::Progress;
use sterna_node_mailbox::query::MailboxSearch;
use sterna_storage_mail::mailstore::{EmailIndex, EmailKey, IndexedEmail};
use sterna_storage_types::{Error, MailboxId, Uid, UidSet};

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
    /// The messages that each search has found in each mailbox.
    found: HashMap<(usize, MailboxId), UidSet>,
    /// The keywords for which the filter or the sort tests whole Threads.
    thread_flags: Vec<Flag>,
    threads: HashMap<u64, ThreadKeywords>,
    held: Held,
}

pub(super) fn has_flag(email: &IndexedEmail, flag: &Flag) -> bool {
    email.copies.iter().any(|copy| flag.is_in(&copy.flags))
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
            found: HashMap::new(),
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
        let mailbox = self.filter.mailbox();
        for email in &emails {
            for search in 0..self.filter.searches.len() {
                if self.matches(email).is_none() && self.is_found(search, email).is_none() {
                    self.search(search, mailbox.unwrap_or(email.copies[0].mailbox)).await?;
                }
            }
            self.request.budget.pause().await;
        }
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
                Condition::Found(search) => self.is_found(*search, email)?,
            })
        })
    }

    /// All copies of an Email have the same text, so any searched copy decides.
    fn is_found(&self, search: usize, email: &IndexedEmail) -> Option<bool> {
        let searched =
            email.copies.iter().filter_map(|copy| Some((self.found.get(&(search, copy.mailbox))?, copy)));
        searched.map(|(found, copy)| found.contains(copy.uid)).max()
    }

    async fn search(&mut self, search: usize, mailbox: MailboxId) -> MethodResult<()> {
        if self.found.contains_key(&(search, mailbox)) {
            return Ok(());
        }
        let account = self.request.id();
        let found = match self.request.store().open(account, mailbox).await {
            Ok(view) => {
                let known = view.snapshot();
                let _lists = self.request.budget.hold(known.len() as usize * SEARCHED_OCTETS).await?;
                let loader = MessageLoader { context: self.request.context.mailboxes(), account, mailbox };
                let search = MailboxSearch { loader, known: &known, query: &self.filter.searches[search] };
                Box::pin(search.all(&mut Progress::unreported())).await?
            }
            Err(Error::NotFound(_)) => UidSet::new(),
            Err(error) => return Err(error.into()),
        };
        self.held.add((found.ranges().count() + 8) * 2 * size_of::<[Uid; 2]>()).await?;
        self.found.insert((search, mailbox), found);
        Ok(())
    }

    /// Returns the keys of the Emails that a search finds in the mailboxes in which the filter allows results.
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
        for mailbox in mailboxes {
            self.search(search, mailbox).await?;
            self.held.add(self.found[&(search, mailbox)].len() as usize * MEMBER_OCTETS).await?;
            let uids: Vec<Uid> = self.found[&(search, mailbox)].iter().collect();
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
