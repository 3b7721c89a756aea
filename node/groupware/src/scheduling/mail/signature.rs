//! Authenticates mail that this system has not checked on arrival. The server in front of it may have passed a forged
//! From, and SPF says nothing about a relay, so only a DKIM signature counts.

use std::time::Duration;

use bytes::Bytes;
use sterna_gateway_checks::dmarc::{self, DmarcResult, Identifier};
use sterna_gateway_checks::signatures::{Service, SignatureResult, verify_dkim};
use sterna_gateway_delivery::deliver::invitations::only_author;
use sterna_gateway_message::header;
use sterna_gateway_net::dns::Resolver;
use sterna_storage_types::{Address, Timestamp};
use tokio::time::{Instant, timeout_at};

/// Timeout for all lookups. It is well below the time for which a task is claimed.
const LOOKUPS_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns whether a signature of the message is aligned with `author`, as DMARC judges it, or `None` if a lookup has
/// failed. `arrived` is compared with the expiry of signatures.
pub(super) async fn is_signed_by(
    resolver: &Resolver,
    message: &Bytes,
    author: &Address,
    arrived: Timestamp,
) -> Option<bool> {
    if only_author(&message[..header::length(message)]).as_ref() != Some(author) {
        return Some(false);
    }
    let deadline = Instant::now() + LOOKUPS_TIMEOUT;
    let mut has_failed = false;
    let mut signers = Vec::new();
    for signature in verify_dkim(resolver, message, Service::Mail, arrived, deadline).await {
        has_failed |= matches!(signature.result, SignatureResult::TempError(_));
        if signature.result == SignatureResult::Pass {
            signers.push(Identifier { domain: signature.domain, is_spf: false, is_confirmed: Some(true) });
        }
    }
    if !signers.is_empty() {
        let outcome =
            timeout_at(deadline, dmarc::evaluate(resolver, author.domain(), &signers)).await.ok()?;
        if outcome.is_aligned {
            return Some(true);
        }
        has_failed |= outcome.result == DmarcResult::TempError;
    }
    (!has_failed).then_some(false)
}
