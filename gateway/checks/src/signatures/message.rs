//! A message, prepared for signature verification: an index of its header fields, and the hashes of its body.

use std::collections::HashMap;

use aws_lc_rs::digest;
use mail_auth::common::headers::{Writable, Writer};
use mail_auth::dkim::Canonicalization;
use sterna_gateway_message::header;

use super::public_key::PublicKey;
use super::signature::{Signature, SignatureResult};

/// Name and value of a header field, exactly as in the message. The value includes its line ending.
pub(super) type RawField<'a> = (&'a [u8], &'a [u8]);

/// A message with an index of its fields.
pub(super) struct SignedMessage<'a> {
    fields: HashMap<Vec<u8>, Vec<RawField<'a>>>,
    body: &'a [u8],
    /// Hashes of the body in relaxed and in simple canonicalization, computed on first use.
    hashes: [Option<BodyHash>; 2],
}

#[derive(Clone, Copy)]
struct BodyHash {
    digest: digest::Digest,
    /// Length of the canonical body.
    octets: u64,
}

impl<'a> SignedMessage<'a> {
    pub(super) fn new(message: &'a [u8]) -> Self {
        let (section, body) = message.split_at(header::length(message));
        let mut fields: HashMap<Vec<u8>, Vec<RawField<'a>>> = HashMap::new();
        for field in header::fields(section) {
            fields.entry(field.name.to_ascii_lowercase()).or_default().push(split(field.raw));
        }
        Self { fields, body, hashes: [None; 2] }
    }

    /// Returns the fields with this name, from top to bottom. `name` must be in lower case.
    pub(super) fn fields(&self, name: &str) -> &[RawField<'a>] {
        self.fields.get(name.as_bytes()).map_or(&[], Vec::as_slice)
    }

    /// Verifies a signature. `own` is the header field that contains the signature.
    pub(super) fn verify(
        &mut self,
        signature: &Signature,
        own: RawField<'_>,
        key: &PublicKey,
    ) -> SignatureResult {
        let hash = self.body_hash(signature.body_form);
        if signature.body_octets.is_some_and(|signed| signed > hash.octets) {
            return SignatureResult::Fail("body shorter than l=");
        }
        if signature.body_octets.is_some_and(|signed| signed < hash.octets) {
            // The end of the body is not signed, so anyone could have appended text.
            return SignatureResult::Policy("l= leaves out part of the body");
        }
        if hash.digest.as_ref() != signature.body_hash {
            return SignatureResult::Fail("body changed");
        }
        let unsigned = without_signature(own.1);
        let mut signed = self.signed_fields(&signature.signed_fields);
        signed.push((own.0, &unsigned));
        let mut signed = signed.into_iter();
        let verified =
            key.key.p.verify(&mut signed, &signature.value, signature.header_form, signature.algorithm);
        match verified {
            Ok(()) => SignatureResult::Pass,
            Err(_) => SignatureResult::Fail("header changed"),
        }
    }

    /// Returns the fields that a signature covers. Fields with the same name are taken from the bottom up
    /// (RFC 6376 §5.4.2).
    fn signed_fields(&self, names: &[String]) -> Vec<RawField<'a>> {
        let mut signed = Vec::new();
        let mut used = HashMap::new();
        for name in names {
            let fields = self.fields(name);
            let count: &mut usize = used.entry(name.as_str()).or_default();
            // A signature may list a name more often than the field occurs. The extra entries cover no field;
            // they prevent anyone from adding such a field later.
            if let Some(position) = fields.len().checked_sub(*count + 1) {
                signed.push(fields[position]);
                *count += 1;
            }
        }
        signed
    }

    fn body_hash(&mut self, form: Canonicalization) -> BodyHash {
        let slot = usize::from(form == Canonicalization::Simple);
        *self.hashes[slot].get_or_insert_with(|| {
            let mut body = self.body;
            if form == Canonicalization::Relaxed {
                // The library removes empty lines at the end of the body, but not lines that contain only
                // white space. RFC 6376 §3.4.4 requires the removal of both kinds of line.
                let is_space = |octet: &u8| matches!(octet, b' ' | b'\t' | b'\r' | b'\n');
                let end = body.iter().rposition(|octet| !is_space(octet)).map_or(0, |last| last + 1);
                body = &body[..end];
            }
            let mut writer = Hasher { context: digest::Context::new(&digest::SHA256), octets: 0 };
            form.canonical_body(body, 0).write(&mut writer);
            BodyHash { digest: writer.context.finish(), octets: writer.octets }
        })
    }
}

struct Hasher {
    context: digest::Context,
    octets: u64,
}

impl Writer for Hasher {
    fn write(&mut self, octets: &[u8]) {
        self.context.update(octets);
        self.octets += octets.len() as u64;
    }
}

/// Splits a field at its colon.
pub(super) fn split(raw: &[u8]) -> RawField<'_> {
    let colon = memchr::memchr(b':', raw).unwrap_or(raw.len());
    (&raw[..colon], raw.get(colon + 1..).unwrap_or_default())
}

/// Returns a signature field's value with its line ending removed and its `b=` tag emptied (RFC 6376 §3.7).
pub(super) fn without_signature(value: &[u8]) -> Vec<u8> {
    let value = value.strip_suffix(b"\n").unwrap_or(value);
    let value = value.strip_suffix(b"\r").unwrap_or(value);
    let tags: Vec<&[u8]> = value
        .split(|octet| *octet == b';')
        .map(|tag| match memchr::memchr(b'=', tag) {
            Some(equals) if tag[..equals].trim_ascii() == b"b" => &tag[..=equals],
            _ => tag,
        })
        .collect();
    tags.join(&b';')
}
