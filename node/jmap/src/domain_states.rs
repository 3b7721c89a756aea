//! The part of the state of Principals that a domain's accounts and groups decide. It is a hash of what users see of
//! them, so it is the same on every node, and shows nothing of other domains.

use std::collections::HashMap;

use parking_lot::Mutex;
use sterna_storage_directory::{Account, Directory};
use sterna_storage_types::{DomainId, Result, Timestamp};

/// Maximum accounts, and maximum groups, that a query searches. Others are found by their whole address.
pub(crate) const SEARCHED_PRINCIPALS: usize = 10_000;
/// Number of addresses that a query reads from the directory at once.
pub(crate) const PAGE_ADDRESSES: usize = 500;
/// Interval at which the state of a domain with more Principals than are searched changes by itself.
const LARGE_DOMAIN_SECONDS: i64 = 3600;

/// Remembers the hashes until the directory changes.
#[derive(Default)]
pub(crate) struct DomainStates(Mutex<Known>);

#[derive(Default)]
struct Known {
    directory_version: u64,
    domains: HashMap<DomainId, Listing>,
}

#[derive(Clone)]
struct Listing {
    hash: String,
    is_complete: bool,
}

impl DomainStates {
    /// Returns the state of the user's domain.
    pub(crate) async fn of(&self, directory: &Directory, user: &Account) -> Result<String> {
        let version = directory.version();
        let known = {
            let known = self.0.lock();
            known.domains.get(&user.domain).filter(|_| known.directory_version == version).cloned()
        };
        let Listing { hash, is_complete } = match known {
            Some(listing) => listing,
            None => self.keep(version, user.domain, list(directory, user).await?),
        };
        let period = (!is_complete).then(|| Timestamp::now().as_secs() / LARGE_DOMAIN_SECONDS);
        Ok(format!("{hash} {period:?}"))
    }

    fn keep(&self, directory_version: u64, domain: DomainId, listing: Listing) -> Listing {
        let mut known = self.0.lock();
        if known.directory_version != directory_version {
            *known = Known { directory_version, domains: HashMap::new() };
        }
        known.domains.insert(domain, listing.clone());
        listing
    }
}

async fn list(directory: &Directory, user: &Account) -> Result<Listing> {
    let domain = user.address.domain();
    let mut listing = Listing { hash: String::new(), is_complete: true };
    for is_group in [false, true] {
        let mut after = None;
        for _ in 0..SEARCHED_PRINCIPALS / PAGE_ADDRESSES {
            let shown: Vec<(u64, String, String, bool)> = if is_group {
                let page = directory.groups(domain, after.as_deref(), PAGE_ADDRESSES).await?;
                after = page.next;
                page.items
                    .iter()
                    .map(|one| (one.id, one.address.to_string(), one.name.clone(), true))
                    .collect()
            } else {
                let page = directory.accounts(domain, after.as_deref(), PAGE_ADDRESSES).await?;
                after = page.next;
                page.items
                    .iter()
                    .map(|one| (one.id.0, one.address.to_string(), one.name.clone(), one.shared))
                    .collect()
            };
            let text = serde_json::to_vec(&(&listing.hash, shown)).unwrap_or_default();
            listing.hash = blake3::hash(&text).to_hex().to_string();
            if after.is_none() {
                break;
            }
        }
        listing.is_complete &= after.is_none();
    }
    Ok(listing)
}
