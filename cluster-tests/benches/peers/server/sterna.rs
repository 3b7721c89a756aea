//! Runs a single Sterna server: the binary that `STERNA_BIN` names, or the one of this build.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, TcpStream};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use serde_json::json;
use sterna_cluster_tests::server::{Options, Service, TestServer};

use super::target::{Ports, Server, address};
use crate::client::workers::run_workers;
use crate::results::{BASELINE, OWN};

/// Argon2id hash of the password, with the lowest cost. A user's first login replaces it with a hash of the
/// default cost. Dovecot, in contrast, is configured with plaintext passwords.
pub(crate) const PASSWORD_HASH: &str =
    "$argon2id$v=19$m=64,t=1,p=1$U3Rlcm5hQmVuY2htYXJrcw$hcqpOuNhyLepn10OT/JLVv87tJu18iNz1Hdk44BZmdA";

/// Maximum time until Sterna packs staged bodies: the default of `bodies.segment_age_seconds`, plus a margin.
pub(super) const DEFERRED_WORK: Duration = Duration::from_secs(62);

/// Connections that create accounts at the same time.
const CREATORS: usize = 8;

/// A running server.
pub(crate) struct SternaServer {
    name: &'static str,
    sterna: TestServer,
    authority: PathBuf,
    data: PathBuf,
}

impl SternaServer {
    /// Starts the server with its data below `folder`, and creates the users. If `baseline` is given,
    /// it is the path of an earlier binary to run instead of the current one.
    pub(crate) fn start(folder: &Path, baseline: Option<&Path>, users: usize) -> Result<Self> {
        let name = if baseline.is_some() { BASELINE } else { OWN };
        let data = folder.join(name);
        let binary = baseline.map(Path::to_owned);
        let options = Options { data: Some(data.clone()), binary, ..default_options() };
        let sterna = TestServer::start_with(&[], &options);
        create_users(&sterna, users)?;
        let authority = sterna.authority().to_owned();
        Ok(Self { name, sterna, authority, data })
    }
}

/// Returns the default settings with three changes: one IP address may open many connections, clients on
/// loopback may log in without TLS, and only warnings are logged.
pub(crate) fn default_options() -> Options {
    let connections = "connections_per_source = 100000\n".to_owned();
    Options {
        smtp: connections.clone(),
        imap: connections,
        log_filter: Some("warn".into()),
        settings: "[login]\ntrusted_networks = [\"127.0.0.0/8\"]\n".into(),
        ..Options::default()
    }
}

/// Creates the users through the admin API.
pub(crate) fn create_users(sterna: &TestServer, users: usize) -> Result<()> {
    let token = fs::read_to_string(sterna.data().join("admin.token"))?;
    let port = sterna.port(Service::Http);
    let creators = (0..CREATORS).map(|_| Ok(TcpStream::connect((Ipv4Addr::LOCALHOST, port))?));
    let creators: Vec<TcpStream> = creators.collect::<Result<_>>()?;
    run_workers(creators, |number, mut stream| {
        for user in (number..users).step_by(CREATORS) {
            let body = json!({ "address": address(user), "password_hash": PASSWORD_HASH }).to_string();
            let request = format!(
                "POST /api/v1/accounts HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {}\r\n\
                     Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
                token.trim(),
                body.len()
            );
            stream.write_all(request.as_bytes())?;
            read_answer(&mut stream).with_context(|| format!("creating user {user}"))?;
        }
        Ok(())
    })?;
    Ok(())
}

/// Reads one HTTP response with a Content-Length. Returns an error unless its status is 2xx.
fn read_answer(stream: &mut TcpStream) -> Result<()> {
    let mut received = Vec::new();
    loop {
        let mut chunk = [0; 4096];
        let read = stream.read(&mut chunk)?;
        if read == 0 {
            bail!("the admin API closed the connection");
        }
        received.extend_from_slice(&chunk[..read]);
        let text = String::from_utf8_lossy(&received);
        let Some((head, body)) = text.split_once("\r\n\r\n") else { continue };
        let length =
            head.lines().find_map(|line| line.to_lowercase().strip_prefix("content-length: ")?.parse().ok());
        if body.len() < length.unwrap_or(0_usize) {
            continue;
        }
        if !head.starts_with("HTTP/1.1 2") {
            bail!("{text}");
        }
        return Ok(());
    }
}

impl Server for SternaServer {
    fn name(&self) -> &'static str {
        self.name
    }

    fn ports(&self) -> Ports {
        ports(&self.sterna)
    }

    fn roots(&self) -> Vec<u32> {
        vec![self.sterna.pid()]
    }

    fn imap_roots(&self) -> Vec<u32> {
        self.roots()
    }

    fn authority(&self) -> &Path {
        &self.authority
    }

    fn data(&self) -> &Path {
        &self.data
    }

    fn deferred_work(&self) -> Duration {
        DEFERRED_WORK
    }

    fn restart(&mut self) -> Result<Duration> {
        restart(&mut self.sterna)
    }

    fn nodes(&self) -> Vec<&TestServer> {
        vec![&self.sterna]
    }

    fn verify(&self) -> Result<()> {
        verify(&self.sterna)
    }
}

/// Shuts a node down and starts it again. Returns how long the start took.
pub(crate) fn restart(sterna: &mut TestServer) -> Result<Duration> {
    sterna.terminate();
    let status = sterna.wait();
    if !status.success() {
        bail!("the server ended with {status}");
    }
    let began = Instant::now();
    sterna.run();
    Ok(began.elapsed())
}

/// Returns the ports of a node.
pub(super) fn ports(sterna: &TestServer) -> Ports {
    Ports {
        smtp: sterna.port(Service::Mx),
        lmtp: sterna.port(Service::Lmtp),
        imap: sterna.port(Service::Imap),
        imaps: sterna.port(Service::Imaps),
    }
}

/// Returns an error unless `sterna bodies verify` finds no problems.
pub(super) fn verify(sterna: &TestServer) -> Result<()> {
    let report = sterna.cli(&["bodies", "verify", "--json"]).stdout;
    let last = report.trim_end().lines().next_back().unwrap_or_default();
    let parsed: serde_json::Value = serde_json::from_str(&report).or_else(|_| serde_json::from_str(last))?;
    match parsed["problem_count"].as_u64() {
        Some(0) => Ok(()),
        _ => bail!("bodies verify: {report}"),
    }
}
