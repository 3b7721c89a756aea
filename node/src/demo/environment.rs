//! The demo's folder, its two users, and the certificates, ports and configuration of each server.

use std::fs;
use std::net::{Ipv4Addr, TcpListener};
use std::ops::Range;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use rand::Rng as _;

use super::certificates::Certificates;
use super::client::Endpoint;

/// The demo's domain. `.test` is reserved for such uses (RFC 6761 §6.2).
pub(super) const DOMAIN: &str = "demo.test";

/// The ports that the demo chooses from. They are below the ephemeral range, so that no outgoing connection
/// takes a demo server's port while that server is down. The servers of the tests have the ports below them.
const PORT_RANGE: Range<u16> = 25_000..32_000;

/// One of the two users.
#[derive(Debug, Clone)]
pub(super) struct Person {
    pub(super) name: &'static str,
    pub(super) address: String,
    pub(super) password: String,
}

/// Ports on 127.0.0.1.
#[derive(Debug, Clone, Copy)]
pub(super) struct Ports {
    pub(super) mx: u16,
    pub(super) submission: u16,
    pub(super) submissions: u16,
    pub(super) imap: u16,
    pub(super) imaps: u16,
    pub(super) pop3: u16,
    pub(super) pop3s: u16,
    pub(super) http: u16,
    /// Port for the other nodes of a cluster.
    #[cfg(feature = "demo-cluster")]
    pub(super) cluster: u16,
}

/// The demo's folder. If the folder is temporary, it is removed when this value is dropped.
#[derive(Debug)]
pub(super) struct Folder {
    pub(super) path: PathBuf,
    is_temporary: bool,
}

/// The two users of the demo.
#[derive(Debug, Clone)]
pub(super) struct People {
    pub(super) ann: Person,
    pub(super) bob: Person,
}

/// Files, ports and accounts of one server, for starting it and for its clients.
#[derive(Debug)]
pub(super) struct DemoServer {
    pub(super) folder: PathBuf,
    pub(super) ports: Ports,
    pub(super) people: People,
    /// Environment variables of the server.
    pub(super) environment: Vec<(&'static str, String)>,
}

impl Folder {
    /// Uses the given folder, or creates a new one in the system's temporary folder.
    pub(super) fn make(folder: Option<&Path>) -> anyhow::Result<Self> {
        let is_temporary = folder.is_none();
        let folder = match folder {
            Some(folder) => folder.to_owned(),
            None => std::env::temp_dir().join(format!("sterna-demo-{}", std::process::id())),
        };
        if is_temporary {
            // Fails if the folder exists already. All users can write to the system's temporary folder, so an
            // existing folder could belong to another user.
            fs::create_dir(&folder).with_context(|| format!("cannot create {}", folder.display()))?;
        } else {
            fs::create_dir_all(&folder).with_context(|| format!("cannot create {}", folder.display()))?;
            let is_empty = fs::read_dir(&folder)?.next().is_none();
            anyhow::ensure!(is_empty, "{} is not empty: the demo needs an empty folder", folder.display());
        }
        Ok(Self { path: folder.canonicalize()?, is_temporary })
    }

    /// Returns "removed" or "kept", depending on what happens to the folder when the demo ends.
    pub(super) fn cleanup_note(&self) -> &'static str {
        if self.is_temporary { "removed" } else { "kept" }
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        if self.is_temporary {
            // Best effort: the system clears its temporary folder anyway.
            let _ = fs::remove_dir_all(&self.path);
        }
    }
}

impl DemoServer {
    /// Writes a server's files into `folder`; `more` is appended to the configuration.
    pub(super) fn set(
        folder: &Path,
        ports: Ports,
        people: People,
        certificates: &Certificates,
        more: &str,
    ) -> anyhow::Result<Self> {
        fs::create_dir_all(folder)?;
        let demo_server = Self { folder: folder.to_owned(), ports, people, environment: Vec::new() };
        fs::write(demo_server.authority(), &certificates.authority)?;
        fs::write(demo_server.folder.join("certificate.pem"), &certificates.certificate)?;
        write_secret(&demo_server.folder.join("key.pem"), &certificates.key)?;
        write_secret(&demo_server.configuration(), &(demo_server.settings() + more))?;
        Ok(demo_server)
    }

