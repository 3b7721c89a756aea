//! DKIM (RFC 6376, RFC 8463): generates keys, returns the DNS records to publish, and signs messages.

use std::sync::Arc;

use aws_lc_rs::encoding::{AsDer, Pkcs8V1Der, PublicKeyX509Der};
use aws_lc_rs::rsa::{KeyPair, KeySize};
use aws_lc_rs::signature::KeyPair as _;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use mail_auth::common::crypto::{Ed25519Key, RsaKey, Sha256};
use mail_auth::common::headers::HeaderWriter;
use mail_auth::dkim::{DkimSigner, Done};
use rustls_pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};
use sterna_gateway_message::header;
use sterna_storage_directory::{DkimAlgorithm, DkimKey, DkimOrigin, Domain};
use sterna_storage_types::{Cache, DomainName, Secret, Timestamp};

/// Maximum number of domains with a cached DKIM signer. Each signer takes a few kilobytes.
const DKIM_SIGNERS: u64 = 1_000;

/// A key could not be generated or used. The cause is the key or the library, never the message.
#[derive(Debug, thiserror::Error)]
#[error("DKIM key {selector:?}: {reason}")]
pub struct DkimError {
    /// Selector of the key.
    pub selector: String,
    /// Error of the library.
    pub reason: String,
}

fn failed(selector: &str, reason: impl ToString) -> DkimError {
    DkimError { selector: selector.to_owned(), reason: reason.to_string() }
}

/// Generates a key: RSA with 2048 bits (RFC 8301 §3.2), or Ed25519. This takes up to a second, so do not call
/// it in an async task.
pub fn generate(selector: &str, algorithm: DkimAlgorithm, now: Timestamp) -> Result<DkimKey, DkimError> {
    let (private_key, public_key) = match algorithm {
        DkimAlgorithm::RsaSha256 => generate_rsa().map_err(|error| failed(selector, error))?,
        DkimAlgorithm::Ed25519Sha256 => {
            let private = Ed25519Key::generate_pkcs8().map_err(|error| failed(selector, error))?;
            let key = Ed25519Key::from_pkcs8_der(&private).map_err(|error| failed(selector, error))?;
            (private, key.public_key())
        }
    };
    let private_key = Secret::new(private_key);
    Ok(DkimKey {
        selector: selector.to_owned(),
        algorithm,
        private_key,
        public_key,
        created: now,
        origin: DkimOrigin::Generated,
    })
}

fn generate_rsa() -> Result<(Vec<u8>, Vec<u8>), aws_lc_rs::error::Unspecified> {
    encode_rsa(&KeyPair::generate(KeySize::Rsa2048)?)
}

/// Returns the private and the public key in their stored forms.
pub(crate) fn encode_rsa(pair: &KeyPair) -> Result<(Vec<u8>, Vec<u8>), aws_lc_rs::error::Unspecified> {
    let private: Pkcs8V1Der<'_> = pair.as_der()?;
    let public: PublicKeyX509Der<'_> = pair.public_key().as_der()?;
    Ok((private.as_ref().to_vec(), public.as_ref().to_vec()))
}

/// Returns name and text of the TXT record that publishes a key (RFC 6376 §3.6).
pub fn dns_record(domain: &DomainName, key: &DkimKey) -> (String, String) {
    let kind = match key.algorithm {
        DkimAlgorithm::RsaSha256 => "rsa",
        DkimAlgorithm::Ed25519Sha256 => "ed25519",
    };
    let name = format!("{}._domainkey.{domain}", key.selector);
    (name, format!("v=DKIM1; k={kind}; p={}", STANDARD.encode(&key.public_key)))
}

/// Header fields that are oversigned: a signature lists the name one more time than the field occurs. Adding
/// another field with that name then breaks the signature (RFC 6376 §5.4 and §8.15).
const SIGNED: [&str; 13] = [
    "From",
    "Reply-To",
    "To",
    "Cc",
    "Subject",
    "Date",
    "Message-ID",
    "In-Reply-To",
    "References",
    "MIME-Version",
    "Content-Type",
    "Content-Transfer-Encoding",
    "Content-Disposition",
];

