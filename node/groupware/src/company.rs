//! Keeps a company's address book equal to the directory. The store numbers its changes, so that a token is valid on
//! every node and after a restart. Each domain of a company has its own numbers, which last when it joins or leaves.

use std::sync::Arc;

use sterna_gateway_net::budget::{Reservation, compute};
use sterna_storage_directory::{Account, Directory, ListingEntry};
use sterna_storage_groupware::{ListedCard, ListingHead};
use sterna_storage_types::{DomainId, boxed};

use crate::book::Book;
use crate::error::{Error, Result};
use crate::service::{GROUPWARE_WAIT, Groupware};

/// A page of the changes of a company's address book.
pub(crate) struct BookChanges {
    /// Empty if nothing has changed.
    pub(crate) book: Arc<Book>,
    pub(crate) cards: Vec<ListedCard>,
    /// The number of the last change that the client had.
    pub(crate) since: u64,
    pub(crate) token: String,
    pub(crate) has_more: bool,
}

/// Reads the listings of a company's domains.
struct Pages {
    /// Those that are not read to their end, the next one last.
    domains: Vec<DomainId>,
    after: Option<String>,
}

impl Pages {
    async fn of(directory: &Directory, domain: DomainId) -> sterna_storage_types::Result<Self> {
        let domains = directory.company_domains(domain).await?;
        Ok(Self { domains: domains.iter().rev().map(|domain| domain.id).collect(), after: None })
    }

    async fn next(
        &mut self,
        directory: &Directory,
    ) -> sterna_storage_types::Result<Option<Vec<ListingEntry>>> {
        let Some(&domain) = self.domains.last() else { return Ok(None) };
        let page = directory.listing(domain, self.after.as_deref()).await?;
        self.after = page.next;
        if self.after.is_none() {
            self.domains.pop();
        }
        Ok(Some(page.items))
    }
}

fn token_of(head: &ListingHead) -> String {
    format!("{:x}-{:x}", head.epoch, head.sequence)
}

impl Groupware {
    /// Returns whether an account has the company's address book among its own.
    pub(crate) fn has_company_book(&self, account: &Account) -> bool {
        self.config.load().list_principals && !account.shared
    }

    /// Returns the directory's state, and the token if the store knows that state. Reads a few keys.
    async fn known_token(&self, domain: DomainId) -> Result<(String, Option<String>)> {
        let state = self.directory.listing_state(domain).await?;
        let head = self.store.listing_head(domain).await?.filter(|head| head.state == state);
        Ok((state, head.as_ref().map(token_of)))
    }

    #[boxed]
    pub(crate) async fn company_token(&self, domain: DomainId) -> Result<String> {
        match self.known_token(domain).await? {
            (_, Some(token)) => Ok(token),
            (_, None) => Ok(self.company_book(domain).await?.head.as_ref().map(token_of).unwrap_or_default()),
        }
    }

    #[boxed]
    pub(crate) async fn company_book(&self, domain: DomainId) -> Result<Arc<Book>> {
        let (state, token) = self.known_token(domain).await?;
        let key = (domain, state.clone(), token.unwrap_or_default());
        let load = self.load_book(domain, &state);
        let book = self.books.try_load(key.clone(), load).await.map_err(Arc::unwrap_or_clone)?;
        let current = (domain, state, book.head.as_ref().map(token_of).unwrap_or_default());
        if current != key {
            // The directory can return to this state, and the book then needs new numbers.
            self.books.invalidate(&key);
            self.books.insert(current, book.clone());
        }
        Ok(book)
    }

    /// Reads the entries from the directory. Also returns the reservation for their memory.
    #[boxed]
    pub(crate) async fn read_book(&self, domain: DomainId) -> Result<(Book, Reservation)> {
        let mut book = Book::new(domain);
        let mut memory = self.budget.empty_reservation();
        let mut pages = Pages::of(&self.directory, domain).await?;
        while book.octets < self.book_octets
            && let Some(entries) = pages.next(&self.directory).await?
        {
            compute(|| entries.into_iter().for_each(|entry| book.add(entry))).await;
            memory.grow_to(book.octets, GROUPWARE_WAIT).await?;
        }
        Ok((book, memory))
    }

    /// Returns how full a company's address book is, in percent; 100 if addresses are missing from it.
    #[boxed]
    pub async fn company_book_percent(&self, domain: DomainId) -> sterna_storage_types::Result<usize> {
        if !self.config.load().list_principals {
            return Ok(0);
        }
        let key = (domain, self.directory.listing_state(domain).await?);
        self.book_percents.try_load(key, self.measure_book(domain)).await.map_err(Arc::unwrap_or_clone)
    }

    /// Computes [`Self::company_book_percent`], with only one page in memory.
    #[boxed]
    pub(crate) async fn measure_book(&self, domain: DomainId) -> sterna_storage_types::Result<usize> {
        let mut octets = 0;
        let mut pages = Pages::of(&self.directory, domain).await?;
        while octets < self.book_octets
            && let Some(entries) = pages.next(&self.directory).await?
        {
            let mut book = Book::new(domain);
            compute(|| entries.into_iter().for_each(|entry| book.add(entry))).await;
            octets += book.octets;
        }
        Ok(if pages.domains.is_empty() { (octets * 100 / self.book_octets).min(99) } else { 100 })
    }

    #[boxed]
    async fn load_book(&self, domain: DomainId, state: &str) -> Result<Arc<Book>> {
        let (mut book, _memory) = self.read_book(domain).await?;
        if book.octets >= self.book_octets {
            // Meaning: further addresses of the company are missing from the domain's address book.
            // Remedy: see the [ceilings](docs/operate/sizing.md#ceilings).
            tracing::warn!(domain = domain.0, "company's address book is full");
        }
        let (head, log) = self.store.update_listing(domain, state, &book.hashes()).await?;
        book.octets += size_of_val(log.as_slice());
        book.head = Some(head);
        book.log = log;
        Ok(Arc::new(book))
    }

    /// Returns at most `limit` changes after a token; without one, the first cards.
    #[boxed]
    pub(crate) async fn company_changes(
        &self,
        domain: DomainId,
        token: Option<&str>,
        limit: usize,
    ) -> Result<BookChanges> {
        if let (_, Some(current)) = self.known_token(domain).await?
            && token == Some(current.as_str())
        {
            let book = Arc::default();
            return Ok(BookChanges { book, cards: Vec::new(), since: 0, token: current, has_more: false });
        }
        let book = self.company_book(domain).await?;
        let mut head = book.head.clone().ok_or(Error::InvalidToken)?;
        let position = |token: &str| {
            let position = token.strip_prefix(&format!("{:x}-", head.epoch))?;
            u64::from_str_radix(position, 16).ok().filter(|position| *position <= head.sequence)
        };
        let since = token.map_or(Some(0), position).ok_or(Error::InvalidToken)?;
        let later = &book.log[book.log.partition_point(|card| card.sequence <= since)..];
        let mut relevant = later.iter().filter(|card| card.hash.is_some() || token.is_some());
        let cards: Vec<_> = relevant.by_ref().take(limit.max(1)).copied().collect();
        let has_more = relevant.next().is_some();
        if let Some(last) = cards.last().filter(|_| has_more) {
            head.sequence = last.sequence;
        }
        Ok(BookChanges { cards, since, token: token_of(&head), has_more, book })
    }
}
