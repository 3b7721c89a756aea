//! Remote mail servers for outgoing mail: Postfix's `smtp-sink`, which discards what it accepts.

use std::fs::{self, File};
use std::net::{Ipv4Addr, TcpStream};
use std::process::{Child, Command, Stdio};

use anyhow::{Context as _, Result};
use sterna_cluster_tests::host::wait_for;
use tempfile::TempDir;

/// `smtp-sink` servers at several addresses. Dropping this value stops them.
pub(crate) struct Sinks {
    /// Contains the counters of each server.
    folder: TempDir,
    children: Vec<Child>,
}

impl Sinks {
    /// Starts one server on each address, all at the same port.
    pub(crate) fn start(addresses: impl Iterator<Item = Ipv4Addr>, port: u16) -> Result<Self> {
        let mut sinks = Self { folder: tempfile::tempdir()?, children: Vec::new() };
        for address in addresses {
            let counters = File::create(sinks.folder.path().join(sinks.children.len().to_string()))?;
            let mut command = Command::new("smtp-sink");
            if rustix::process::geteuid().is_root() {
                command.args(["-u", "root"]);
            }
            command.args(["-c", &format!("{address}:{port}"), "200"]);
            command.stdin(Stdio::null()).stdout(counters).stderr(Stdio::null());
            sinks.children.push(command.spawn().context("smtp-sink (Debian: postfix)")?);
            wait_for("smtp-sink", || TcpStream::connect((address, port)).ok());
        }
        Ok(sinks)
    }

    /// Returns how many messages have arrived.
    pub(crate) fn messages(&self) -> Result<u64> {
        let count = |number: usize| {
            // `smtp-sink` writes `sess=1 quit=1 mesg=1` and a carriage return after each change of a counter.
            let counters = fs::read_to_string(self.folder.path().join(number.to_string()))?;
            let last = counters.rsplit("mesg=").next().unwrap_or_default();
            Ok(last.trim_matches(|letter: char| !letter.is_ascii_digit()).parse().unwrap_or(0))
        };
        (0..self.children.len()).map(count).sum()
    }
}

impl Drop for Sinks {
    fn drop(&mut self) {
        for child in &mut self.children {
            // The process may have exited already.
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}
