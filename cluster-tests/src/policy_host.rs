//! Runs `openssl s_server` as the web server at which a domain publishes its MTA-STS policy.

use std::fs;
use std::net::{Ipv4Addr, TcpStream};
use std::process::Command;

use tempfile::TempDir;

use crate::background::Background;
use crate::certificates::Certificates;
use crate::host::wait_for;

/// The server. Dropping it stops it.
#[derive(Debug)]
pub struct PolicyHost {
    _program: Background,
    _folder: TempDir,
}

impl PolicyHost {
    /// Serves this policy at port 443 of an address on loopback. Needs root.
    pub fn start(address: Ipv4Addr, files: &Certificates, policy: &str) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let published = folder.path().join(".well-known");
        fs::create_dir(&published).expect("a writable folder");
        fs::write(published.join("mta-sts.txt"), policy).expect("a writable folder");
        let mut command = Command::new("openssl");
        command.args(["s_server", "-WWW", "-accept", &format!("{address}:443")]).current_dir(folder.path());
        command.arg("-cert").arg(&files.certificate).arg("-key").arg(&files.key);
        let program = Background::start(&mut command, folder.path());
        wait_for("the policy host", || TcpStream::connect((address, 443)).ok());
        Self { _program: program, _folder: folder }
    }
}
