//! Greylisting: defers a suspicious message, so that the client must send it again. Most senders of spam
//! never retry. The greylist is shared by all nodes.

use std::net::IpAddr;
use std::time::Duration;

use sterna_gateway_net::ip_network::neighbourhood_key;
use sterna_gateway_smtp::codec::ReversePath;
use sterna_storage_kv::{Database, Transaction, idempotency};
use sterna_storage_types::{OperationId, Result, Timestamp, boxed};
use tokio::time::timeout;

use super::verdict::Verdict;

/// Spam score at or above which mail is greylisted, in tenths. One SPF failure or two weaker signals reach
/// this score.
const GREYLIST_SCORE_TENTHS: u32 = 20;
/// How long a greylisted client must wait. Senders of spam do not retry at all; other senders retry after
/// some minutes.
const GREYLIST_DELAY: Duration = Duration::from_secs(60);
/// Time within which a greylisted client must send the message again.
const GREYLIST_RETRY_WITHIN: Duration = Duration::from_secs(2 * 24 * 60 * 60);
/// How long a client that has retried in time is exempt from greylisting.
const GREYLIST_PASSED: Duration = Duration::from_secs(35 * 24 * 60 * 60);
/// Timeout for reading the greylist. After a timeout the message is accepted.
const GREYLIST_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns whether a message is suspicious: its spam score reaches the greylisting threshold, and neither SPF
/// nor DMARC confirms its sender.
pub fn is_suspicious(verdict: &Verdict) -> bool {
    !verdict.is_sender_confirmed && verdict.score_tenths >= GREYLIST_SCORE_TENTHS
}

/// Returns whether the client must send the message again. The greylist records the client's network instead
/// of its IP address, because large senders retry from another IP address. Returns `false` if the store is
/// unavailable.
#[boxed]
pub async fn must_wait(database: &Database, client: IpAddr, sender: &ReversePath) -> bool {
    let sender = sender.as_ref().map(|sender| sender.to_string().to_lowercase()).unwrap_or_default();
    let network = neighbourhood_key(client).to_string();
    // The labels are part of stored ids: do not rename them.
    let id = |label: &[u8]| OperationId::derived(&[label, network.as_bytes(), sender.as_bytes()]);
    let seen = id(b"greylist seen");
    let passed = id(b"greylist passed");
    let check = database.run(async |tx| check(tx, seen, passed).await);
    match timeout(GREYLIST_TIMEOUT, check).await {
        Ok(Ok(must_wait)) => must_wait,
        Ok(Err(error)) => {
            // Remedy: see the lines on storage.
            tracing::warn!(%error, "greylist not available, mail accepted without it");
            false
        }
        Err(_) => false,
    }
}

async fn check(tx: &mut Transaction, seen: OperationId, passed: OperationId) -> Result<bool> {
    if idempotency::load_result::<()>(tx, passed).await?.is_some() {
        return Ok(false);
    }
    let now = tx.now().await?;
    match idempotency::load_result::<Timestamp>(tx, seen).await? {
        None => {
            idempotency::store_result(tx, seen, now.plus(GREYLIST_RETRY_WITHIN), &now)?;
            Ok(true)
        }
        Some(first) if now.since(first) < GREYLIST_DELAY => Ok(true),
        Some(_) => {
            idempotency::store_result(tx, passed, now.plus(GREYLIST_PASSED), &())?;
            Ok(false)
        }
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_kv::MemoryEngine;

    use super::*;
    use crate::{Action, VirusScan};

    #[tokio::test]
    async fn greylisted_sender_passes_when_it_retries() {
        let database = Database::new(MemoryEngine::new());
        let sender: ReversePath = Some("bob@far.example".parse().expect("an address"));
        let waits = async |client: &str, sender: &ReversePath| {
            must_wait(&database, client.parse().expect("an address"), sender).await
        };
        assert!(waits("192.0.2.1", &sender).await);
        assert!(waits("192.0.2.1", &sender).await, "a retry before the delay must wait");
        database.advance_clock(GREYLIST_DELAY).await.expect("set");
        assert!(waits("198.51.100.1", &sender).await, "another network must wait");
        assert!(waits("192.0.2.1", &None).await, "another sender must wait");
        assert!(!waits("192.0.2.77", &sender).await, "a retry from the same network must pass");
        assert!(!waits("192.0.2.1", &sender).await, "the pass must be remembered");
    }

    #[test]
    fn only_suspicious_mail_is_greylisted() {
        let verdict = |score_tenths, is_sender_confirmed| Verdict {
            action: Action::Accept,
            reason: "x".into(),
            score_tenths,
            is_sender_confirmed,
            virus_scan: VirusScan::NotScanned,
        };
        for (score, is_confirmed, suspicious) in
            [(0, false, false), (15, false, false), (20, false, true), (70, false, true), (70, true, false)]
        {
            assert_eq!(is_suspicious(&verdict(score, is_confirmed)), suspicious, "{score} {is_confirmed}");
        }
    }
}
