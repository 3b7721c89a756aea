//! Pebble, a small certificate authority for tests of ACME clients, on loopback.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

use crate::background::Background;
use crate::certificates::{self, Certificates};
use crate::host::{free_port, wait_for};
use crate::programs::{Run, run};

/// Key id and key (in base64url) of the only external account, for [`PebbleOptions::needs_account`].
pub const ACCOUNT: (&str, &str) =
    ("kid-1", "zWNDZM6eQGHWpSRTPal5eIUYFTu7EajVIoguysqZ9wG44nMEtx3MUAsUDkMTQ12W");

/// Options of the authority.
#[derive(Debug, Clone, Copy)]
pub struct PebbleOptions {
    /// Port that Pebble uses for validation in place of 80.
    pub http_port: u16,
    /// Port that Pebble uses for validation in place of 443.
    pub tls_port: u16,
    /// Name server that Pebble queries.
    pub name_server: SocketAddr,
    /// Lifetime of certificates.
    pub lifetime_seconds: u64,
    /// Whether creating an account requires external account binding.
    pub needs_account: bool,
}

/// The running authority. Dropping it stops it.
#[derive(Debug)]
pub struct Pebble {
    program: Background,
    folder: TempDir,
    port: u16,
    management: u16,
    files: Certificates,
    /// Serves the directory in place of Pebble.
    front: Option<Background>,
}

impl Pebble {
    /// Starts Pebble, and waits until it answers.
    pub fn start(options: &PebbleOptions) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let files = certificates::generate(folder.path(), &["localhost", "127.0.0.1"]);
        let port = free_port();
        let management = free_port();
        let configuration = serde_json::json!({"pebble": {
            "listenAddress": format!("127.0.0.1:{port}"),
            "managementListenAddress": format!("127.0.0.1:{management}"),
            "certificate": files.certificate,
            "privateKey": files.key,
            "httpPort": options.http_port,
            "tlsPort": options.tls_port,
            "certificateValidityPeriod": options.lifetime_seconds,
            "externalAccountBindingRequired": options.needs_account,
            "externalAccountMACKeys": {ACCOUNT.0: ACCOUNT.1},
        }});
        let path = folder.path().join("pebble.json");
        fs::write(&path, configuration.to_string()).expect("a writable folder");
        let mut command = Command::new("pebble");
        command.arg("-config").arg(path).arg("-dnsserver").arg(options.name_server.to_string());
        // Without this setting Pebble waits for up to 15 seconds before each validation.
        command.env("PEBBLE_VA_NOSLEEP", "1");
        // By default it refuses good nonces at random, without a seed. Three in a row fail an order.
        command.env("PEBBLE_WFE_NONCEREJECT", "0");
        let program = Background::start(&mut command, folder.path());
        let pebble = Self { program, folder, port, management, files, front: None };
        wait_for("pebble", || pebble.get(management, "/roots/0").status.success().then_some(()));
        pebble
    }

    /// Adds renewal information (RFC 9773), which Debian's Pebble lacks: a file server takes over the directory.
    pub fn with_renewal_info(mut self) -> Self {
        let folder = self.folder.path().join("front");
        fs::create_dir(&folder).expect("a writable folder");
        let directory = self.get(self.port, "/dir").succeeded().stdout;
        let mut directory: serde_json::Value = serde_json::from_str(&directory).expect("JSON");
        self.port = free_port();
        // A certificate's identifier becomes the URL's fragment, so one file answers for all certificates.
        directory["renewalInfo"] = format!("https://localhost:{}/window#", self.port).into();
        fs::write(folder.join("dir"), directory.to_string()).expect("a writable folder");
        let mut command = Command::new("openssl");
        command.args(["s_server", "-quiet", "-WWW", "-accept", &format!("127.0.0.1:{}", self.port)]);
        command.arg("-cert").arg(&self.files.certificate).arg("-key").arg(&self.files.key);
        self.front = Some(Background::start(command.current_dir(&folder), &folder));
        wait_for("the directory", || self.get(self.port, "/dir").status.success().then_some(()));
        self
    }

    /// Asks for the immediate renewal of all certificates, future ones included.
    pub fn suggest_renewal(&self) {
        let info = r#"{"suggestedWindow": {"start": "2020-01-01T00:00:00Z", "end": "2020-01-02T00:00:00Z"}}"#;
        fs::write(self.folder.path().join("front/window"), info).expect("a writable folder");
    }

    /// Returns the settings with which a server uses this authority.
    pub fn settings(&self) -> String {
        format!("directory = {:?}\nauthority = {:?}\n", self.directory(), self.authority())
    }

    /// Returns the URL of the ACME directory.
    pub fn directory(&self) -> String {
        format!("https://localhost:{}/dir", self.port)
    }

    /// Returns the file with the CA certificate for connections to the directory.
    pub fn authority(&self) -> PathBuf {
        self.folder.path().join("ca.pem")
    }

    /// Returns a file with the root certificate of the chains that Pebble issues. Pebble creates a new root
    /// at each start.
    pub fn root(&self) -> PathBuf {
        let path = self.folder.path().join("root.pem");
        fs::write(&path, self.get(self.management, "/roots/0").succeeded().stdout)
            .expect("a writable folder");
        path
    }

    /// Returns Pebble's log.
    pub fn log(&self) -> String {
        self.program.log()
    }

    fn get(&self, port: u16, path: &str) -> Run {
        let mut command = Command::new("curl");
        let authority: &Path = &self.folder.path().join("ca.pem");
        command.args(["--silent", "--show-error", "--fail", "--cacert"]).arg(authority);
        run(command.arg(format!("https://localhost:{port}{path}")))
    }
}