    /// Path of the CA certificate that clients must trust.
    pub(super) fn authority(&self) -> PathBuf {
        self.folder.join("ca.pem")
    }

    /// Returns the endpoint at which a client reaches this port of the server.
    pub(super) fn endpoint(&self, port: u16) -> Endpoint {
        Endpoint { address: format!("127.0.0.1:{port}"), authority: Some(self.authority()) }
    }

    /// Path of the server's data folder.
    pub(super) fn data(&self) -> PathBuf {
        self.folder.join("data")
    }

    /// Path of the server's configuration.
    pub(super) fn configuration(&self) -> PathBuf {
        self.folder.join("sterna.toml")
    }

    /// Path of the server's log.
    pub(super) fn log(&self) -> PathBuf {
        self.folder.join("sterna.log")
    }

    fn settings(&self) -> String {
        let ports = self.ports;
        let listen = |key, port| format!("{key} = [\"127.0.0.1:{port}\"]\n");
        [
            "# Written by sterna demo; sterna.example.toml explains every setting.\n".to_owned(),
            format!("[server]\nhost_name = \"localhost\"\ndata = {:?}\n", self.data()),
            "[tls]\ncertificate = \"certificate.pem\"\nkey = \"key.pem\"\n[smtp]\n".to_owned(),
            listen("mx", ports.mx),
            listen("submission", ports.submission),
            listen("submissions", ports.submissions),
            "[imap]\n".to_owned() + &listen("imap", ports.imap) + &listen("imaps", ports.imaps),
            "[pop3]\n".to_owned() + &listen("pop3", ports.pop3) + &listen("pop3s", ports.pop3s),
            "[doctor]\ndaily = false\n".to_owned(),
            "[managesieve]\nlisten = []\n".to_owned(),
            "[public]\ndav = true\nwebmail = true\n".to_owned(),
            "[http]\n".to_owned() + &listen("listen", ports.http),
        ]
        .concat()
    }
}

impl People {
    pub(super) fn new() -> Self {
        Self { ann: Person::new("Ann"), bob: Person::new("Bob") }
    }

    pub(super) fn both(&self) -> [&Person; 2] {
        [&self.ann, &self.bob]
    }
}

impl Person {
    fn new(name: &'static str) -> Self {
        let address = format!("{}@{DOMAIN}", name.to_lowercase());
        let letters = b"abcdefghijkmnpqrstuvwxyz23456789";
        let mut random = rand::rng();
        let password = (0..16).map(|_| char::from(letters[random.random_range(0..letters.len())])).collect();
        Self { name, address, password }
    }
}

impl Ports {
    /// Finds free ports. A listener on each port is added to `held`, so that no port is returned twice. Drop
    /// `held` before the servers start.
    pub(super) fn free(held: &mut Vec<TcpListener>) -> anyhow::Result<Self> {
        let first = rand::rng().random_range(PORT_RANGE);
        let mut candidates = (first..PORT_RANGE.end).chain(PORT_RANGE.start..first);
        let mut free = || -> anyhow::Result<u16> {
            let listener = candidates.find_map(|port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).ok());
            let listener = listener.context("no free port on loopback")?;
            let port = listener.local_addr()?.port();
            held.push(listener);
            Ok(port)
        };
        Ok(Self {
            mx: free()?,
            submission: free()?,
            submissions: free()?,
            imap: free()?,
            imaps: free()?,
            pop3: free()?,
            pop3s: free()?,
            http: free()?,
            #[cfg(feature = "demo-cluster")]
            cluster: free()?,
        })
    }
}

/// Writes a file that only this user may read.
fn write_secret(path: &Path, text: &str) -> std::io::Result<()> {
    use std::io::Write as _;
    use std::os::unix::fs::OpenOptionsExt as _;
    let mut file = fs::OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path)?;
    file.write_all(text.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_are_below_ephemeral_range() {
        let mut held = Vec::new();
        Ports::free(&mut held).expect("free ports");
        let ports: Vec<u16> = held.iter().map(|one| one.local_addr().expect("bound").port()).collect();
        assert!(ports.len() >= 8 && ports.iter().all(|port| *port < 32_768), "{ports:?}");
    }
}
