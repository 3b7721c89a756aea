//! A signed root zone. Knot DNS signs it, and unbound is the validating resolver, as on the machine of a mail
//! server. Neither program queries any other server.

use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::process::Command;

use tempfile::TempDir;

use crate::background::Background;
use crate::host::{free_port, wait_for};
use crate::programs::run;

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
        let signer = free_port();
        let port = free_port();
        let zone =
            ". 60 SOA ns.test. admin.test. 1 3600 600 86400 60\n. 60 NS ns.test.\nns.test. 60 A 127.0.0.1\n";
        fs::write(path.join("zone"), format!("{zone}{records}")).expect("a writable folder");
        let knot = format!(
            "server:\n  rundir: {path:?}\n  listen: 127.0.0.1@{signer}\ndatabase:\n  storage: {path:?}\n\
             zone:\n  - domain: .\n    storage: {path:?}\n    file: zone\n    dnssec-signing: on\n"
        );
        fs::write(path.join("knot.conf"), knot).expect("a writable folder");
        let knot = Background::start(Command::new("knotd").arg("-c").arg(path.join("knot.conf")), path);
        let keys = wait_for("a signed zone", || {
            let mut query = Command::new("kdig");
            query.args(["@127.0.0.1", "-p", &signer.to_string(), "+noall", "+answer", ".", "DNSKEY"]);
            let keys = run(&mut query).stdout;
            keys.contains("DNSKEY").then_some(keys)
        });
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
