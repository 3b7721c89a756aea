//! Signs messages as the server of another domain does.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use mail_auth::common::crypto::Ed25519Key;
use mail_auth::common::headers::HeaderWriter;
use mail_auth::dkim::DkimSigner;
use sterna_cluster_tests::dns::NameServer;

pub(crate) struct Signer {
    domain: &'static str,
    key: Vec<u8>,
}

impl Signer {
    /// Generates a DKIM key, and publishes it for a service such as `email`.
    pub(crate) fn publish(names: &NameServer, domain: &'static str, service: &str) -> Self {
        let key = Ed25519Key::generate_pkcs8().expect("a key");
        let public = STANDARD.encode(Ed25519Key::from_pkcs8_der(&key).expect("a key").public_key());
        names.add_text(&format!("s._domainkey.{domain}"), &format!("k=ed25519; s={service}; p={public}"));
        Self { domain, key }
    }

    /// Returns the message with a signature over these fields, as in `From:To`.
    pub(crate) fn sign(&self, fields: &str, message: &str) -> String {
        let signer = DkimSigner::from_key(Ed25519Key::from_pkcs8_der(&self.key).expect("a key"));
        let signer = signer.domain(self.domain).selector("s").headers(fields.split(':'));
        signer.sign(format!("{message}\r\n").as_bytes()).expect("signed").to_header() + message
    }
}
