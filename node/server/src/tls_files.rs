//! The server's TLS certificates and keys: loads them at startup, and again when their files change.

use anyhow::{Context, bail};
use sterna_gateway_net::{CertificateFiles, LoadedFiles, ServerTls};
use sterna_node_config::{Config, data_folder};
use sterna_node_operations::acme::CERTIFICATES_INTERVAL;
use sterna_storage_kv::shards::{Outcome, Worker};

/// Loads the configured certificates. The default certificate is `tls.certificate`. If that is not set, a
/// self-signed certificate is created at the first start, or if its files are unusable. An invalid default certificate is
/// an error. An invalid certificate of a domain is only logged.
pub(super) fn load_or_create(config: &Config) -> anyhow::Result<ServerTls> {
    let data = &config.server.data;
    let files = match (&config.tls.certificate, &config.tls.key) {
        (Some(chain), Some(key)) => CertificateFiles { chain: chain.clone(), key: key.clone() },
        (None, None) => {
            let files =
                CertificateFiles { chain: data.join("self-signed.pem"), key: data.join("self-signed.key") };
            let is_first = !files.chain.exists();
            if is_first || ServerTls::from_files(files.clone(), Vec::new()).is_err() {
                if !is_first {
                    // Meaning: `self-signed.pem` or `self-signed.key` is damaged or missing, and has no spare copy.
                    // Remedy: check the disk. Clients must accept the new certificate.
                    tracing::warn!("self-signed certificate unusable, creating a new one");
                }
                let names = vec![config.host_name().to_string(), "localhost".to_owned()];
                let made = rcgen::generate_simple_self_signed(names)
                    .context("creating a self-signed certificate")?;
                data_folder::create(&files.key, made.signing_key.serialize_pem().as_bytes())?;
                data_folder::create_public(&files.chain, made.cert.pem().as_bytes())?;
            }
            if !config.acme.enabled {
                // Remedy: [install a certificate](docs/start/dns.md#certificates).
                tracing::warn!(
                    certificate = %files.chain.display(),
                    "tls.certificate is not set: using a self-signed certificate"
                );
            }
            files
        }
        _ => bail!("set both tls.certificate and tls.key, or neither"),
    };
    let loading = format!("loading {} and {}", files.chain.display(), files.key.display());
    let tls = ServerTls::from_files(files, config.tls.domain_files()).context(loading)?;
    report(tls.refresh());
    Ok(tls)
}

/// Returns the worker that reloads the certificates that have changed.
pub(super) fn worker(tls: ServerTls) -> Worker {
    Worker::calling("certificate_files", CERTIFICATES_INTERVAL, tls, |tls, _| {
        Box::pin(async move {
            load(tls, ServerTls::refresh).await;
            Ok(Outcome::CAUGHT_UP)
        })
    })
    .waiting_first()
}

/// Loads all certificates again.
pub(super) async fn reload(tls: &ServerTls) {
    load(tls, ServerTls::reload).await;
}

/// Reads the files in the blocking pool, because they may be on a network file system.
async fn load(tls: &ServerTls, load: fn(&ServerTls) -> Vec<LoadedFiles>) {
    let tls = tls.clone();
    // An error means that the runtime is shutting down.
    let _ = tokio::task::spawn_blocking(move || report(load(&tls))).await;
}

fn report(loaded: Vec<LoadedFiles>) {
    for (files, outcome) in loaded {
        let certificate = files.chain.display();
        match outcome {
            // Meaning: the certificate's files were read at startup, after a change, or after SIGHUP.
            Ok(()) => tracing::info!(%certificate, "certificate loaded"),
            Err(error) => {
                // Remedy: fix the files of the certificate that `certificate` names; they are read again
                // within a minute. The line is logged once for each change of the files. If a certificate of
                // `[[tls.domain]]` was never valid, the default certificate is used instead.
                tracing::error!(
                    %certificate,
                    %error,
                    "cannot load the certificate, keeping the previous one if there is one"
                );
            }
        }
    }
}
