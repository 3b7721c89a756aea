//! A remote mail server: Postfix's `smtp-sink`, which stores what it accepts.

use std::fs;
use std::net::Ipv4Addr;
use std::process::{Child, Command, Stdio};

use tempfile::TempDir;

use crate::host::wait_for;

/// The server. Dropping it stops it.
#[derive(Debug)]
pub struct Sink {
    address: Ipv4Addr,
    port: u16,
    folder: TempDir,
    child: Child,
}

impl Sink {
    /// Accepts everything.
    pub fn accepting(address: Ipv4Addr, port: u16) -> Self {
        Self::start(address, port, &[])
    }

    /// Accepts everything, but does not announce 8BITMIME.
    pub fn without_eight_bit(address: Ipv4Addr, port: u16) -> Self {
        Self::start(address, port, &["-8"])
    }

    /// Always replies `450` to this command (RCPT, DATA, `.`, …).
    pub fn deferring(address: Ipv4Addr, port: u16, command: &str) -> Self {
        Self::start(address, port, &["-r", command])
    }

    /// Always replies `500` to this command.
    pub fn rejecting(address: Ipv4Addr, port: u16, command: &str) -> Self {
        Self::start(address, port, &["-f", command])
    }

    /// Replies `421` to every connection and closes it.
    pub fn overloaded(address: Ipv4Addr, port: u16) -> Self {
        Self::start(address, port, &["-Q", "CONNECT"])
    }

    fn start(address: Ipv4Addr, port: u16, options: &[&str]) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let mut command = Command::new("smtp-sink");
        if rustix::process::geteuid().is_root() {
            command.args(["-u", "root"]); // smtp-sink requires a user name when run by root
        }
        command.args(options).arg("-d").arg(folder.path().join("mail."));
        command.arg(format!("{address}:{port}")).arg("100");
        let child = command.stdout(Stdio::null()).stderr(Stdio::inherit()).spawn().expect("smtp-sink runs");
        let sink = Self { address, port, folder, child };
        wait_for("smtp-sink", || std::net::TcpStream::connect((sink.address, sink.port)).ok());
        sink
    }

    /// Returns the messages that the server has accepted completely so far, in no particular order.
    pub fn each_message(&self) -> impl Iterator<Item = String> {
        let files = fs::read_dir(self.folder.path()).expect("the folder");
        files
            .filter_map(|file| fs::read(file.ok()?.path()).ok())
            .map(|octets| String::from_utf8_lossy(&octets).into_owned())
            .filter(|message| message.contains("\nSubject:"))
    }

    /// Returns the accepted messages, sorted.
    pub fn messages(&self) -> Vec<String> {
        let mut messages: Vec<String> = self.each_message().collect();
        messages.sort();
        messages
    }

    /// Waits for `count` messages.
    pub fn wait_for(&self, count: usize) -> Vec<String> {
        wait_for("messages at smtp-sink", || {
            let messages = self.messages();
            (messages.len() >= count).then_some(messages)
        })
    }
}

impl Drop for Sink {
    fn drop(&mut self) {
        // `smtp-sink` may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
