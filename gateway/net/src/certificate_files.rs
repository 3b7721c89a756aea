//! A pair of certificate and key files, which is loaded again when its content changes.

use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::sign::CertifiedKey;

use super::certificates::{self, CertificateFiles, TlsError};

/// A certificate file and its key file, with the most recent valid certificate that was loaded from them.
#[derive(Debug)]
pub(super) struct WatchedPair {
    pub(super) files: CertificateFiles,
    /// Hash of what the last refresh read: the content of both files, or the error.
    seen: Option<blake3::Hash>,
    pub(super) current: Option<Arc<CertifiedKey>>,
}

impl WatchedPair {
    pub(super) fn new(files: CertificateFiles) -> Self {
        Self { files, seen: None, current: None }
    }

    /// Loads the files. Returns `None` if they are unchanged since the last call. Changes are detected by
    /// content. File metadata is not reliable for this, because Kubernetes updates files by replacing the
    /// folder that a symbolic link points to. If the files are not valid, the current certificate stays in
    /// use.
    pub(super) fn refresh(&mut self, provider: &CryptoProvider) -> Option<Result<(), TlsError>> {
        let contents = self.files.read();
        let found = match &contents {
            Ok((chain, key)) => {
                let mut hasher = blake3::Hasher::new();
                hasher.update(&(chain.len() as u64).to_le_bytes()).update(chain).update(key);
                hasher.finalize()
            }
            Err(error) => blake3::hash(error.to_string().as_bytes()),
        };
        if self.seen.replace(found) == Some(found) {
            return None;
        }
        let loaded =
            contents.and_then(|(chain, key)| certificates::parse(&chain, &key, &self.files, provider));
        Some(loaded.map(|key| self.current = Some(key)))
    }

    /// Makes the next [`Self::refresh`] load the files even if they are unchanged.
    pub(super) fn forget(&mut self) {
        self.seen = None;
    }
}