/// Fields that mailing lists add to forwarded messages. They are signed only if the message already has one
/// of them, so that a list can add them without breaking the signature.
const LIST_FIELDS: [&str; 7] = [
    "Sender",
    "List-Id",
    "List-Help",
    "List-Unsubscribe",
    "List-Unsubscribe-Post",
    "List-Post",
    "Auto-Submitted",
];

/// Signs with every active key of one domain.
pub struct Signer {
    keys: Vec<Key>,
    /// The same keys, set up to sign [`LIST_FIELDS`] too. They are used for messages that have one of those
    /// fields.
    of_lists: Vec<Key>,
}

enum Key {
    Rsa(Box<DkimSigner<RsaKey<Sha256>, Done>>),
    Ed25519(Box<DkimSigner<Ed25519Key, Done>>),
}

impl Signer {
    /// Parses the keys once, since parsing an RSA key costs more than signing with it.
    pub fn new(domain: &DomainName, keys: &[DkimKey]) -> Result<Self, DkimError> {
        let covering = |fields: &[&str]| -> Result<Vec<Key>, DkimError> {
            keys.iter().map(|key| Key::new(domain, key, fields)).collect()
        };
        // Each name is passed to the library twice. The first entry signs all fields with that name, and the
        // second signs the absence of a further one.
        let usual = [SIGNED, SIGNED].concat();
        Ok(Self { keys: covering(&usual)?, of_lists: covering(&[&usual[..], &LIST_FIELDS[..]].concat())? })
    }

    /// Returns the DKIM-Signature fields to put in front of the message.
    pub fn sign(&self, message: &[u8]) -> Result<Vec<u8>, DkimError> {
        self.sign_with_fields(b"", message)
    }

    /// Works like [`Self::sign`], for a message that is preceded by the header fields in `front`, each with
    /// its CRLF.
    pub fn sign_with_fields(&self, front: &[u8], message: &[u8]) -> Result<Vec<u8>, DkimError> {
        let mut fields = Vec::with_capacity(1024);
        let header = header::length(message);
        let is_of_list = header::fields(front)
            .chain(header::fields(&message[..header]))
            .any(|field| LIST_FIELDS.iter().any(|name| field.is(name)));
        // Remove white space at the end of the body. The signature must ignore it (RFC 6376 §3.4.4), but the
        // library does not implement that completely.
        let is_space = |octet: &u8| matches!(octet, b' ' | b'\t' | b'\r' | b'\n');
        let body = message[header..].iter().rposition(|octet| !is_space(octet)).map_or(0, |last| last + 1);
        let chunks = [front, &message[..header + body]];
        for key in if is_of_list { &self.of_lists } else { &self.keys } {
            let signature = match key {
                Key::Rsa(signer) => signer.sign_chained(chunks),
                Key::Ed25519(signer) => signer.sign_chained(chunks),
            };
            let selector = || match key {
                Key::Rsa(signer) => signer.template.s.clone(),
                Key::Ed25519(signer) => signer.template.s.clone(),
            };
            signature.map_err(|error| failed(&selector(), error))?.write_header(&mut fields);
        }
        Ok(fields)
    }
}

impl Key {
    /// Creates a signer that covers these fields.
    fn new(domain: &DomainName, key: &DkimKey, fields: &[&str]) -> Result<Self, DkimError> {
        let error = |error: mail_auth::Error| failed(&key.selector, error);
        let der = key.private_key.expose().as_slice();
        let domain = domain.as_str();
        let selector = key.selector.as_str();
        let fields = fields.iter().copied();
        Ok(match key.algorithm {
            DkimAlgorithm::RsaSha256 => {
                let der = PrivateKeyDer::Pkcs8(PrivatePkcs8KeyDer::from(der));
                let key = RsaKey::<Sha256>::from_key_der(der).map_err(error)?;
                Self::Rsa(Box::new(
                    DkimSigner::from_key(key).domain(domain).selector(selector).headers(fields),
                ))
            }
            DkimAlgorithm::Ed25519Sha256 => {
                let key = Ed25519Key::from_pkcs8_maybe_unchecked_der(der).map_err(error)?;
                Self::Ed25519(Box::new(
                    DkimSigner::from_key(key).domain(domain).selector(selector).headers(fields),
                ))
            }
        })
    }
}

