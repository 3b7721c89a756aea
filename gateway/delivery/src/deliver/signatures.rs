//! Signs messages with a domain's DKIM keys, which are stored in the directory.

use std::sync::Arc;

use bytes::Bytes;
use sterna_gateway_net::budget;
use sterna_storage_directory::{Directory, Domain};
use sterna_storage_types::{DomainName, Result, boxed};

use crate::dkim;

/// Returns the DKIM-Signature fields for a message from the domain or domain alias `name`. The result is
/// empty if this server has no keys for that domain. If a key is not usable, the error is logged and the
/// result is also empty. In both cases the message is sent unsigned. Fails only with a temporary error of
/// the directory.
#[boxed]
pub async fn sign(
    directory: &Directory,
    signers: &dkim::SignerCache,
    name: &DomainName,
    message: Bytes,
) -> Result<String> {
    sign_with_fields(directory, signers, name, String::new(), message).await
}

/// Works like [`sign`], for a message that is preceded by the header fields in `front`, each with its CRLF.
#[boxed]
pub async fn sign_with_fields(
    directory: &Directory,
    signers: &dkim::SignerCache,
    name: &DomainName,
    front: String,
    message: Bytes,
) -> Result<String> {
    let domain = match directory.domain(name).await {
        Ok(Some(domain)) if !domain.dkim.is_empty() => domain,
        Ok(_) => return Ok(String::new()),
        Err(error) if error.is_temporary() => return Err(error),
        Err(error) => {
            // Meaning: mail leaves without a signature, because the storage did not answer or the domain's
            // record cannot be read.
            // Remedy: see `error` and the lines on storage.
            tracing::warn!(%error, "cannot read the domain's DKIM keys, message not signed");
            return Ok(String::new());
        }
    };
    Ok(sign_with(signers, &domain, name, front, message).await)
}

async fn sign_with(
    signers: &dkim::SignerCache,
    domain: &Arc<Domain>,
    name: &DomainName,
    front: String,
    message: Bytes,
) -> String {
    let signer = match signers.of(domain, name) {
        Ok(signer) => signer,
        Err(error) => {
            // Meaning: mail leaves without a signature.
            // Remedy: [replace the key](docs/admin/domains.md#dkim-keys).
            tracing::error!(%error, domain = %name, "invalid DKIM key, message not signed");
            return String::new();
        }
    };
    // RSA takes about a millisecond for any message. Undeclared, that would make all work of a busy sender long work.
    let signed = budget::spawn_compute(move || signer.sign_with_fields(front.as_bytes(), &message)).await;
    let fields = match signed {
        Ok(Ok(fields)) => String::from_utf8(fields).map_err(|error| error.to_string()),
        Ok(Err(error)) => Err(error.to_string()),
        Err(error) => Err(error.to_string()),
    };
    fields.unwrap_or_else(|error| {
        // Meaning: mail leaves without a signature.
        // Remedy: [replace the key](docs/admin/domains.md#dkim-keys).
        tracing::error!(error, domain = %name, "DKIM signing failed, message not signed");
        String::new()
    })
}
