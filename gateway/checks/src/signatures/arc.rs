//! Verifies ARC chains (RFC 8617 §5.2). A chain records the authentication results of earlier servers, and
//! proves that none of these results was altered.

use bytes::Bytes;
use futures::future::join_all;
use mail_auth::common::crypto::Algorithm;
use mail_auth::dkim::Canonicalization;
use sterna_gateway_message::{header, offload};
use sterna_gateway_net::dns::Resolver;
use sterna_storage_types::{CompactSort, Timestamp, boxed};
use tokio::time::Instant;

use super::message::{RawField, SignedMessage, without_signature};
use super::public_key::{self, PublicKey};
use super::signature::{self, Signature, SignatureResult};
use crate::tag_list::TagList;

/// Maximum number of sets in a chain (RFC 8617 §4.2.1).
const SETS: usize = 50;
/// Names of the fields of a set, in lower case: results, signature, seal.
const FIELDS: [&str; 3] = ["arc-authentication-results", "arc-message-signature", "arc-seal"];

/// Result for a chain (RFC 8617 §4.4).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ArcResult {
    /// The message has no chain.
    #[default]
    None,
    /// All ARC sets are intact, and the message is unchanged since the last server sealed it.
    Pass,
    /// The chain is broken.
    Fail(&'static str),
    /// A key could not be looked up.
    TempError,
}

/// A chain and its result.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ArcChain {
    /// The result.
    pub result: ArcResult,
    /// The domain that sealed last; empty without a chain.
    pub sealer: String,
    /// The results that the last sealer recorded. This is the text after the instance tag in that sealer's
    /// ARC-Authentication-Results field.
    pub sealed_results: String,
}

/// An ARC set: the three fields that one server has added.
#[derive(Clone)]
struct Set {
    results: Vec<u8>,
    signature: Signature,
    seal: Seal,
}

#[derive(Clone)]
struct Seal {
    algorithm: Algorithm,
    value: Vec<u8>,
    domain: String,
    selector: String,
}

/// Verifies the chain of a message. The expiry time of the last signature is compared with `now`. The result
/// is `temperror` if a key lookup has not finished by the deadline.
#[boxed]
pub async fn verify(resolver: &Resolver, message: &Bytes, now: Timestamp, deadline: Instant) -> ArcChain {
    if !has_chain(message) {
        return ArcChain::default();
    }
    let sets = match sets(&SignedMessage::new(message), now) {
        Ok(sets) => sets,
        Err(reason) => return ArcChain { result: ArcResult::Fail(reason), ..ArcChain::default() },
    };
    let Some(last) = sets.last() else { return ArcChain::default() };
    let chain = ArcChain {
        result: ArcResult::None,
        sealer: last.seal.domain.clone(),
        sealed_results: sealed_results(&last.results),
    };
    let Signature { domain, selector, algorithm, .. } = &last.signature;
    let message_key =
        public_key::fetch(resolver, domain, selector, public_key::KeyUse::mail(*algorithm), deadline);
    let seal_keys = join_all(sets.iter().map(|Set { seal, .. }| {
        public_key::fetch(
            resolver,
            &seal.domain,
            &seal.selector,
            public_key::KeyUse::mail(seal.algorithm),
            deadline,
        )
    }));
    let (message_key, seal_keys) = tokio::join!(message_key, seal_keys);
    let verified =
        offload::run(message.clone(), move |message| verify_sets(message, &sets, message_key, seal_keys));
    let result = match verified.await {
        Ok(Ok(())) => ArcResult::Pass,
        Ok(Err(SignatureResult::TempError(_))) | Err(_) => ArcResult::TempError,
        Ok(Err(error)) => ArcResult::Fail(error.name().1.unwrap_or("invalid")),
    };
    ArcChain { result, ..chain }
}

/// Returns whether the message has ARC fields. Most messages have none, and then the field index need not be
/// built.
fn has_chain(message: &[u8]) -> bool {
    let mut fields = header::fields(&message[..header::length(message)]);
    fields.any(|field| FIELDS.iter().any(|name| field.is(name)))
}

type FetchedKey = Result<PublicKey, SignatureResult>;

