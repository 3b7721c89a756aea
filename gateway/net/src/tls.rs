//! Server-side TLS configuration for all protocols. Certificates are selected by SNI, and reloaded when their
//! files change. Supports TLS 1.2 and 1.3. The cryptography provider, aws-lc-rs, is always passed explicitly;
//! rustls' process-wide default is not used.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use parking_lot::Mutex;
use rustls::crypto::CryptoProvider;
use rustls::server::ServerConfig;
use rustls::sign::CertifiedKey;
use tokio::net::TcpStream;
use tokio_rustls::server::TlsStream;

use super::certificate_files::WatchedPair;
use super::certificate_sources::{CertificateSources, IssuedCertificates};
use super::certificates::{self, CertificateFiles, CertificateResolver, TlsError};
use super::record_socket::RecordSocket;
use super::tls_challenge::{ChallengeResponder, TlsChallenges};

/// TLS configuration of the server. Cheap to clone; new certificates apply to all clones from the next
/// handshake on.
#[derive(Debug, Clone)]
pub struct ServerTls {
    config: Arc<ServerConfig>,
    certificates: Arc<CertificateResolver>,
    sources: Arc<Mutex<CertificateSources>>,
    challenges: TlsChallenges,
}

/// A pair of certificate files, and the result of loading them.
pub type LoadedFiles = (CertificateFiles, Result<(), TlsError>);

/// Returns the cryptography provider of this process.
pub fn crypto_provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::aws_lc_rs::default_provider())
}

/// Reads a certificate chain and its key from PEM in memory.
pub fn certified_key(chain: &[u8], key: &[u8]) -> Result<Arc<CertifiedKey>, TlsError> {
    let unnamed = CertificateFiles { chain: PathBuf::new(), key: PathBuf::new() };
    certificates::parse(chain, key, &unnamed, &crypto_provider())
}

/// Loads a certificate chain and its key from files.
pub fn load_certificate(files: &CertificateFiles) -> Result<Arc<CertifiedKey>, TlsError> {
    let (chain, key) = files.read()?;
    certificates::parse(&chain, &key, files, &crypto_provider())
}

impl ServerTls {
    /// Loads the default certificate, for clients that request no host name or an unknown one.
    ///
    /// `domains` lists further certificates, which are selected by the host names that they contain. These
    /// certificates are loaded later by [`ServerTls::refresh`], so that one invalid certificate does not
    /// block the others.
    pub fn from_files(default: CertificateFiles, domains: Vec<CertificateFiles>) -> Result<Self, TlsError> {
        let mut default = WatchedPair::new(default);
        default.refresh(&crypto_provider()).unwrap_or(Ok(()))?;
        let key = default.current.clone().expect("just loaded");
        let pairs = std::iter::once(default).chain(domains.into_iter().map(WatchedPair::new));
        Self::new(key, pairs.collect())
    }

    /// Loads one certificate chain and its key from PEM in memory.
    pub fn from_pem(chain: &[u8], key: &[u8]) -> Result<Self, TlsError> {
        Self::new(certified_key(chain, key)?, Vec::new())
    }

    fn new(default: Arc<CertifiedKey>, pairs: Vec<WatchedPair>) -> Result<Self, TlsError> {
        let certificates = Arc::new(CertificateResolver::new(default));
        let mut config = ServerConfig::builder_with_provider(crypto_provider())
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_cert_resolver(certificates.clone());
        config.ticketer = rustls::crypto::aws_lc_rs::Ticketer::new()?;
        config.send_tls13_tickets = 1;
        let sources = Arc::new(Mutex::new(CertificateSources::new(pairs)));
        Ok(Self { config: Arc::new(config), certificates, sources, challenges: TlsChallenges::default() })
    }

    /// Returns a configuration with the same certificates, for a port that serves the ALPN protocols in
    /// `names` (RFC 7301). If a client offers only other protocols, the handshake fails: the client meant to
    /// reach another service, and its connection must have been redirected to this port. Clients that do not
    /// use ALPN, such as most mail programs, are accepted.
    pub fn for_protocols(&self, names: &[&str]) -> Self {
        let mut config = ServerConfig::clone(&self.config);
        config.alpn_protocols = names.iter().map(|name| name.as_bytes().to_vec()).collect();
        Self { config: Arc::new(config), ..self.clone() }
    }

    /// Loads the pairs of files that have changed since the last call, and returns each pair with the result
    /// of loading it. If a pair is not valid, the certificate that was last loaded from it stays in use. This
    /// call may block on file I/O.
    pub fn refresh(&self) -> Vec<LoadedFiles> {
        let provider = crypto_provider();
        let mut sources = self.sources.lock();
        let refresh = |pair: &mut WatchedPair| Some((pair.files.clone(), pair.refresh(&provider)?));
        let changed: Vec<LoadedFiles> = sources.pairs.iter_mut().filter_map(refresh).collect();
        if changed.iter().any(|(_, outcome)| outcome.is_ok()) {
            self.certificates.replace(sources.presented());
        }
        changed
    }

    /// Uses the certificates in `issued`, which a certificate authority has issued, starting with the next
    /// handshake. They replace the certificates that the previous call has set.
    pub fn use_issued(&self, issued: IssuedCertificates) {
        let mut sources = self.sources.lock();
        sources.issued = issued;
        self.certificates.replace(sources.presented());
    }

    /// Returns the certificates in use, except for fallbacks and a certificate from [`Self::from_pem`].
    pub fn loaded(&self) -> Vec<Arc<CertifiedKey>> {
        self.sources.lock().in_use()
    }

    /// Answers the challenges of a certificate authority in handshakes (RFC 8737).
    pub fn answer_challenges(&self, responder: Arc<dyn ChallengeResponder>) {
        self.challenges.answer_by(responder);
    }

