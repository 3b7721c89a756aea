//! Produces the results of a query in order, and only as many as are asked for.
//!
//! The candidates come from the shortest list of the index that contains all results, or from a search. These are
//! ordered by arrival. For another order, all results are read and sorted first.
//!
//! A search for a frequent text fills a page from the beginning of a long list. It then opens only the mailboxes of
//! those Emails, and looks up no other hits.

use std::collections::{HashSet, VecDeque};
use std::ops::Range;

use sterna_storage_mail::mailstore::{EmailIndex, EmailKey, EmailList, ListedEmail};
use sterna_storage_types::{Flags, SystemFlag};

use super::filter::{Condition, Filter};
use super::matcher::{Matcher, has_flag};
use super::sort::{ListOrder, Sort, Sorter};
use crate::objects::JMAP_OBJECTS_IN_GET;
use crate::protocol::error::{MethodError, MethodResult};
use crate::protocol::error_type::ErrorType;
use crate::protocol::ids::EmailId;
use crate::protocol::keywords::Flag;
use crate::protocol::request_budget::Held;
use crate::request::Request;
use crate::store::emails::{INDEX_READS, read_indexed};

/// A mailbox with no more Emails than this is read instead of the list of a keyword, whose length is unknown.
const SHORT_LIST_EMAILS: u32 = 1_000;
/// A search among more Emails than this begins with a [`Probe`].
const PROBED_LIST_EMAILS: u64 = if cfg!(test) { 100 } else { 2_000 };
/// Maximum reads of a list in a [`Probe`].
const PROBE_READS: usize = 4;
/// Maximum entries in one read of a list whose Emails all match. Reads grow with the results so far, so that a far
/// position takes few round trips to the store.
const LIST_READS: usize = 4_096;
/// Memory for one result: its key and its Thread, in a list and a set that have room to grow.
const RESULT_OCTETS: usize = 96;

/// Where candidates come from.
enum Source {
    /// The unread rest of a list, or of the account.
    List(Option<EmailList>, Range<EmailKey>),
    /// Keys in ascending order.
    Keys(VecDeque<EmailKey>),
}

/// Candidates, of which those count that match the filter and have or lack a keyword.
struct Pass {
    source: Source,
    keyword: Option<(Flag, bool)>,
    probe: Option<Probe>,
}

/// The attempt to find enough results in a list, before a search is asked for all its hits.
struct Probe {
    search: usize,
    /// How often the list was read.
    reads: usize,
}

impl Probe {
    /// Returns a probe if the filter needs a search among many Emails.
    fn of(index: &EmailIndex, filter: &Filter) -> Option<Self> {
        let search = required_search(filter)?;
        let only = filter.mailbox();
        let mailboxes = index.mailboxes().filter(|(mailbox, _)| only.is_none_or(|only| only == *mailbox));
        let emails: u64 = mailboxes.map(|(mailbox, _)| u64::from(index.counts(mailbox).emails)).sum();
        (emails > PROBED_LIST_EMAILS).then_some(Self { search, reads: 0 })
    }

    /// Returns whether [`PROBE_READS`] reads will find `wanted` results at the rate so far.
    fn is_promising(&self, found: usize, wanted: usize) -> bool {
        wanted <= PROBE_READS * INDEX_READS && wanted * self.reads <= found * PROBE_READS
    }
}

impl Pass {
    /// Prepares the next read. Replaces the rest of the list by the hits of the search if a probe is failing.
    async fn review(
        &mut self,
        matcher: &mut Matcher<'_, '_>,
        found: usize,
        wanted: usize,
    ) -> MethodResult<()> {
        let Some(probe) = self.probe.take() else { return Ok(()) };
        if probe.is_promising(found, wanted) {
            self.probe = Some(Probe { reads: probe.reads + 1, ..probe });
        } else if let Source::List(_, rest) = &self.source {
            let mut keys = matcher.all_found(probe.search).await?;
            keys.retain(|key| rest.contains(key));
            self.source = Source::of_keys(keys);
        }
        Ok(())
    }
}