/// Verifies the last ARC-Message-Signature, then all seals.
fn verify_sets(
    message: &[u8],
    sets: &[Set],
    message_key: FetchedKey,
    seal_keys: Vec<FetchedKey>,
) -> Result<(), SignatureResult> {
    let mut message = SignedMessage::new(message);
    let fields = |name: &str| by_instance(message.fields(name));
    let [results, signatures, seals] = FIELDS.map(fields);
    if let (Some(last), Some(own)) = (sets.last(), signatures.last()) {
        match message.verify(&last.signature, *own, &message_key?) {
            SignatureResult::Pass => {}
            error => return Err(error),
        }
    }
    for (position, (set, key)) in sets.iter().zip(seal_keys).enumerate() {
        let unsigned = without_signature(seals[position].1);
        let mut covered: Vec<RawField<'_>> =
            (0..=position).flat_map(|one| [results[one], signatures[one], seals[one]]).collect();
        if let Some(own) = covered.last_mut() {
            own.1 = &unsigned;
        }
        let seal = &set.seal;
        let mut covered = covered.into_iter();
        let verified =
            key?.key.p.verify(&mut covered, &seal.value, Canonicalization::Relaxed, seal.algorithm);
        verified.map_err(|_| SignatureResult::Fail("seal broken"))?;
    }
    Ok(())
}

/// Reads the chain and checks its structure. The result is empty if the message has no ARC fields.
fn sets(message: &SignedMessage<'_>, now: Timestamp) -> Result<Vec<Set>, &'static str> {
    let [results, signatures, seals] = FIELDS.map(|name| message.fields(name));
    if results.len() != signatures.len() || results.len() != seals.len() {
        return Err("incomplete chain");
    }
    if results.len() > SETS {
        return Err("chain too long");
    }
    let count = results.len();
    let [results, signatures, seals] = [results, signatures, seals].map(by_instance);
    let set = |position: usize| -> Result<Set, &'static str> {
        let is_own = |field: &RawField<'_>| instance(field.1) == Some(position + 1);
        if ![results[position], signatures[position], seals[position]].iter().all(is_own) {
            return Err("incomplete chain");
        }
        // Only the last signature must still be valid. Earlier signatures may be expired or broken,
        // because later servers may have delayed or changed the message.
        let now = if position + 1 == count { now } else { Timestamp::from_secs(0) };
        let signature = Signature::parse(signatures[position].1, now);
        let signature = signature.map_err(|error| error.name().1.unwrap_or("invalid"))?;
        let validity = if position == 0 { "none" } else { "pass" };
        Ok(Set { results: results[position].1.to_vec(), signature, seal: seal(seals[position].1, validity)? })
    };
    (0..count).map(set).collect()
}

fn seal(field: &[u8], expected_validity: &str) -> Result<Seal, &'static str> {
    let malformed = "malformed seal";
    let tags = TagList::parse(field).ok_or(malformed)?;
    let required = |name: &str| tags.compact(name).filter(|value| !value.is_empty()).ok_or(malformed);
    // RFC 8617 §4.1.3: a seal must not have an `h` tag.
    if tags.get("h").is_some() {
        return Err(malformed);
    }
    if !required("cv")?.eq_ignore_ascii_case(expected_validity) {
        return Err("an earlier server found the chain broken");
    }
    Ok(Seal {
        algorithm: signature::algorithm(&required("a")?).map_err(|_| malformed)?,
        value: signature::decode_base64(&required("b")?).ok_or(malformed)?,
        domain: required("d")?.to_ascii_lowercase(),
        selector: required("s")?,
    })
}

/// Runs the DKIM and ARC parsers on an arbitrary message, for fuzzing.
#[cfg(any(test, fuzzing, feature = "testing"))]
pub(crate) fn parse_any(message: &[u8], now: Timestamp) {
    let signed = SignedMessage::new(message);
    for (_, value) in signed.fields("dkim-signature") {
        let _ = Signature::parse(value, now);
        assert!(without_signature(value).len() <= value.len());
    }
    let _ = sets(&signed, now);
}

fn by_instance<'a>(fields: &[RawField<'a>]) -> Vec<RawField<'a>> {
    let mut sorted = fields.to_vec();
    sorted.compact_sort_by_key(|field| instance(field.1));
    sorted
}

/// Returns the instance number of an ARC field, which is the value of its `i` tag.
fn instance(value: &[u8]) -> Option<usize> {
    let text = String::from_utf8_lossy(value);
    let value = text.split(';').find_map(|tag| tag.trim().strip_prefix('i')?.trim_start().strip_prefix('='));
    value?.trim().parse().ok()
}

/// Returns the unfolded value of an ARC-Authentication-Results field, without its instance tag.
fn sealed_results(value: &[u8]) -> String {
    let text = String::from_utf8_lossy(value);
    let results = text.split_once(';').map_or("", |(_, results)| results);
    results.split_ascii_whitespace().collect::<Vec<_>>().join(" ")
}
