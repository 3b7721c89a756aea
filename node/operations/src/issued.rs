//! Finds out whether an authority has issued the certificate that the server presents for a name.

use std::sync::Arc;

use rustls::sign::CertifiedKey;
use sterna_gateway_net::{is_valid_for, presented_for};
use sterna_storage_types::Timestamp;
use x509_parser::prelude::{FromDer as _, X509Certificate};

/// Returns when the certificate for `name` expires. Returns `None` if it is self-signed, lacks the name, or has
/// expired.
pub fn valid_until(loaded: &[Arc<CertifiedKey>], name: &str) -> Option<Timestamp> {
    let key = presented_for(loaded, Some(name)).filter(|key| is_valid_for(key, name))?;
    let (_, leaf) = X509Certificate::from_der(key.cert.first()?).ok()?;
    let until = Timestamp::from_secs(leaf.validity().not_after.timestamp());
    (leaf.issuer() != leaf.subject() && until > Timestamp::now()).then_some(until)
}
