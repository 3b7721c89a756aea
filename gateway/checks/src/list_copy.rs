//! Judges the copy that a mailing list sends, as the members' servers will judge it.

use bytes::Bytes;
use sterna_gateway_net::dns::Resolver;
use sterna_storage_types::{DomainName, Timestamp, boxed};
use tokio::time::{Instant, timeout};

use crate::dmarc::{self, DmarcOutcome, Identifier};
use crate::gather::{AUTHOR_DOMAINS, DMARC_TIMEOUT, author_domains};
use crate::signatures::{Service, SignatureResult, verify_dkim};

/// Returns whether a policy of quarantine or reject hits the copy, once the domain `list` has signed it. A
/// policy or a key that cannot be looked up counts as absent.
#[boxed]
pub async fn fails_dmarc(resolver: &Resolver, copy: Bytes, list: &DomainName, now: Timestamp) -> bool {
    let mut signers = vec![signer(list.as_str().to_owned())];
    let mut protected = Vec::new();
    for author in author_domains(&copy).into_iter().take(AUTHOR_DOMAINS) {
        if author != *list && evaluate(resolver, &author, &[]).await.is_protected {
            protected.push(author);
        }
    }
    if protected.is_empty() {
        return false;
    }
    let signatures = verify_dkim(resolver, &copy, Service::Mail, now, Instant::now() + DMARC_TIMEOUT).await;
    signers.extend(
        signatures
            .into_iter()
            .filter(|one| one.result == SignatureResult::Pass)
            .map(|one| signer(one.domain)),
    );
    for author in &protected {
        if !evaluate(resolver, author, &signers).await.is_aligned {
            return true;
        }
    }
    false
}

fn signer(domain: String) -> Identifier {
    Identifier { domain, is_spf: false, is_confirmed: Some(true) }
}

async fn evaluate(resolver: &Resolver, author: &DomainName, signers: &[Identifier]) -> DmarcOutcome {
    timeout(DMARC_TIMEOUT, dmarc::evaluate(resolver, author, signers)).await.unwrap_or_default()
}
