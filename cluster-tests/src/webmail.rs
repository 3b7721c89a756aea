//! Roundcube, and Radicale for calendars and contacts, with the settings of `helm/compose-webmail.yaml`.

use std::fs;
use std::net::{Ipv4Addr, TcpStream};
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

use crate::background::Background;
use crate::host::{free_port, wait_for};
use crate::programs::run;
use crate::server::{Service, TestServer};

/// Where Debian installs Roundcube.
pub(crate) const ROUNDCUBE: &str = "/usr/share/roundcube";

/// Roundcube or Radicale, running on loopback. Dropping it stops it.
#[derive(Debug)]
pub struct WebProgram {
    _program: Background,
    folder: TempDir,
    port: u16,
}

impl WebProgram {
    /// Starts Roundcube for this server.
    pub fn roundcube(server: &TestServer) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let configuration = write_roundcube_configuration(folder.path());
        let port = free_port();
        let mut command = Command::new("php");
        command.args(["-S", &format!("127.0.0.1:{port}"), "-t", ROUNDCUBE]);
        command.env("ROUNDCUBE_CONFIG_DIR", configuration).env("SSL_CERT_FILE", server.authority());
        for line in recipe(server, "roundcube", "environment") {
            let (name, value) = line.split_once(": ").expect("a variable and its value");
            command.env(name, unquoted(value));
        }
        Self::start(command, folder, port)
    }

    /// Starts Radicale for this server.
    pub fn radicale(server: &TestServer) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let port = free_port();
        let mut command = Command::new("python3");
        command.args(["-m", "radicale"]).env("SSL_CERT_FILE", server.authority());
        for line in recipe(server, "radicale", "command") {
            command.arg(unquoted(line.strip_prefix("- ").expect("an item of a list")));
        }
        command.arg(format!("--server-hosts=127.0.0.1:{port}"));
        command.arg(format!("--storage-filesystem-folder={}", folder.path().display()));
        Self::start(command, folder, port)
    }

    fn start(mut command: Command, folder: TempDir, port: u16) -> Self {
        let program = Background::start(&mut command, folder.path());
        wait_for("the web server", || TcpStream::connect((Ipv4Addr::LOCALHOST, port)).ok());
        Self { _program: program, folder, port }
    }

    /// Returns the folder with the program's data.
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Returns the program's URL.
    pub fn url(&self) -> String {
        format!("http://127.0.0.1:{}/", self.port)
    }
}

/// Creates Roundcube's database, and writes the settings that `helm/compose-webmail.yaml` leaves out because
/// Roundcube's container image generates them.
fn write_roundcube_configuration(folder: &Path) -> std::path::PathBuf {
    let database = folder.join("database");
    let configuration = folder.join("config");
    let schema = format!(
        "(new PDO('sqlite:{}'))->exec(file_get_contents('{ROUNDCUBE}/SQL/sqlite.initial.sql'));",
        database.display()
    );
    run(Command::new("php").args(["-r", &schema])).succeeded();
    fs::create_dir(&configuration).expect("a writable folder");
    for file in ["defaults.inc.php", "mimetypes.php"] {
        fs::copy(Path::new("/etc/roundcube").join(file), configuration.join(file))
            .expect("Roundcube is installed");
    }
    let settings = format!(
        "<?php\n$config['db_dsnw'] = 'sqlite:///{}';\n$config['des_key'] = 'twenty-four octets long.';\n\
         $config['temp_dir'] = '{folder}';\n$config['log_driver'] = 'stdout';\n",
        database.display(),
        folder = folder.display(),
    );
    fs::write(configuration.join("config.inc.php"), settings).expect("a writable folder");
    configuration
}

/// Reads `helm/compose-webmail.yaml`, and returns the lines under `key` in the definition of `service`. The
/// names and ports of `server` are filled in.
fn recipe(server: &TestServer, service: &str, key: &str) -> Vec<String> {
    let ports = [(2993, Service::Imaps), (2465, Service::Submissions), (4190, Service::ManageSieve)];
    let adapt = |line: &str| {
        ports.iter().fold(line.trim().to_owned(), |line, (port, service)| {
            line.replace(&format!("${{HOST_NAME}}:{port}"), &format!("localhost:{}", server.port(*service)))
        })
    };
    let service = format!("  {service}:");
    let key = format!("    {key}:");
    let lines = include_str!("../../helm/compose-webmail.yaml").lines();
    let block = lines.skip_while(|line| *line != service).skip_while(|line| *line != key).skip(1);
    let lines: Vec<String> = block
        .take_while(|line| line.starts_with("      "))
        .filter(|line| !line.trim().starts_with('#'))
        .map(adapt)
        .collect();
    assert!(!lines.is_empty(), "compose-webmail.yaml has no{key} under{service}");
    lines
}

fn unquoted(value: &str) -> &str {
    value.trim_matches(|quote| quote == '\'' || quote == '"')
}