/// The results of a query.
pub(super) struct Results {
    /// The results that were found so far, in order.
    pub(super) found: Vec<ListedEmail>,
    passes: VecDeque<Pass>,
    is_newest_first: bool,
    /// The Threads of `found`, if only the first Email of each counts.
    threads: Option<HashSet<u64>>,
    /// The Emails that were placed first; see [`Self::place_first`].
    placed: HashSet<EmailKey>,
    held: Held,
}

impl Results {
    /// Begins a query. If `among` is given, considers only those Emails.
    pub(super) async fn begin(
        matcher: &mut Matcher<'_, '_>,
        sort: &Sort,
        among: Option<&[EmailKey]>,
        is_collapsed: bool,
    ) -> MethodResult<Self> {
        let order = sort.of_lists();
        let is_sorted = order.is_none();
        let ListOrder { keyword, is_newest_first } =
            order.unwrap_or(ListOrder { keyword: None, is_newest_first: true });
        let keywords = match keyword {
            Some((flag, is_first)) => vec![Some((flag.clone(), is_first)), Some((flag.clone(), !is_first))],
            None => vec![None],
        };
        let mut passes = VecDeque::new();
        for keyword in keywords {
            let may_probe = !is_sorted && among.is_none() && keyword.is_none();
            let probe = if may_probe { Probe::of(matcher.index, matcher.filter) } else { None };
            let source = source(matcher, among, keyword.as_ref(), probe.is_some()).await?;
            passes.push_back(Pass { source, keyword, probe });
        }
        let held = matcher.request.budget.hold(0).await?;
        let mut results = Self {
            found: Vec::new(),
            passes,
            is_newest_first,
            threads: is_collapsed.then(HashSet::new),
            placed: HashSet::new(),
            held,
        };
        if let Some((flag, true)) = keyword
            && among.is_none()
            && matcher.filter.is_plain()
        {
            Box::pin(results.place_first(matcher, flag)).await?;
        }
        if is_sorted {
            Box::pin(results.sort_all(matcher, sort)).await?;
        }
        Ok(results)
    }

    /// Finds the results with a keyword at once if the account has few of them. The others then come from the list of
    /// the mailbox without being read. The webmail's inbox has this order, for mail that has returned from a snooze.
    async fn place_first(&mut self, matcher: &mut Matcher<'_, '_>, flag: &Flag) -> MethodResult<()> {
        let mut flags = Flags::default();
        flag.clone().insert(&mut flags);
        let Some(list) = EmailList::of_flags(&flags).next() else { return Ok(()) };
        let range = matcher.filter.range();
        let (page, _) =
            matcher.index.page(Some(list), range.clone(), self.is_newest_first, INDEX_READS).await?;
        if page.len() == INDEX_READS {
            return Ok(());
        }
        let keys: Vec<_> = page.iter().map(|email| email.key).collect();
        let (mut emails, _held) = matcher.matching(&keys).await?;
        emails.retain(|email| has_flag(email, flag));
        let first = emails.iter().map(|email| ListedEmail { key: email.key, thread: email.thread }).collect();
        self.add(first).await?;
        self.placed = emails.iter().map(|email| email.key).collect();
        let source = Source::List(matcher.filter.mailbox().map(EmailList::Mailbox), range);
        self.passes = VecDeque::from([Pass { source, keyword: None, probe: None }]);
        Ok(())
    }

    async fn sort_all(&mut self, matcher: &mut Matcher<'_, '_>, sort: &Sort) -> MethodResult<()> {
        let mut sorter = Sorter::new(matcher.request, sort).await?;
        while let Some(mut pass) = self.passes.pop_front() {
            while let Some(keys) = pass.source.next_keys(matcher.index, true).await? {
                let (emails, _held) = matcher.matching(&keys).await?;
                sorter.add(matcher, &emails).await?;
            }
        }
        let (sorted, _held) = sorter.finish();
        self.add(sorted).await
    }

