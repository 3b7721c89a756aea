//! PostgreSQL and MariaDB on loopback, with TLS. Each has the database `mail`, and a user that may only read
//! that database.

use std::fs;
use std::os::unix::fs::{PermissionsExt as _, chown};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

use crate::background::Background;
use crate::certificates::{self, Certificates};
use crate::host::{free_port, wait_for};
use crate::programs::{run, run_with};

/// Name of the read-only user.
pub const READER: &str = "reader";
/// Password of [`READER`].
pub const READER_PASSWORD: &str = "reader word";

/// Id of the user and group `nobody`. It is needed because PostgreSQL refuses to run as root.
const NOBODY: u32 = 65_534;

/// Which server runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Product {
    /// PostgreSQL.
    PostgreSql,
    /// MariaDB.
    MariaDb,
}

/// The server. Dropping it stops it.
#[derive(Debug)]
pub struct SqlServer {
    product: Product,
    program: Option<Background>,
    folder: TempDir,
    files: Certificates,
    port: u16,
}

impl SqlServer {
    /// Initializes the server's data folder, and starts the server.
    pub fn start(product: Product) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let files = certificates::generate(folder.path(), &["localhost"]);
        let mut server = Self { product, program: None, folder, files, port: free_port() };
        run(&mut server.create_data()).succeeded();
        server.run();
        let statements = match product {
            Product::PostgreSql => format!(
                "CREATE DATABASE mail; CREATE USER {READER} PASSWORD '{READER_PASSWORD}' IN ROLE pg_read_all_data;"
            ),
            Product::MariaDb => format!(
                "CREATE DATABASE mail; GRANT SELECT ON mail.* TO {READER} IDENTIFIED BY '{READER_PASSWORD}' REQUIRE SSL;"
            ),
        };
        let system = if product == Product::PostgreSql { "postgres" } else { "mysql" };
        run_with(&mut server.client(system), statements.as_bytes()).succeeded();
        server
    }

    /// Returns the URL of the database, with `host` as the host name.
    pub fn url(&self, host: &str) -> String {
        let scheme = if self.product == Product::PostgreSql { "postgresql" } else { "mysql" };
        format!("{scheme}://{host}:{}/mail", self.port)
    }

    /// Returns the CA certificate that clients must trust.
    pub fn authority(&self) -> &Path {
        &self.files.authority
    }

    /// Runs statements in the database, with all rights.
    pub fn execute(&self, statements: &str) {
        run_with(&mut self.client("mail"), statements.as_bytes()).succeeded();
    }

    /// Starts the server again after [`Self::stop`].
    pub fn run(&mut self) {
        let folder = self.folder.path();
        let Certificates { certificate, key, .. } = &self.files;
        let (mut command, ready);
        match self.product {
            Product::PostgreSql => {
                (command, ready) = (self.postgres("postgres"), "ready to accept connections");
                command.args(["-F", "-l", "-h", "127.0.0.1", "-p", &self.port.to_string(), "-k"]).arg(folder);
                command.arg(format!("--ssl_cert_file={}", certificate.display()));
                command.arg(format!("--ssl_key_file={}", key.display()));
            }
            Product::MariaDb => {
                (command, ready) = (self.mariadb("/usr/sbin/mariadbd"), "ready for connections");
                command.args(["--bind-address=127.0.0.1", &format!("--port={}", self.port)]);
                command.arg("--socket").arg(folder.join("socket"));
                command.arg("--ssl-cert").arg(certificate).arg("--ssl-key").arg(key);
            }
        }
        fs::write(folder.join("log"), "").expect("a writable folder");
        let program = self.program.insert(Background::start(&mut command, folder));
        wait_for("the SQL server", || program.log().contains(ready).then_some(()));
    }

    /// Stops the server. All connections to it are closed.
    pub fn stop(&mut self) {
        let Some(program) = self.program.take() else { return };
        if self.product == Product::PostgreSql {
            // A kill would leave PostgreSQL's other processes and its shared memory behind.
            run(self.postgres("pg_ctl").args(["stop", "--mode=immediate"]));
        }
        drop(program);
    }

    fn create_data(&self) -> Command {
        if self.product == Product::MariaDb {
            let mut command = self.mariadb("mariadb-install-db");
            command.args(["--skip-test-db", "--auth-root-authentication-method=normal"]);
            return command;
        }
        fs::set_permissions(&self.files.key, fs::Permissions::from_mode(0o600)).expect("chmod succeeds");
        if rustix::process::getuid().is_root() {
            for path in [self.folder.path(), &self.files.key] {
                chown(path, Some(NOBODY), Some(NOBODY)).expect("chown succeeds as root");
            }
        }
        let mut command = self.postgres("initdb");
        command.args(["--no-sync", "--no-locale", "--encoding=UTF8", "--username=root"]);
        command.args(["--auth-local=trust", "--auth-host=scram-sha-256"]);
        command
    }

    fn client(&self, database: &str) -> Command {
        let folder = self.folder.path();
        let mut command;
        if self.product == Product::PostgreSql {
            command = self.postgres("psql");
            command
                .args(["-X", "-v", "ON_ERROR_STOP=1", "-U", "root", "-p", &self.port.to_string(), "-h"])
                .arg(folder);
        } else {
            command = Command::new("mariadb");
            command.args(["--no-defaults", "--user=root", "--socket"]).arg(folder.join("socket"));
        }
        command.arg(database);
        command
    }

    fn postgres(&self, program: &str) -> Command {
        let versions = fs::read_dir("/usr/lib/postgresql").expect("the package postgresql");
        let newest: Option<PathBuf> = versions.map(|version| version.expect("readable").path()).max();
        let mut command = Command::new(newest.expect("a version").join("bin").join(program));
        command.env("PGDATA", self.folder.path().join("data")).current_dir(self.folder.path());
        if rustix::process::getuid().is_root() {
            command.uid(NOBODY).gid(NOBODY);
        }
        command
    }

    fn mariadb(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        command.args(["--no-defaults", "--skip-name-resolve", "--innodb-log-file-size=4M"]);
        command.arg(format!("--datadir={}", self.folder.path().join("data").display()));
        if rustix::process::getuid().is_root() {
            command.arg("--user=root");
        }
        command
    }
}

impl Drop for SqlServer {
    fn drop(&mut self) {
        self.stop();
    }
}
