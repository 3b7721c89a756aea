//! Checks whether the account of an open session is still valid: sessions of all protocols end when the
//! account is deleted or disabled, when its password changes, or when it becomes a shared mailbox.

use std::sync::Arc;

use sterna_storage::directory::{Account, Directory, MaybeStale};

/// Result of the check.
pub enum SessionValidity {
    /// The session continues, with this account record.
    Valid(Arc<Account>),
    /// The session must end.
    Revoked,
    /// The account could not be read, or only a replica that may be outdated was available. The session
    /// continues.
    Unknown,
}

/// Reads the account again. While the node has no quorum, the account comes from the local replica, which may
/// be older than the account record that the session holds. For that reason a session is never ended on the
/// basis of the local replica.
pub async fn check(directory: &Directory, known: &Arc<Account>) -> SessionValidity {
    match directory.account_of_enabled_domain(known.id).await {
        Ok(MaybeStale { found: Some(found), is_current }) if is_good(&found, known) => {
            SessionValidity::Valid(if is_current { found } else { known.clone() })
        }
        Ok(MaybeStale { is_current: true, .. }) => SessionValidity::Revoked,
        Ok(MaybeStale { is_current: false, .. }) => SessionValidity::Unknown,
        Err(error) => {
            tracing::warn!(%error, account = %known.id, "cannot check the account of a session");
            SessionValidity::Unknown
        }
    }
}

fn is_good(found: &Account, known: &Account) -> bool {
    found.may_log_in() && password(found) == password(known) && found.session_epoch == known.session_epoch
}

fn password(account: &Account) -> Option<&str> {
    account.password_hash.as_ref().map(|hash| hash.expose().as_str())
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};
    use std::time::{Duration, Instant};

    use sterna_storage::Error;
    use sterna_storage::directory::{NewAccount, NewDomain};
    use sterna_storage::kv::testing::intercepted::InterceptedEngine;
    use sterna_storage::kv::{Database, MemoryEngine};
    use sterna_storage::types::Secret;

    use super::*;

    #[tokio::test]
    async fn session_newer_than_local_replica_stays_open() {
        let is_silent = Arc::<AtomicBool>::default();
        let silent = is_silent.clone();
        let engine = InterceptedEngine::with_sync_hook(MemoryEngine::new(), move |_| {
            match silent.load(Ordering::SeqCst) {
                true => Err(Error::Unavailable("nobody answers".into())),
                false => Ok(()),
            }
        });
        let directory = Directory::open(Database::new(engine.clone())).await.expect("opens");
        directory.create_domain(NewDomain::named("a.example".parse().expect("name"))).await.expect("made");
        let new = NewAccount::at("ann@a.example".parse().expect("address"));
        let ann = directory.create_account(new, async |_, _| Ok(())).await.expect("made");
        let password_hash = Some(Secret::new("another".to_owned()));
        let other = Arc::new(Account { password_hash, ..Account::clone(&ann) });
        assert!(matches!(check(&directory, &ann).await, SessionValidity::Valid(_)));
        assert!(matches!(check(&directory, &other).await, SessionValidity::Revoked));
        engine.freeze_replica().await.expect("reads");
        is_silent.store(true, Ordering::SeqCst);
        let is_current =
            async || directory.account_of_enabled_domain(ann.id).await.expect("reads").is_current;
        let begun = Instant::now();
        while is_current().await {
            assert!(begun.elapsed() < Duration::from_secs(60), "the outage was not detected within 60 s");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        assert!(matches!(check(&directory, &ann).await, SessionValidity::Valid(_)));
        assert!(matches!(check(&directory, &other).await, SessionValidity::Unknown));
    }
}
