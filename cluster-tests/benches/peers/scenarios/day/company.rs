//! The accounts of the company. Each domain has one large account, 74 medium and 425 small ones. The large and
//! medium ones are active: they have nearly all mail, and a desktop program that is always connected.

use rand::Rng as _;
use rand::rngs::SmallRng;

pub(super) const DOMAIN_ACCOUNTS: usize = 500;
/// Address of an account, unless a target has its own.
pub(super) const ADDRESS: &str = "user{user}@d{domain}.example.test";
const ACTIVE_RANKS: usize = 75;
/// Accounts of each domain that also use JMAP.
const WEB_RANKS: usize = 10;
/// A large account has this many times the mail of a medium one.
const LARGE_WEIGHT: usize = 15;

/// A user's number is its rank in its domain times `domains`, plus the number of its domain. So the large
/// accounts come first, and then the medium ones.
#[derive(Debug, Clone, Copy)]
pub(super) struct Company {
    pub(super) domains: usize,
}

impl Company {
    pub(super) fn of(accounts: usize) -> Self {
        Self { domains: accounts / DOMAIN_ACCOUNTS }
    }

    pub(super) fn accounts(self) -> usize {
        self.domains * DOMAIN_ACCOUNTS
    }

    /// Returns the number of active accounts.
    pub(super) fn actives(self) -> usize {
        self.domains * ACTIVE_RANKS
    }

    /// Returns the number of accounts that use JMAP. They are the first.
    pub(super) fn web_users(self) -> usize {
        self.domains * WEB_RANKS
    }

    /// Returns how much mail an active account has, compared with a medium one.
    pub(super) fn weight(self, user: usize) -> usize {
        if user < self.domains { LARGE_WEIGHT } else { 1 }
    }

    pub(super) fn domain_names(self) -> Vec<String> {
        (0..self.domains).map(|user| self.address(ADDRESS, user).split('@').skip(1).collect()).collect()
    }

    /// Fills in a pattern like [`ADDRESS`].
    pub(super) fn address(self, pattern: &str, user: usize) -> String {
        pattern.replace("{user}", &user.to_string()).replace("{domain}", &(user % self.domains).to_string())
    }

    /// Returns different recipients in one domain. Seven of ten are medium accounts, the others small ones.
    pub(super) fn recipients(self, count: usize, random: &mut SmallRng) -> Vec<usize> {
        let domain = random.random_range(0..self.domains);
        let mut users = Vec::new();
        while users.len() < count {
            let ranks = if random.random_bool(0.7) { 1..ACTIVE_RANKS } else { ACTIVE_RANKS..DOMAIN_ACCOUNTS };
            let user = random.random_range(ranks) * self.domains + domain;
            if !users.contains(&user) {
                users.push(user);
            }
        }
        users
    }
}
