//! A signed root zone. Knot DNS signs it, and unbound is the validating resolver, as on the machine of a mail
//! server. Neither program queries any other server.

use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use tempfile::TempDir;

use crate::background::Background;
use crate::host::{free_port, wait_for};
use crate::programs::run;
use crate::test_env::print_uncaptured;

/// How often Knot DNS is started, each time on another port. A resolver of another test may have taken the UDP port.
const SIGNER_STARTS: usize = 4;
/// Time that one start may take.
const SIGNER_TIMEOUT: Duration = Duration::from_secs(20);

/// Knot DNS and unbound, on loopback. Dropping this value stops both.
#[derive(Debug)]
pub struct SignedDns {
    _programs: [Background; 2],
    _folder: TempDir,
    port: u16,
}

impl SignedDns {
    /// Serves `records`, which are written in zone file syntax. No other names exist.
    pub fn start(records: &str) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let path = folder.path();
        let port = free_port();
        let signer =
            (0..SIGNER_STARTS).find_map(|start| start_signer(records, &path.join(start.to_string())));
        let (knot, signer, keys) = signer.expect("a signed zone");
        fs::write(path.join("anchor"), keys).expect("a writable folder");
        let unbound = format!(
            "server:\n  interface: 127.0.0.1@{port}\n  do-daemonize: no\n  username: \"\"\n  chroot: \"\"\n  \
             directory: {path:?}\n  pidfile: \"\"\n  use-syslog: no\n  do-ip6: no\n  do-not-query-localhost: no\n  \
             trust-anchor-file: {:?}\n  local-zone: \"test.\" nodefault\n\
             forward-zone:\n  name: \".\"\n  forward-addr: 127.0.0.1@{signer}\n",
            path.join("anchor"),
        );
        fs::write(path.join("unbound.conf"), unbound).expect("a writable folder");
        let mut unbound = Command::new("unbound");
        let unbound = Background::start(unbound.args(["-d", "-c"]).arg(path.join("unbound.conf")), path);
        let servers = Self { _programs: [knot, unbound], _folder: folder, port };
        wait_for("unbound", || TcpStream::connect(servers.address()).ok());
        servers
    }

    /// Returns the address of the server that validates answers.
    pub fn address(&self) -> SocketAddr {
        SocketAddr::from(([127, 0, 0, 1], self.port))
    }
}

/// Starts Knot DNS in the new folder `path`. Returns it with its port and its public keys, or prints its log if it
/// does not serve the signed zone in time.
fn start_signer(records: &str, path: &Path) -> Option<(Background, u16, String)> {
    let port = free_port();
    fs::create_dir(path).expect("a writable folder");
    let zone =
        ". 60 SOA ns.test. admin.test. 1 3600 600 86400 60\n. 60 NS ns.test.\nns.test. 60 A 127.0.0.1\n";
    fs::write(path.join("zone"), format!("{zone}{records}")).expect("a writable folder");
    let knot = format!(
        "server:\n  rundir: {path:?}\n  listen: 127.0.0.1@{port}\ndatabase:\n  storage: {path:?}\n\
         zone:\n  - domain: .\n    storage: {path:?}\n    file: zone\n    dnssec-signing: on\n"
    );
    fs::write(path.join("knot.conf"), knot).expect("a writable folder");
    let knot = Background::start(Command::new("knotd").arg("-c").arg(path.join("knot.conf")), path);
    let deadline = Instant::now() + SIGNER_TIMEOUT;
    let keys = wait_for("an answer of Knot DNS", || {
        let mut query = Command::new("kdig");
        query.args(["@127.0.0.1", "-p", &port.to_string(), "+timeout=1", "+noall", "+answer", ".", "DNSKEY"]);
        let keys = Some(run(&mut query).stdout).filter(|keys| keys.contains("DNSKEY"));
        (keys.is_some() || Instant::now() > deadline).then_some(keys)
    });
    if keys.is_none() {
        print_uncaptured(&format!("--- knotd serves no signed zone\n{}", knot.log()));
    }
    Some((knot, port, keys?))
}
