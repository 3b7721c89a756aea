//! The server of FoundationDB's test double, as a simulated process of its own.

use std::io::{BufRead, BufReader};
use std::net::{Ipv4Addr, TcpListener};

use anyhow::{Result, ensure};
use sterna_fdb_server::Server;

pub(crate) const PORT: u16 = 4500;
/// Each connection to this port sends one line: `recover`, or the double's faults from now on.
pub(crate) const FAULTS_PORT: u16 = 4501;

/// Serves until the process is killed.
pub(crate) fn serve() -> Result<()> {
    ensure!(std::env::var_os("STERNA_SIMULATED").is_some(), "this command runs only inside a simulation");
    let server = Server::listening_at((Ipv4Addr::UNSPECIFIED, PORT).into());
    for stream in TcpListener::bind((Ipv4Addr::UNSPECIFIED, FAULTS_PORT))?.incoming() {
        let mut line = String::new();
        BufReader::new(stream?).read_line(&mut line)?;
        if line.trim() == "recover" { server.recover() } else { server.set_faults(&line) }
    }
    Ok(())
}
