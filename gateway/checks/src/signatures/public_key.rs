//! Fetches public keys from DNS, for signature verification (RFC 6376 §3.6.1).

use mail_auth::common::crypto::Algorithm;
use mail_auth::common::parse::TxtRecordParser;
use mail_auth::common::verify::DomainKey;
use sterna_gateway_net::dns::Resolver;
use tokio::time::{Instant, timeout_at};

use super::signature::SignatureResult;
use crate::tag_list::TagList;

/// Minimum length of RSA keys that verify signatures, in bits (RFC 8301 §3.2).
const RSA_KEY_BITS: usize = 1024;

/// What a signed message is used for (`s=` of a key).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Service {
    /// The message is delivered.
    Mail,
    /// The message is only read as a report, so keys for `tlsrpt` count too (RFC 8460 §3).
    Report,
}

/// The key that a signature needs.
#[derive(Clone, Copy)]
pub(super) struct KeyUse {
    pub(super) algorithm: Algorithm,
    pub(super) service: Service,
}

impl KeyUse {
    pub(super) fn mail(algorithm: Algorithm) -> Self {
        Self { algorithm, service: Service::Mail }
    }
}

/// A public key that is acceptable for verifying mail signatures.
pub(super) struct PublicKey {
    pub(super) key: DomainKey,
    /// Whether the domain of the signer's identity must equal the signing domain (`t=s`).
    pub(super) is_strict: bool,
}

/// Looks up the key of a signature. If the name has several records, returns the first one that is usable.
pub(super) async fn fetch(
    resolver: &Resolver,
    domain: &str,
    selector: &str,
    key_use: KeyUse,
    deadline: Instant,
) -> Result<PublicKey, SignatureResult> {
    let name = format!("{selector}._domainkey.{domain}");
    let Ok(Ok(records)) = timeout_at(deadline, resolver.txt(&name)).await else {
        return Err(SignatureResult::TempError("key not available"));
    };
    let mut failure = SignatureResult::PermError("no key");
    for record in records {
        match parse(&record, key_use) {
            Ok(key) => return Ok(key),
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

fn parse(record: &[u8], KeyUse { algorithm, service }: KeyUse) -> Result<PublicKey, SignatureResult> {
    let malformed = SignatureResult::PermError("malformed key");
    let tags = TagList::parse(record).ok_or(malformed)?;
    let has = |name: &str, values: &[&str]| {
        let listed = tags.compact(name);
        listed.is_none_or(|listed| {
            listed.split(':').any(|one| values.contains(&one.to_ascii_lowercase().as_str()))
        })
    };
    if tags.get("v").is_some_and(|version| version != "DKIM1") {
        return Err(malformed);
    }
    let is_for_service = has("s", &["*", "email"]) || service == Service::Report && has("s", &["tlsrpt"]);
    if !has("h", &["sha256"]) || !is_for_service {
        return Err(SignatureResult::PermError("key not for this use"));
    }
    let kind = tags.compact("k").filter(|kind| !kind.is_empty()).unwrap_or_else(|| "rsa".to_owned());
    let expected = if algorithm == Algorithm::Ed25519Sha256 { "ed25519" } else { "rsa" };
    if !kind.eq_ignore_ascii_case(expected) {
        return Err(SignatureResult::PermError("key of another type"));
    }
    let octets = tags.compact("p").ok_or(malformed)?;
    if octets.is_empty() {
        return Err(SignatureResult::PermError("key revoked"));
    }
    let key = DomainKey::parse(format!("k={expected}; p={octets}").as_bytes()).map_err(|_| malformed)?;
    // RFC 8301 §3.2.
    if expected == "rsa" && key.p.public_key_bits() < RSA_KEY_BITS {
        return Err(SignatureResult::PermError("key too short"));
    }
    let is_strict = tags.compact("t").is_some_and(|flags| flags.split(':').any(|flag| flag == "s"));
    Ok(PublicKey { key, is_strict })
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str = "11qYAYKxCrfVS/7TyWQHOg7hcvPapiMlrwIaaPcHURo=";

    #[test]
    fn unusual_keys_are_accepted() {
        for record in [
            format!("v=DKIM1; k=ed25519; p={KEY}"),
            format!("k=ed25519; p={KEY}"),
            format!("v=DKIM1;k=ed25519;s=*;p={KEY};"),
            format!("v=DKIM1; k=ed25519; s=email; t=s; n=a note; p={KEY}"),
            format!("v=DKIM1 ; k = ed25519 ; h=sha1:sha256 ; p = {} {}", &KEY[..10], &KEY[10..]),
            format!("p={}; k=ed25519", KEY.trim_end_matches('=')),
        ] {
            assert!(parse(record.as_bytes(), KeyUse::mail(Algorithm::Ed25519Sha256)).is_ok(), "{record}");
        }
    }

    #[test]
    fn unusable_keys_are_refused() {
        for (record, reason) in [
            (format!("v=DKIM2; k=ed25519; p={KEY}"), "malformed key"),
            ("v=DKIM1; k=ed25519; p=".to_owned(), "key revoked"),
            ("v=DKIM1; k=ed25519".to_owned(), "malformed key"),
            (format!("k=ed25519; s=tlsrpt; p={KEY}"), "key not for this use"),
            (format!("k=ed25519; h=sha1; p={KEY}"), "key not for this use"),
            (format!("k=rsa; p={KEY}"), "key of another type"),
            (format!("k=ed25519; p={KEY}; p={KEY}"), "malformed key"),
        ] {
            let result = parse(record.as_bytes(), KeyUse::mail(Algorithm::Ed25519Sha256)).err();
            assert_eq!(result, Some(SignatureResult::PermError(reason)), "{record}");
        }
    }
}
