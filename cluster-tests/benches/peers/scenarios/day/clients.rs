//! The mail programs of the company, and their connections to one site.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use parking_lot::Mutex;
use rustls::ClientConfig;

use super::company::Company;
use super::site::{Entrance, Site};
use crate::client::any_certificate;
use crate::client::imap::Imap;
use crate::client::jmap::Jmap;
use crate::client::text::MessageGenerator;
use crate::client::wire::{Stream, Wire};
use crate::client::workers::run_workers;
use crate::host::meter::pause;

/// Number of clients that work at once outside a run.
pub(super) const HELPERS: usize = 8;
/// How long Sterna keeps a login in its cache, at least. A later login does not prolong that.
const LOGIN_CACHE: Duration = Duration::from_secs(300);

pub(super) struct Clients<'a> {
    pub(super) company: Company,
    pub(super) library: &'a MessageGenerator,
    pub(super) tls: Arc<ClientConfig>,
    pub(super) password: String,
    address: String,
    entrances: Vec<Entrance>,
    /// The desktop program of each active account: in IDLE on INBOX, or not connected.
    desks: Vec<Mutex<Option<Imap>>>,
    /// Their second connections, which never leave IDLE.
    watchers: Mutex<Vec<Stream>>,
    browsers: Vec<Mutex<Option<Jmap>>>,
    /// When the server last had to hash each account's password.
    hashed: Vec<Mutex<Option<Instant>>>,
}

impl<'a> Clients<'a> {
    /// Returns programs that are not connected yet.
    pub(super) fn new(site: &Site, company: Company, library: &'a MessageGenerator) -> Result<Self> {
        Ok(Self {
            company,
            library,
            tls: any_certificate::config()?,
            password: site.password.clone(),
            address: site.address.clone(),
            entrances: site.entrances.clone(),
            desks: (0..company.actives()).map(|_| Mutex::default()).collect(),
            watchers: Mutex::default(),
            browsers: (0..company.web_users()).map(|_| Mutex::default()).collect(),
            hashed: (0..company.accounts()).map(|_| Mutex::default()).collect(),
        })
    }

    pub(super) fn address(&self, user: usize) -> String {
        self.company.address(&self.address, user)
    }

    /// Returns the node for a user or a stranger. It is always the same.
    pub(super) fn entrance(&self, number: usize) -> Entrance {
        self.entrances[number % self.entrances.len()]
    }

    /// Opens a connection with TLS from the user's own address.
    pub(super) fn connect(&self, user: usize, port: u16) -> Result<Wire> {
        connect(user, port, &self.tls)
    }

    pub(super) fn log_in(&self, user: usize) -> Result<Imap> {
        let is_hashed = self.cached_for(user).is_none();
        let imap = Imap::log_in_over(
            self.connect(user, self.entrance(user).imaps)?,
            &self.address(user),
            &self.password,
        )?;
        if let Some(hashed) = self.hashed.get(user).filter(|_| is_hashed) {
            *hashed.lock() = Some(Instant::now());
        }
        Ok(imap)
    }

    /// Returns how much longer the user's login stays in the server's cache.
    fn cached_for(&self, user: usize) -> Option<Duration> {
        LOGIN_CACHE.checked_sub(self.hashed.get(user)?.lock().as_ref()?.elapsed())
    }

    /// Logs these users in, so that their passwords need no hash during the next `time`. Waits for the end of
    /// cached logins that would expire meanwhile.
    pub(super) fn cache_logins(&self, users: &[usize], time: Duration) -> Result<()> {
        for _ in 0..10 {
            let uncached: Vec<_> = users.iter().filter(|user| self.cached_for(**user).is_none()).collect();
            each(uncached.len(), HELPERS, |at| self.log_in(*uncached[at])?.command("LOGOUT"))?;
            let left = users.iter().map(|user| self.cached_for(*user).unwrap_or_default());
            let Some(last) = left.filter(|left| *left < time).max() else { break };
            pause(last);
        }
        Ok(())
    }

    /// Interrupts the IDLE of the user's desktop program for `work`, which must leave INBOX selected. After an
    /// error, the program connects again.
    pub(super) fn at_desk<T>(&self, user: usize, work: impl FnOnce(&mut Imap) -> Result<T>) -> Result<T> {
        let mut desk = self.desks[user].lock();
        let mut imap = match desk.take() {
            Some(mut imap) => imap.done().map(|()| imap)?,
            None => self.open_inbox(user)?,
        };
        let result = work(&mut imap)?;
        imap.idle()?;
        *desk = Some(imap);
        Ok(result)
    }

    /// Passes the user's JMAP session to `work`.
    pub(super) fn in_browser(&self, user: usize, work: impl FnOnce(&mut Jmap) -> Result<()>) -> Result<()> {
        let mut browser = self.browsers[user].lock();
        if let Some(jmap) = browser.as_mut() {
            return work(jmap);
        }
        let port = self.entrance(user).jmap.context("the server has no JMAP")?;
        let tls = Arc::clone(&self.tls);
        work(browser.insert(Jmap::log_in(
            Box::new(move || connect(user, port, &tls)),
            &self.address(user),
            &self.password,
        )?))
    }

    /// Opens both connections of each desktop program.
    pub(super) fn connect_all(&self) -> Result<()> {
        each(self.company.actives(), HELPERS, |user| {
            self.at_desk(user, |_| Ok(()))?;
            let mut watcher = self.open_inbox(user)?;
            watcher.idle()?;
            self.watchers.lock().push(watcher.into_stream());
            Ok(())
        })
    }

    fn open_inbox(&self, user: usize) -> Result<Imap> {
        let mut imap = self.log_in(user)?;
        imap.select("INBOX")?;
        Ok(imap)
    }
}

fn connect(user: usize, port: u16, tls: &Arc<ClientConfig>) -> Result<Wire> {
    let source = Ipv4Addr::new(127, 1, (user / 250) as u8, (1 + user % 250) as u8);
    Wire::connect_from(source, port)?.start_tls(tls)
}

/// Calls `work` for each number below `count`, in order, on this many threads. Stops at the first error.
pub(super) fn each(count: usize, threads: usize, work: impl Fn(usize) -> Result<()> + Sync) -> Result<()> {
    let next = AtomicUsize::new(0);
    let worker = |_, ()| {
        let numbers = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
        numbers
            .take_while(|number| *number < count)
            .try_for_each(&work)
            .inspect_err(|_| next.store(count, Ordering::Relaxed))
    };
    run_workers(vec![(); threads], worker).map(drop)
}
