//! Decides which password checks run first when more arrive than the node can hash (`docs/decisions/0023`).

use std::time::Instant;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use sterna_storage::directory::{Account, ScramVerifier};

use super::{LoginAttempt, Shared};
use crate::limits;
use crate::login::password::CheckPriority;
use crate::login::ranked_slots::{Likelihood, Rank};

impl Shared {
    /// Returns the priority of the attempt's password check, or `None` if the attempt was evicted from a full queue.
    pub(super) async fn priority(&self, claim: &LoginAttempt) -> Option<CheckPriority> {
        let (is_known, mut rank) = {
            let (mut throttle, now) = (self.throttle.lock(), Instant::now());
            (throttle.is_known(claim.attempt, now), throttle.rank(claim.attempt, now))
        };
        if is_known {
            return Some(CheckPriority::High);
        }
        if !self.passwords.is_contended() {
            return Some(CheckPriority::Low(rank));
        }
        // The throttle knows only the logins on this node since the node started. The stored logins cover all
        // nodes.
        if let Some(account) = &claim.account
            && self.recent_logins.has_source(account.id, claim.source).await
        {
            return Some(CheckPriority::High);
        }
        if self.stores_scram_keys
            && rank.likelihood == Likelihood::Unlikely
            && rank.failures < limits::SCREENED_ATTEMPTS
        {
            rank.likelihood = self.screen(claim, rank).await?;
        }
        Some(CheckPriority::Low(rank))
    }

    /// Compares the password with the account's SCRAM keys, which takes about a tenth of the time of a
    /// password hash. Returns `None` if the attempt was evicted.
    ///
    /// Keys are derived from the password even if the account has no stored keys or does not exist, so that
    /// the response time does not reveal either case.
    async fn screen(&self, claim: &LoginAttempt, rank: Rank) -> Option<Likelihood> {
        let account = claim.account.as_deref();
        let salt = account.and_then(|account| self.directory.scram_salt_of(&account.address));
        let priority = CheckPriority::Low(Rank { likelihood: Likelihood::Unscreened, ..rank });
        let derived =
            self.passwords.scram_verifier(claim.prepared.clone(), salt.unwrap_or_default(), priority);
        let derived = derived.await.ok()?;
        let is_match = account.is_some_and(|account| self.has_keys(account, &derived));
        Some(if is_match { Likelihood::Likely } else { Likelihood::Unlikely })
    }

    /// Returns whether `derived` equals the stored keys of the account's password or of its temporary password.
    fn has_keys(&self, account: &Account, derived: &ScramVerifier) -> bool {
        let temporary = account.temporary_password.as_ref().map(|password| &password.hash);
        (account.password_hash.iter().chain(temporary))
            .filter_map(|hash| self.directory.open_scram_keys(&account.address, account.scram_keys_of(hash)?))
            .any(|stored| verify_slices_are_equal(stored.keys.expose(), derived.keys.expose()).is_ok())
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use futures::StreamExt as _;
    use futures::stream::FuturesUnordered;
    use sterna_storage::directory::{Directory, NewAccount, NewDomain};
    use sterna_storage::kv::{Database, MemoryEngine};
    use sterna_storage::types::Secret;

    use super::*;
    use crate::login::{Authenticator, LoginConfig};

    /// Returns an authenticator that has never seen a login. Its directory contains ann@a.example with the
    /// password `right`.
    async fn restarted_node() -> Authenticator {
        let directory = Directory::open(Database::new(MemoryEngine::new())).await.expect("opens");
        let directory = directory.with_cluster_key(Secret::new([7; 32]));
        let config = LoginConfig { hash_memory_kib: 64, hash_passes: 1, ..LoginConfig::default() };
        let authenticator = Authenticator::new(directory.clone(), &config).expect("valid costs");
        directory.create_domain(NewDomain::named("a.example".parse().expect("name"))).await.expect("made");
        let address = "ann@a.example".parse().expect("address");
        let stored = authenticator.store(&address, "right").await.expect("hashes");
        let new = NewAccount { password_hash: Some(stored.hash), ..NewAccount::at(address) };
        let ann = directory.create_account(new, async |_, _| Ok(())).await.expect("made");
        let add_keys = |account: &mut Account| {
            account.scram.extend(stored.scram.clone());
            Ok(())
        };
        directory.update_account(ann.id, add_keys).await.expect("updated");
        authenticator
    }

    #[tokio::test]
    async fn only_right_password_passes_screening() {
        let node = restarted_node().await;
        let held = node.shared.passwords.hold_low_slots().await;
        let mut ranked = FuturesUnordered::new();
        for (number, (login, password)) in (1..).zip([("ann", "wrong"), ("bob", "right"), ("ann", "right")]) {
            let source = Ipv4Addr::new(10, 0, number, 1).into();
            let claim = node.claim(login, &Secret::new(password.to_owned()), source).await.expect("usable");
            let shared = &node.shared;
            let mut priority = Box::pin(async move { (number, shared.priority(&claim).await) });
            assert!(
                futures::poll!(&mut priority).is_pending(),
                "screening uses the slots of unknown clients"
            );
            ranked.push(priority);
        }
        drop(held);
        while let Some((number, priority)) = ranked.next().await {
            let likelihood = if number == 3 { Likelihood::Likely } else { Likelihood::Unlikely };
            assert_eq!(
                priority,
                Some(CheckPriority::Low(Rank { likelihood, failures: 0 })),
                "attempt {number}"
            );
        }
    }

    #[tokio::test]
    async fn source_with_many_failures_is_not_screened() {
        let node = restarted_node().await;
        let (source, right) = (Ipv4Addr::new(10, 0, 0, 1).into(), Secret::new("right".to_owned()));
        for number in 0..limits::SCREENED_ATTEMPTS {
            assert!(node.verify_now(&format!("nobody{number}"), &right, source).await.is_err());
        }
        let _held = node.shared.passwords.hold_low_slots().await;
        let claim = node.claim("ann", &right, source).await.expect("usable");
        let rank = Rank { likelihood: Likelihood::Unlikely, failures: limits::SCREENED_ATTEMPTS };
        assert_eq!(node.shared.priority(&claim).await, Some(CheckPriority::Low(rank)));
    }
}