/// Caches the signers of recently used domains and domain aliases. A signer is replaced when its domain
/// changes in the directory.
pub struct SignerCache {
    known: Cache<DomainName, (Arc<Domain>, Arc<Signer>)>,
}

impl Default for SignerCache {
    fn default() -> Self {
        Self { known: Cache::new(DKIM_SIGNERS) }
    }
}

impl SignerCache {
    /// Returns the signer for mail from `name`, which is the domain's own name or an alias of it. The
    /// signature has `name` in `d=`, because DMARC requires the author's domain there (RFC 7489 §3.1.1).
    pub fn of(&self, domain: &Arc<Domain>, name: &DomainName) -> Result<Arc<Signer>, DkimError> {
        if let Some((known, signer)) = self.known.get(name)
            && Arc::ptr_eq(&known, domain)
        {
            return Ok(signer);
        }
        let signer = Arc::new(Signer::new(name, &domain.dkim)?);
        self.known.insert(name.clone(), (domain.clone(), signer.clone()));
        Ok(signer)
    }
}

#[cfg(test)]
mod tests {
    use std::borrow::Borrow;
    use std::collections::HashMap;
    use std::hash::Hash;
    use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
    use std::time::{Duration, Instant};

    use mail_auth::common::parse::TxtRecordParser;
    use mail_auth::common::verify::DomainKey;
    use mail_auth::{
        AuthenticatedMessage, DkimResult, MX, MessageAuthenticator, Parameters, RecordSet, ResolverCache, Txt,
    };
    use parking_lot::Mutex;

    use super::*;

    /// DNS records for the verifier.
    struct Zone<K, V>(Mutex<HashMap<K, V>>);

    impl<K: Hash + Eq, V: Clone> ResolverCache<K, V> for Zone<K, V> {
        fn get<Q: Hash + Eq + ?Sized>(&self, name: &Q) -> Option<V>
        where
            K: Borrow<Q>,
        {
            self.0.lock().get(name).cloned()
        }
        fn remove<Q: Hash + Eq + ?Sized>(&self, name: &Q) -> Option<V>
        where
            K: Borrow<Q>,
        {
            self.0.lock().remove(name)
        }
        fn insert(&self, key: K, value: V, _valid_until: Instant) {
            self.0.lock().insert(key, value);
        }
    }

    async fn verify(zone: &Zone<Box<str>, Txt>, message: &[u8]) -> Vec<DkimResult> {
        let message = AuthenticatedMessage::parse(message).expect("a message");
        let parameters = Parameters {
            params: &message,
            cache_txt: Some(zone),
            cache_mx: None::<&Zone<Box<str>, RecordSet<MX>>>,
            cache_ptr: None::<&Zone<IpAddr, RecordSet<Box<str>>>>,
            cache_ipv4: None::<&Zone<Box<str>, RecordSet<Ipv4Addr>>>,
            cache_ipv6: None::<&Zone<Box<str>, RecordSet<Ipv6Addr>>>,
        };
        let verifier = MessageAuthenticator::new_cloudflare().expect("creates the unused resolver");
        verifier.verify_dkim(parameters).await.iter().map(|output| output.result().clone()).collect()
    }

    /// Returns the signer of a domain, and a zone with its published keys.
    fn signer() -> (Signer, Zone<Box<str>, Txt>) {
        let domain: DomainName = "example.org".parse().expect("a domain");
        let algorithms = [DkimAlgorithm::RsaSha256, DkimAlgorithm::Ed25519Sha256];
        let keys = algorithms.into_iter().zip(["r1", "e1"]).map(|(algorithm, selector)| {
            generate(selector, algorithm, Timestamp::from_secs(0)).expect("a key")
        });
        let keys: Vec<_> = keys.collect();
        let zone = Zone(Mutex::default());
        for key in &keys {
            let (name, text) = dns_record(&domain, key);
            assert_eq!(name, format!("{}._domainkey.example.org", key.selector));
            let published = Txt::DomainKey(Arc::new(DomainKey::parse(text.as_bytes()).expect("a record")));
            zone.insert(format!("{name}.").into(), published, Instant::now() + Duration::from_secs(60));
        }
        (Signer::new(&domain, &keys).expect("generated keys are valid"), zone)
    }

