//! Warns before an installation outgrows a fixed limit, and when it has (`docs/operate/sizing.md`).

use sterna_node_api::finding::{Finding, State};
use sterna_node_api::text;

/// Use of a limit from which the doctor warns, in percent.
const NEAR_PERCENT: usize = 80;

/// A limit that grows tight with the number of users or domains.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ceiling {
    /// The memory of a company's address book.
    CompanyBook,
    /// The entries of one LDAP search.
    SyncEntries,
    /// The certificates for automatic names.
    AutomaticNames,
    /// A node's watches for push subscriptions.
    PushWatches,
    /// A node's cache of the directory.
    DirectoryCache,
}

impl Ceiling {
    /// Returns a finding if the limit is nearly or fully used.
    pub fn check(self, subject: &str, percent: usize) -> Option<Finding> {
        if percent < NEAR_PERCENT {
            return None;
        }
        let (check, beyond, cure) = match self {
            Self::CompanyBook => (
                text!("company's address book"),
                text!(
                    "beyond it, the last addresses are missing from the book and from searches for colleagues"
                ),
                text!("hide accounts and groups that nobody looks up, or move some to another domain"),
            ),
            Self::SyncEntries => (
                text!("entries of a sync"),
                text!("beyond it, the sync fails"),
                text!("see the page Directory, or `sterna sync status`"),
            ),
            Self::AutomaticNames => (
                text!("automatic certificates"),
                text!("beyond it, further names for autoconfig, autodiscover and MTA-STS get no certificate"),
                text!("list names in [[acme.domain]], up to 100 for each certificate"),
            ),
            Self::PushWatches => (
                text!("push subscriptions"),
                text!("beyond it, notifications come up to a minute late"),
                text!("add nodes"),
            ),
            Self::DirectoryCache => (
                text!("directory cache"),
                text!("beyond it, more lookups read the database"),
                text!("allow for the load on the database: see docs/operate/sizing.md"),
            ),
        };
        // A full cache loses nothing. The use of a sync is an estimate, and its failure has a finding of its own.
        let is_harmful = percent >= 100 && !matches!(self, Self::DirectoryCache | Self::SyncEntries);
        let state = if is_harmful { State::Problem } else { State::Optional };
        let text = text!("{percent} % of the limit is in use", percent).then(beyond);
        Some(Finding::new(subject, &check, state, text).with_values(["ceiling"]).with_cure(cure))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ceiling_is_reported_before_it_is_reached() {
        let check = |percent| Ceiling::CompanyBook.check("a.example", percent);
        assert_eq!(check(79), None);
        let [near, nearer, full] = [80, 99, 100].map(|percent| check(percent).expect("a finding"));
        assert_eq!((near.state, full.state), (State::Optional, State::Problem));
        assert!(near.id == nearer.id && near.id != full.id, "growth alone must not change the id");
        assert!(near.text.starts_with("80 % of the limit is in use: beyond it"), "{}", near.text);
        assert_eq!(Ceiling::DirectoryCache.check("server", 100).map(|one| one.state), Some(State::Optional));
    }
}
