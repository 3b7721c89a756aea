//! Mailbox names as a user sees them. Mailboxes of accounts other than the user's own are listed below one of
//! two roots (RFC 2342). `Other Users/ann@example.org/INBOX` is Ann's INBOX, and
//! `Shared/support@example.org/INBOX` is the INBOX of a team.

use std::fmt;

use sterna_storage_directory::Account;
use sterna_storage_mail::mailstore::MailboxName;
use sterna_storage_types::{AccountId, Address};

/// Root of the names of other users' mailboxes.
pub const OTHER_USERS: &str = MailboxName::OTHER_USERS;

/// Root of the names of shared mailboxes, which belong to teams.
pub const SHARED: &str = MailboxName::SHARED;

/// A mailbox of an account, as its owner or another user sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MailboxPath {
    /// The account that owns the mailbox.
    pub account: AccountId,
    /// The prefix in front of `name`, such as `Other Users/ann@example.org/`; empty for the user's own
    /// mailboxes.
    prefix: Box<str>,
    /// The name within the account.
    pub name: MailboxName,
}

impl MailboxPath {
    /// A mailbox of the user's own account.
    pub fn own(account: AccountId, name: MailboxName) -> Self {
        Self { account, prefix: "".into(), name }
    }

    /// A mailbox of another account.
    pub fn shared(owner: &Account, name: MailboxName) -> Self {
        Self { account: owner.id, prefix: prefix(owner).into(), name }
    }

    /// Whether the mailbox belongs to an account other than the user's.
    pub fn is_shared(&self) -> bool {
        !self.prefix.is_empty()
    }

    /// Whether the user can have per-user `\Seen` flags in this mailbox. In a team's mailbox, all members
    /// share the same flags.
    pub fn allows_own_seen(&self) -> bool {
        self.prefix.starts_with(OTHER_USERS)
    }

    /// Returns the prefix in front of the mailbox's name.
    pub fn prefix(&self) -> &str {
        &self.prefix
    }
}

impl fmt::Display for MailboxPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.prefix, self.name)
    }
}

/// Returns the prefix under which other users see the mailboxes of an account.
pub fn prefix(owner: &Account) -> String {
    let address = owner.address.to_string().replace('%', "%25").replace('/', "%2F");
    format!("{}/{address}/", root(owner))
}

/// Returns the root under which other users see the mailboxes of an account.
pub fn root(owner: &Account) -> &'static str {
    if owner.shared { SHARED } else { OTHER_USERS }
}

/// Splits a name such as `Other Users/ann@example.org/INBOX` into the owner's address (`None` if it is
/// malformed) and the rest, which may be empty. Returns `None` for names in the user's own account. Those
/// names may also start with `Other Users` or `Shared`, but their second level cannot be an address.
pub fn split_shared(text: &str) -> Option<(Option<Address>, &str)> {
    let below = [OTHER_USERS, SHARED].iter().find_map(|root| text.strip_prefix(root)?.strip_prefix('/'))?;
    let (address, rest) = below.split_once('/').unwrap_or((below, ""));
    let is_address = address.contains('@');
    is_address.then(|| (address.replace("%2F", "/").replace("%25", "%").parse().ok(), rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_others_contain_an_address() {
        let split = |text| {
            let (address, rest) = split_shared(text)?;
            Some((address.map(|address: Address| address.to_string()), rest))
        };
        let ann = Some("ann@a.example".to_owned());
        assert_eq!(split("Other Users/ann@a.example/INBOX/x"), Some((ann.clone(), "INBOX/x")));
        assert_eq!(split("Other Users/ann@a.example"), Some((ann, "")));
        assert_eq!(split("Other Users/a%2Fb%25@a.example/x"), Some((Some("a/b%@a.example".to_owned()), "x")));
        assert_eq!(split("Shared/it@a.example/x"), Some((Some("it@a.example".to_owned()), "x")));
        assert_eq!(split("Other Users/@/x"), Some((None, "x")));
        for own in ["Other Users", "Other Users/plans", "Other Usersann@a.example/x", "x/ann@a.example"] {
            assert_eq!(split(own), None, "{own}");
        }
    }
}
