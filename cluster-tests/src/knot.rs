//! Knot DNS, a name server that accepts dynamic updates.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::Command;

use tempfile::TempDir;

use crate::background::Background;
use crate::host::{free_port, wait_for};
use crate::programs::run;

/// The name server. Dropping it stops it.
#[derive(Debug)]
pub struct Knot {
    program: Background,
    folder: TempDir,
    address: SocketAddr,
}

impl Knot {
    /// Starts Knot as the primary server of `zone`, in which all names have the address 127.0.0.1.
    pub fn start(zone: &str) -> Self {
        let records = format!("{zone}. 60 A 127.0.0.1\n*.{zone}. 60 A 127.0.0.1\n");
        Self::start_at((Ipv4Addr::LOCALHOST, free_port()).into(), zone, &records)
    }

    /// Starts Knot at this address of the host, as the primary server of `zone`. `records` contains one
    /// record per line. Without an SOA record, the zone gets one, and an NS record.
    pub fn start_at(address: SocketAddr, zone: &str, records: &str) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let path = folder.path();
        let key = run(Command::new("keymgr").args(["-t", "sterna", "hmac-sha256"])).succeeded().stdout;
        fs::write(path.join("key"), &key).expect("a writable folder");
        let apex = if records.contains(" SOA ") {
            ""
        } else {
            "@ 60 SOA ns admin 1 3600 600 86400 60\n@ 60 NS ns\n"
        };
        let records = format!("{apex}{records}");
        fs::write(path.join("zone"), records).expect("a writable folder");
        let folders = format!("rundir: {path:?}\n");
        let configuration = format!(
            "server:\n  {folders}  listen: {}@{}\n{key}\
             acl:\n  - id: updates\n    key: sterna\n    action: update\n\
             database:\n  storage: {path:?}\n\
             zone:\n  - domain: {zone}\n    storage: {path:?}\n    file: zone\n    acl: updates\n",
            address.ip(),
            address.port(),
        );
        fs::write(path.join("knot.conf"), configuration).expect("a writable folder");
        let program = Background::start(Command::new("knotd").arg("-c").arg(path.join("knot.conf")), path);
        let server = Self { program, folder, address };
        wait_for("the zone", || server.log().contains("loaded, serial").then_some(()));
        wait_for("knot", || std::net::TcpStream::connect(server.address()).ok());
        server
    }

    /// Returns Knot's address, for both UDP and TCP.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the file with the TSIG key for updates.
    pub fn key(&self) -> PathBuf {
        self.folder.path().join("key")
    }

    /// Returns Knot's log.
    pub fn log(&self) -> String {
        self.program.log()
    }
}
