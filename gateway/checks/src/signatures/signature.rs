//! Parses DKIM-Signature and ARC-Message-Signature fields, which have the same tags except `v` and `i`.

use std::time::Duration;

use base64::Engine;
use base64::alphabet;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use mail_auth::common::crypto::Algorithm;
use mail_auth::dkim::Canonicalization;
use sterna_storage_types::Timestamp;

use crate::tag_list::TagList;

/// How far the clocks of signer and verifier may differ.
const SIGNATURE_CLOCK_TOLERANCE: Duration = Duration::from_secs(5 * 60);

/// Accepts Base64 with and without padding.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &alphabet::STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_padding_mode(DecodePaddingMode::Indifferent)
        .with_decode_allow_trailing_bits(true),
);

/// Result for a signature (RFC 8601 §2.7.1), with the reason.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SignatureResult {
    /// The signature is valid and covers the whole message.
    Pass,
    /// The message was changed, or the signature has expired.
    Fail(&'static str),
    /// This server does not accept the signature, whether it is valid or not.
    Policy(&'static str),
    /// The key could not be looked up.
    TempError(&'static str),
    /// The signature or its key is malformed or missing.
    PermError(&'static str),
}

impl SignatureResult {
    /// Returns the result's name for `Authentication-Results`, and its reason. `pass` has no reason.
    pub fn name(self) -> (&'static str, Option<&'static str>) {
        match self {
            Self::Pass => ("pass", None),
            Self::Fail(reason) => ("fail", Some(reason)),
            Self::Policy(reason) => ("policy", Some(reason)),
            Self::TempError(reason) => ("temperror", Some(reason)),
            Self::PermError(reason) => ("permerror", Some(reason)),
        }
    }
}

/// A parsed signature field.
#[derive(Debug, Clone)]
pub(super) struct Signature {
    /// All tags.
    pub(super) tags: TagList,
    /// The signing algorithm (`a`).
    pub(super) algorithm: Algorithm,
    /// The decoded signature (`b`).
    pub(super) value: Vec<u8>,
    /// The decoded body hash (`bh`).
    pub(super) body_hash: Vec<u8>,
    /// The canonicalization of the header (`c`).
    pub(super) header_form: Canonicalization,
    /// The canonicalization of the body (`c`).
    pub(super) body_form: Canonicalization,
    /// The signing domain (`d`), in lower case.
    pub(super) domain: String,
    /// The selector (`s`).
    pub(super) selector: String,
    /// The names of the signed fields (`h`), in lower case.
    pub(super) signed_fields: Vec<String>,
    /// The length of the signed part of the body (`l`).
    pub(super) body_octets: Option<u64>,
}

impl Signature {
    pub(super) fn parse(field: &[u8], now: Timestamp) -> Result<Self, SignatureResult> {
        let malformed = SignatureResult::PermError("malformed signature");
        let tags = TagList::parse(field).ok_or(malformed)?;
        let required = |name: &str| tags.compact(name).filter(|value| !value.is_empty()).ok_or(malformed);
        let algorithm = algorithm(&required("a")?)?;
        let (header_form, body_form) = canonicalization(tags.compact("c").as_deref()).ok_or(malformed)?;
        let number = |name: &str| {
            tags.compact(name).map(|value| value.parse::<u64>().ok().ok_or(malformed)).transpose()
        };
        let signed_at = number("t")?;
        let expires = number("x")?;
        if let Some(expires) = expires {
            if signed_at.is_some_and(|signed_at| signed_at > expires) {
                return Err(malformed);
            }
            let now = now.as_secs().max(0).unsigned_abs();
            if now > expires.saturating_add(SIGNATURE_CLOCK_TOLERANCE.as_secs()) {
                return Err(SignatureResult::Fail("signature expired"));
            }
        }
        let signed: Vec<String> =
            required("h")?.split(':').filter(|name| !name.is_empty()).map(str::to_ascii_lowercase).collect();
        if !signed.iter().any(|name| name == "from") {
            return Err(SignatureResult::PermError("From is not signed"));
        }
        Ok(Self {
            algorithm,
            value: decode_base64(&required("b")?).ok_or(malformed)?,
            body_hash: decode_base64(&required("bh")?).ok_or(malformed)?,
            header_form,
            body_form,
            domain: required("d")?.to_ascii_lowercase(),
            selector: required("s")?,
            signed_fields: signed,
            body_octets: number("l")?,
            tags,
        })
    }
}

pub(super) fn decode_base64(text: &str) -> Option<Vec<u8>> {
    BASE64.decode(text).ok()
}

/// Parses the name of an algorithm, and fails if the algorithm is not acceptable. RFC 8301 §3.1 forbids
/// SHA-1.
pub(super) fn algorithm(name: &str) -> Result<Algorithm, SignatureResult> {
    match name.to_ascii_lowercase().as_str() {
        "rsa-sha256" => Ok(Algorithm::RsaSha256),
        "ed25519-sha256" => Ok(Algorithm::Ed25519Sha256),
        "rsa-sha1" => Err(SignatureResult::PermError("SHA-1 is not accepted")),
        _ => Err(SignatureResult::PermError("unknown algorithm")),
    }
}

fn canonicalization(text: Option<&str>) -> Option<(Canonicalization, Canonicalization)> {
    let form = |name: &str| match name.to_ascii_lowercase().as_str() {
        "simple" => Some(Canonicalization::Simple),
        "relaxed" => Some(Canonicalization::Relaxed),
        _ => None,
    };
    let (header, body) =
        text.unwrap_or("simple").split_once('/').unwrap_or((text.unwrap_or("simple"), "simple"));
    Some((form(header)?, form(body)?))
}