    #[tokio::test]
    async fn dkim_signature_verifies_with_published_key() {
        let (signer, zone) = signer();
        let message = b"From: a@example.org\r\nSubject: hi\r\n\r\nbody\r\n";
        let mut signed = signer.sign(message).expect("signed");
        signed.extend_from_slice(message);
        assert_eq!(verify(&zone, &signed).await, [DkimResult::Pass, DkimResult::Pass]);
        // Simulate a mailing list that adds fields but changes nothing else.
        let passed_on = [b"Sender: l@list.example\r\nList-Id: <l.list.example>\r\n", &signed[..]].concat();
        assert_eq!(verify(&zone, &passed_on).await, [DkimResult::Pass, DkimResult::Pass]);
        signed.extend_from_slice(b"more");
        let altered = verify(&zone, &signed).await;
        assert!(altered.len() == 2 && altered.iter().all(|result| *result != DkimResult::Pass));
        let unsubscribe = b"From: a@example.org\r\nList-Unsubscribe: <https://x/1>\r\n\r\nbody\r\n";
        let fields = signer.sign(unsubscribe).expect("signed");
        let covers = String::from_utf8(fields).expect("text").to_lowercase();
        assert!(covers.contains("list-unsubscribe"), "{covers}");
    }

    #[tokio::test]
    async fn dkim_signature_fails_with_repeated_field() {
        let (signer, zone) = signer();
        let message = b"From: a@example.org\r\nTo: b@x\r\nSubject: hi\r\nDate: today\r\n\r\nbody\r\n";
        let signed = [&signer.sign(message).expect("signed")[..], message].concat();
        assert_eq!(verify(&zone, &signed).await, [DkimResult::Pass, DkimResult::Pass]);
        for name in ["From", "To", "Cc", "Subject", "Date", "Reply-To", "Message-ID", "Content-Type"] {
            let replayed = [format!("{name}: other@example.org\r\n").as_bytes(), &signed].concat();
            let results = verify(&zone, &replayed).await;
            assert!(results.iter().all(|result| *result != DkimResult::Pass), "{name}: {results:?}");
        }
    }

    #[tokio::test]
    async fn signature_covers_fields_in_front() {
        let (signer, zone) = signer();
        let front = "List-Unsubscribe: <https://a>\r\n";
        let message = "From: a@example.org\r\n\r\nHi\r\n";
        let fields = signer.sign_with_fields(front.as_bytes(), message.as_bytes()).expect("signed");
        let signed = format!("{}{front}{message}", String::from_utf8(fields).expect("text"));
        assert_eq!(verify(&zone, signed.as_bytes()).await, [DkimResult::Pass, DkimResult::Pass]);
        let changed = signed.replace("https://a", "https://b");
        assert!(!verify(&zone, changed.as_bytes()).await.contains(&DkimResult::Pass));
    }

    #[test]
    fn dkim_ignores_trailing_whitespace_of_body() {
        let (signer, _zone) = signer();
        let body_hash = |body: &str| {
            let message = format!("From: a@example.org\r\n\r\n{body}");
            let fields = String::from_utf8(signer.sign(message.as_bytes()).expect("signed")).expect("text");
            let compact: String = fields.split_ascii_whitespace().collect();
            compact.split("bh=").nth(1).and_then(|rest| rest.split(';').next()).expect("a hash").to_owned()
        };
        // The expected hashes come from `printf 'Hi\r\n' | openssl dgst -sha256 -binary | base64`, and the
        // same for empty input.
        let hi = "j+uJ1+KwQjMpdNiCngwvlv2FTzZnzkokoCYASnN36NE=";
        let nothing = "47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=";
        for body in ["Hi", "Hi\r\n", "Hi\r\n \r\n", "Hi \t\r\n\r\n \t\r\n\r\n"] {
            assert_eq!(body_hash(body), hi, "{body:?}");
        }
        for body in ["", "\r\n", " \r\n\r\n"] {
            assert_eq!(body_hash(body), nothing, "{body:?}");
        }
    }
}
