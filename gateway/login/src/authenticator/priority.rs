//! Decides which password checks run first when more arrive than the node can hash
//! (`docs/develop/decisions.md#logins`).

use std::time::Instant;

use sterna_storage_mail::mailstore::LoginHistory;

use super::{LoginAttempt, Shared};
use crate::password::CheckPriority;
use crate::ranked_slots::Likelihood;
use crate::recent_logins::{KNOWN_SOURCE_TIMEOUT, has_source};

/// A password that matches the account's stored hint is checked with a higher priority, but only while fewer
/// than this many attempts from the client's source have been unsuccessful.
const STORED_HINT_FAILURES: usize = 5;

impl Shared {
    /// Returns the priority of the attempt's password check.
    pub(super) async fn priority(&self, attempt: &LoginAttempt) -> CheckPriority {
        let (is_known, mut rank) = {
            let mut throttle = self.throttle.lock();
            let now = Instant::now();
            (throttle.is_known(attempt.keys, now), throttle.rank(attempt.keys, now))
        };
        if is_known {
            return CheckPriority::High;
        }
        if !self.passwords.is_contended() {
            return CheckPriority::Low(rank);
        }
        // The throttle knows only the logins on this node since the node started. The history covers all
        // nodes.
        let history = match &attempt.account {
            Some(account) => {
                self.recent_logins.history(account.id, KNOWN_SOURCE_TIMEOUT).await.unwrap_or_default()
            }
            None => LoginHistory::default(),
        };
        if has_source(&history, attempt.source) {
            return CheckPriority::High;
        }
        // A login name without a stored hint is treated as if its hint were 0. A wrong password therefore has
        // the same chance of matching for every name, and response times do not reveal which accounts exist.
        let matches = attempt.stored_hint == Some(history.password_hint.unwrap_or(0));
        if matches && rank.failures < STORED_HINT_FAILURES {
            rank.likelihood = rank.likelihood.min(Likelihood::Possible);
        }
        CheckPriority::Low(rank)
    }
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr};

    use sterna_storage_bodies::{BodyStore, BodyStoreConfig};
    use sterna_storage_directory::{Directory, NewAccount, NewDomain};
    use sterna_storage_kv::shards::Shards;
    use sterna_storage_kv::{Database, MemoryEngine};
    use sterna_storage_mail::mailstore::{MailStore, MailStoreConfig};
    use sterna_storage_types::Secret;
    use tokio_util::sync::CancellationToken;

    use super::*;
    use crate::protocol::Protocol;
    use crate::sasl::Accepted;
    use crate::{Authenticator, LoginConfig};

    const HOME: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));
    const ELSEWHERE: IpAddr = IpAddr::V4(Ipv4Addr::new(198, 51, 100, 1));

    /// The stores of a cluster with the account ann@a.example, which has the password `right`.
    struct Cluster {
        directory: Directory,
        store: MailStore,
        _folder: tempfile::TempDir,
    }

    impl Cluster {
        async fn new() -> Self {
            let folder = tempfile::tempdir().expect("a folder");
            let db = Database::new(MemoryEngine::new());
            let objects = BodyStore::local_folder(folder.path()).await.expect("a folder");
            let bodies =
                BodyStore::open(db.clone(), objects, Secret::new([7; 32]), BodyStoreConfig::default());
            let store = MailStore::new(db.clone(), bodies.await.expect("opens"), MailStoreConfig::default());
            let directory = Directory::open(db).await.expect("opens").with_cluster_key(Secret::new([8; 32]));
            directory
                .create_domain(NewDomain::named("a.example".parse().expect("name")))
                .await
                .expect("made");
            let cluster = Self { directory, store, _folder: folder };
            let hash = cluster.node(true).await.passwords().hash("right").await.expect("hashes");
            let address = "ann@a.example".parse().expect("address");
            let new = NewAccount { password_hash: Some(hash), ..NewAccount::at(address) };
            let mailboxes = |id, domain| cluster.store.init_account(id, domain);
            cluster.directory.create_account(new, mailboxes).await.expect("made");
            cluster
        }

        /// Starts a node that can read the stored logins.
        async fn node(&self, stored_hints: bool) -> Authenticator {
            let config =
                LoginConfig { hash_memory_kib: 64, hash_passes: 1, stored_hints, ..LoginConfig::default() };
            let node = Authenticator::new(self.directory.clone(), &config).expect("valid costs");
            drop(node.recent_logins().worker(self.store.clone()));
            node
        }

        /// Logs in on a node, and shuts that node down. Returns the stored hint.
        async fn log_in(&self, stored_hints: bool) -> Option<u8> {
            let node = self.node(stored_hints).await;
            let password = Secret::new("right".to_owned());
            let (ann, credential) =
                node.verify("ann", &password, HOME, Protocol::Imap).await.expect("logs in");
            node.login_ended(Protocol::Imap, HOME, &Ok(Accepted::Account(ann.clone(), credential)));
            let stop = CancellationToken::new();
            stop.cancel();
            node.recent_logins().worker(self.store.clone()).run(Shards::all(), stop).await;
            self.store.login_history(ann.id).await.expect("reads").password_hint
        }
    }

    /// Returns whether the stored hint favours this attempt while password checks are waiting.
    async fn is_favoured(node: &Authenticator, login: &str, password: &str) -> bool {
        let _held = node.shared.passwords.hold_low_slots().await;
        let attempt =
            node.login_attempt(login, &Secret::new(password.to_owned()), ELSEWHERE).await.expect("usable");
        matches!(node.shared.priority(&attempt).await, CheckPriority::Low(rank) if rank.likelihood == Likelihood::Possible)
    }

    #[tokio::test]
    async fn stored_hint_favours_owner_on_other_nodes() {
        let cluster = Cluster::new().await;
        assert!(
            cluster.log_in(true).await.is_some_and(|hint| hint != 0),
            "the hint must not be 0, which matches even if no hint is stored"
        );
        let node = cluster.node(true).await;
        assert!(is_favoured(&node, "ann", "right").await);
        for login in ["ann", "nobody"] {
            let mut favoured = 0;
            for number in 0..1_600 {
                favoured += usize::from(is_favoured(&node, login, &format!("guess {number}")).await);
            }
            assert!((60..140).contains(&favoured), "{favoured} of 1,600 guesses for {login}");
        }
        for number in 0..STORED_HINT_FAILURES {
            let wrong = Secret::new("wrong".to_owned());
            assert!(node.verify_now(&format!("nobody{number}"), &wrong, ELSEWHERE).await.is_err());
        }
        assert!(!is_favoured(&node, "ann", "right").await, "the source has failed too often");
    }

    #[tokio::test]
    async fn hints_are_neither_stored_nor_used_by_default() {
        let cluster = Cluster::new().await;
        let stored_hints = LoginConfig::default().stored_hints;
        assert_eq!(cluster.log_in(stored_hints).await, None);
        assert!(cluster.log_in(true).await.is_some());
        assert!(!is_favoured(&cluster.node(stored_hints).await, "ann", "right").await);
    }
}