    /// Returns whether `found` has all results.
    pub(super) fn is_complete(&self) -> bool {
        self.passes.is_empty()
    }

    /// Finds results until there are at least `count`, or all are found.
    pub(super) async fn find(&mut self, matcher: &mut Matcher<'_, '_>, count: usize) -> MethodResult<()> {
        while self.found.len() < count && !self.is_complete() {
            if let Some(pass) = self.passes.front_mut() {
                Box::pin(pass.review(matcher, self.found.len(), count)).await?;
            }
            Box::pin(self.find_more(matcher)).await?;
        }
        Ok(())
    }

    /// Finds results until `is_last` returns true for one. Returns its position, or `None` after all results.
    pub(super) async fn find_until(
        &mut self,
        matcher: &mut Matcher<'_, '_>,
        mut is_last: impl FnMut(usize, ListedEmail) -> bool + Send,
    ) -> MethodResult<Option<usize>> {
        for at in 0.. {
            if at == self.found.len() {
                self.find(matcher, at + 1).await?;
            }
            match self.found.get(at) {
                Some(email) if is_last(at, *email) => return Ok(Some(at)),
                Some(_) => {}
                None => break,
            }
        }
        Ok(None)
    }

    async fn find_more(&mut self, matcher: &mut Matcher<'_, '_>) -> MethodResult<()> {
        let Some(Pass { source, keyword, .. }) = self.passes.front_mut() else { return Ok(()) };
        let found = match source {
            // Each Email in the list of the mailbox matches, so none has to be read.
            Source::List(list @ Some(EmailList::Mailbox(_)), rest)
                if keyword.is_none() && matcher.filter.is_plain() =>
            {
                let limit = self.found.len().clamp(INDEX_READS, LIST_READS);
                let page;
                (page, *rest) = matcher.index.page(*list, rest.clone(), self.is_newest_first, limit).await?;
                Some(page).filter(|page| !page.is_empty())
            }
            source => match source.next_keys(matcher.index, self.is_newest_first).await? {
                Some(keys) => {
                    let (mut emails, _held) = matcher.matching(&keys).await?;
                    emails.retain(|email| {
                        keyword.as_ref().is_none_or(|(flag, has)| has_flag(email, flag) == *has)
                    });
                    Some(
                        emails
                            .iter()
                            .map(|email| ListedEmail { key: email.key, thread: email.thread })
                            .collect(),
                    )
                }
                None => None,
            },
        };
        match found {
            Some(found) => self.add(found).await?,
            None => drop(self.passes.pop_front()),
        }
        Ok(())
    }

    async fn add(&mut self, mut found: Vec<ListedEmail>) -> MethodResult<()> {
        found.retain(|email| !self.placed.contains(&email.key));
        found.retain(|email| self.threads.as_mut().is_none_or(|threads| threads.insert(email.thread)));
        self.held.add(found.len() * RESULT_OCTETS).await?;
        self.found.extend(found);
        Ok(())
    }
}

impl Source {
    fn of_keys(mut keys: Vec<EmailKey>) -> Self {
        keys.sort_unstable();
        keys.dedup();
        Self::Keys(keys.into())
    }

    /// Returns the next candidates, or `None` if there are no more.
    async fn next_keys(
        &mut self,
        index: &mut EmailIndex,
        is_newest_first: bool,
    ) -> MethodResult<Option<Vec<EmailKey>>> {
        let keys: Vec<_> = match self {
            Self::List(list, rest) => {
                let page;
                (page, *rest) = index.page(*list, rest.clone(), is_newest_first, INDEX_READS).await?;
                page.iter().map(|email| email.key).collect()
            }
            Self::Keys(keys) => {
                let next = || if is_newest_first { keys.pop_back() } else { keys.pop_front() };
                std::iter::from_fn(next).take(INDEX_READS).collect()
            }
        };
        Ok(Some(keys).filter(|keys| !keys.is_empty()))
    }
}

