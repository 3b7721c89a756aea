//! HAProxy as the load balancer in front of a server.

use std::fmt::Write as _;
use std::fs;
use std::net::Ipv4Addr;
use std::process::Command;

use tempfile::TempDir;

use crate::background::Background;
use crate::host::{free_port, wait_for};

/// The address from which HAProxy connects to servers.
pub const ADDRESS: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 50);

/// The load balancer. Dropping it stops it.
#[derive(Debug)]
pub struct HaProxy {
    ports: Vec<u16>,
    _program: Background,
    _folder: TempDir,
}

impl HaProxy {
    /// Starts HAProxy, which forwards to each of these ports on 127.0.0.1. Each port comes with options for
    /// its `server` line in HAProxy's configuration.
    pub fn start(servers: &[(u16, &str)]) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let ports: Vec<u16> = servers.iter().map(|_| free_port()).collect();
        let mut text =
            "defaults\n mode tcp\n timeout connect 60s\n timeout client 60s\n timeout server 60s\n"
                .to_owned();
        for ((server, options), port) in servers.iter().zip(&ports) {
            let line = format!("server sterna 127.0.0.1:{server} source {ADDRESS} {options}");
            writeln!(text, "listen port{port}\n bind 127.0.0.1:{port}\n {line}").expect("a string");
        }
        let configuration = folder.path().join("haproxy.cfg");
        fs::write(&configuration, text).expect("a writable folder");
        let mut command = Command::new("haproxy");
        let program = Background::start(command.arg("-db").arg("-f").arg(configuration), folder.path());
        let proxy = Self { ports, _program: program, _folder: folder };
        for port in &proxy.ports {
            wait_for("haproxy", || std::net::TcpStream::connect((Ipv4Addr::LOCALHOST, *port)).ok());
        }
        proxy
    }

    /// Returns the HAProxy port that forwards to the server with this index.
    pub fn port(&self, server: usize) -> u16 {
        self.ports[server]
    }
}