    /// Does the handshake of a connection, as the server.
    pub(super) async fn accept(&self, socket: TcpStream) -> io::Result<TlsStream<RecordSocket>> {
        self.challenges.accept(RecordSocket::new(socket), self.current_config()).await
    }

    /// Like [`ServerTls::refresh`], but loads all files, even unchanged ones.
    pub fn reload(&self) -> Vec<LoadedFiles> {
        self.sources.lock().pairs.iter_mut().for_each(WatchedPair::forget);
        self.refresh()
    }

    /// Returns the configuration for a handshake.
    pub fn current_config(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.config)
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;
    use std::path::Path;

    use super::*;

    fn write_pair(folder: &Path, name: &str) -> CertificateFiles {
        let made = rcgen::generate_simple_self_signed(vec![name.to_owned()]).expect("self-signed");
        let files = CertificateFiles { chain: folder.join("chain.pem"), key: folder.join("key.pem") };
        std::fs::create_dir_all(folder).expect("writable");
        std::fs::write(&files.chain, made.cert.pem()).expect("writable");
        std::fs::write(&files.key, made.signing_key.serialize_pem()).expect("writable");
        files
    }

    /// Returns the default certificate in use.
    fn served(tls: &ServerTls) -> Vec<u8> {
        let sources = tls.sources.lock();
        sources.pairs[0].current.as_ref().expect("a certificate").cert[0].to_vec()
    }

    #[test]
    fn invalid_new_certificate_is_reported_once() {
        let folder = tempfile::tempdir().expect("a folder");
        let files = write_pair(folder.path(), "mail.example");
        let tls = ServerTls::from_files(files.clone(), Vec::new()).expect("valid files");
        let before = served(&tls);
        assert!(tls.refresh().is_empty(), "nothing has changed");

        let key = std::fs::read(&files.key).expect("readable");
        std::fs::write(&files.key, "not a key").expect("writable");
        assert!(matches!(&tls.refresh()[..], [(_, Err(TlsError::Pem { path, .. }))] if *path == files.key));
        assert!(tls.refresh().is_empty(), "reported already");
        assert!(matches!(&tls.reload()[..], [(_, Err(_))]), "a reload reports the error again");
        std::fs::remove_file(&files.key).expect("it exists");
        assert!(matches!(&tls.refresh()[..], [(_, Err(TlsError::File { .. }))]));
        assert_eq!(served(&tls), before);

        std::fs::write(&files.key, key).expect("writable");
        assert!(matches!(&tls.refresh()[..], [(_, Ok(()))]));
        assert_eq!(served(&tls), before);
        write_pair(folder.path(), "mail.example");
        assert!(matches!(&tls.refresh()[..], [(_, Ok(()))]));
        assert_ne!(served(&tls), before);
    }

    /// Replaces the files in the way that Kubernetes updates a mounted Secret.
    #[test]
    fn certificate_behind_replaced_link_is_loaded() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = |name: &str| folder.path().join(name);
        write_pair(&path("first"), "mail.example");
        write_pair(&path("second"), "mail.example");
        symlink("first", path("data")).expect("writable");
        let files =
            CertificateFiles { chain: path("data").join("chain.pem"), key: path("data").join("key.pem") };
        let tls = ServerTls::from_files(files, Vec::new()).expect("valid files");
        let before = served(&tls);
        symlink("second", path("new")).expect("writable");
        std::fs::rename(path("new"), path("data")).expect("writable");
        assert!(matches!(&tls.refresh()[..], [(_, Ok(()))]));
        assert_ne!(served(&tls), before);
    }

    #[test]
    fn issued_certificates_replace_default_from_files() {
        let folder = tempfile::tempdir().expect("a folder");
        let [own, domain] =
            ["own.example", "domain.example"].map(|name| write_pair(&folder.path().join(name), name));
        let tls = ServerTls::from_files(own, vec![domain]).expect("valid files");
        tls.refresh();
        let served = || tls.loaded().iter().map(|key| key.cert[0].to_vec()).collect::<Vec<_>>();
        let files = served();
        let made =
            rcgen::generate_simple_self_signed(vec!["issued.example".to_owned()]).expect("self-signed");
        let key = certified_key(made.cert.pem().as_bytes(), made.signing_key.serialize_pem().as_bytes());
        let key = key.expect("valid");
        let issued = made.cert.der().to_vec();
        let both = |replace_default| IssuedCertificates {
            keys: vec![key.clone()],
            fallbacks: Vec::new(),
            replace_default,
        };
        tls.use_issued(both(true));
        assert_eq!(served(), [issued.clone(), files[1].clone()]);
        tls.use_issued(both(false));
        assert_eq!(served(), [files.clone(), vec![issued.clone()]].concat());
        tls.use_issued(IssuedCertificates {
            keys: Vec::new(),
            fallbacks: vec![key.clone()],
            replace_default: true,
        });
        assert_eq!(served(), files, "the default from files is used without issued certificates");
        let presented = tls.sources.lock().presented();
        let presented: Vec<_> = presented.iter().map(|key| key.cert[0].to_vec()).collect();
        assert_eq!(presented, [files, vec![issued]].concat(), "fallbacks come last");
    }

    #[test]
    fn certificate_with_wrong_key_is_rejected() {
        let one = rcgen::generate_simple_self_signed(vec!["a.example".to_owned()]).expect("self-signed");
        let other = rcgen::generate_simple_self_signed(vec!["b.example".to_owned()]).expect("self-signed");
        let mixed =
            ServerTls::from_pem(one.cert.pem().as_bytes(), other.signing_key.serialize_pem().as_bytes());
        assert!(matches!(mixed, Err(TlsError::Pem { .. })));
    }
}