/// Chooses the candidates for the results that have or lack `keyword`.
async fn source(
    matcher: &mut Matcher<'_, '_>,
    among: Option<&[EmailKey]>,
    keyword: Option<&(Flag, bool)>,
    is_probed: bool,
) -> MethodResult<Source> {
    let filter = matcher.filter;
    let keys = match (among, required_search(filter).filter(|_| !is_probed)) {
        _ if filter.required().any(|one| matches!(one, Condition::InMailbox(None))) => Vec::new(),
        (Some(among), _) => among.to_vec(),
        (None, Some(search)) => matcher.all_found(search).await?,
        (None, None) => {
            return Ok(Source::List(shortest_list(matcher.index, filter, keyword), filter.range()));
        }
    };
    Ok(Source::of_keys(keys))
}

/// Returns a search that finds all results.
fn required_search(filter: &Filter) -> Option<usize> {
    filter.required().find_map(|one| if let Condition::Found(search) = one { Some(*search) } else { None })
}

fn shortest_list(index: &EmailIndex, filter: &Filter, keyword: Option<&(Flag, bool)>) -> Option<EmailList> {
    let mailbox = filter.mailbox();
    let emails = mailbox.map_or(u32::MAX, |mailbox| index.counts(mailbox).emails);
    let keywords = filter.required().filter_map(|condition| match condition {
        Condition::Has(flag) => Some((flag, true)),
        Condition::Lacks(flag) => Some((flag, false)),
        _ => None,
    });
    let list = |(flag, has): (&Flag, bool)| {
        if has {
            let mut flags = Flags::default();
            flag.clone().insert(&mut flags);
            return EmailList::of_flags(&flags).next();
        }
        let unread = index.mailboxes().map(|(mailbox, _)| u64::from(index.counts(mailbox).unread_emails));
        // The list lacks an Email of which only a copy that the user does not see has `\Seen`.
        let is_usable = *flag == Flag::System(SystemFlag::Seen) && index.is_whole();
        (is_usable && unread.sum::<u64>() < emails.into()).then_some(EmailList::Unseen)
    };
    let of_keyword = keywords.chain(keyword.map(|(flag, has)| (flag, *has))).filter_map(list).min();
    of_keyword.filter(|_| emails > SHORT_LIST_EMAILS).or(mailbox.map(EmailList::Mailbox))
}

/// Returns all Emails of the account, or one of each Thread, for a `/get` without ids. Fails if they are more than
/// one call returns.
pub(super) async fn all_emails(
    request: &Request<'_>,
    index: &mut EmailIndex,
    is_collapsed: bool,
) -> MethodResult<Vec<ListedEmail>> {
    let filter = Filter::all();
    let mut matcher = Matcher::new(request, index, &filter, Vec::new()).await?;
    let mut results = Results::begin(&mut matcher, &Sort::default(), None, is_collapsed).await?;
    results.find(&mut matcher, JMAP_OBJECTS_IN_GET + 1).await?;
    match results.found.len() > JMAP_OBJECTS_IN_GET {
        true => Err(MethodError::new(ErrorType::RequestTooLarge)),
        false => Ok(results.found),
    }
}

/// Returns the ids of these Emails. Leaves out those that were destroyed while a long query ran.
pub(super) async fn ids_of(
    request: &Request<'_>,
    index: &mut EmailIndex,
    emails: &[ListedEmail],
) -> MethodResult<Vec<(EmailKey, EmailId)>> {
    let mut ids = Vec::with_capacity(emails.len());
    for step in emails.chunks(INDEX_READS) {
        let keys: Vec<_> = step.iter().map(|email| email.key).collect();
        let (emails, _held) = read_indexed(index, &request.budget, &keys).await?;
        ids.extend(emails.iter().map(|email| (email.key, EmailId(email.id))));
    }
    Ok(ids)
}
