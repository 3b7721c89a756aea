//! A site together with the company's mail programs.

use anyhow::Result;

use super::clients::{Clients, HELPERS, each};
use super::company::Company;
use super::cost::BACKGROUND;
use super::site::Site;
use crate::host::meter::wait_until_quiet;
use crate::scenarios::Bench;

/// Messages in a medium account of a small store.
const SMALL_STORE_MESSAGES: usize = 11;

pub(super) struct Office<'a> {
    // Declared first, so that the connections close before the server stops.
    pub(super) clients: Clients<'a>,
    pub(super) site: Site,
}

impl<'a> Office<'a> {
    /// Returns an office with programs that are not connected yet.
    pub(super) fn new(bench: Bench<'a>, site: Site) -> Result<Self> {
        let clients = Clients::new(&site, Company::of(bench.options.day.accounts), bench.library)?;
        Ok(Self { clients, site })
    }

    /// Makes a small store in a running site without mail, and connects the programs.
    pub(super) fn with_small_store(bench: Bench<'a>, site: Site) -> Result<Self> {
        let office = Self::new(bench, site)?;
        let clients = &office.clients;
        let is_sterna = office.site.is_sterna();
        if is_sterna {
            office.site.add_accounts(clients.company)?;
        }
        each(clients.company.actives(), HELPERS, |user| {
            if !is_sterna {
                clients.create_folders(user, &["Archive", "Drafts", "Junk", "Sent", "Trash"])?;
            }
            clients.add_old_mail(user, SMALL_STORE_MESSAGES * clients.company.weight(user), &[]).map(drop)
        })?;
        clients.connect_all()?;
        wait_until_quiet(&office.site.roots(), 5 * BACKGROUND);
        Ok(office)
    }
}
