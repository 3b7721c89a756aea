//! Azurite, Microsoft's emulator of Azure Blob Storage, on loopback.

use std::fs;
use std::net::TcpStream;
use std::process::Command;

use tempfile::TempDir;

use crate::background::Background;
use crate::host::{free_port, wait_for};
use crate::programs::run;

const ACCOUNT: &str = "sterna";
/// The account's key: `sterna-test-key` in base64.
const KEY: &str = "c3Rlcm5hLXRlc3Qta2V5";
/// A SAS token for the whole account, signed with [`KEY`].
const SAS_TOKEN: &str = "sv=2019-12-12&ss=b&srt=sco&sp=rwdlac&se=2099-01-01T00%3A00%3A00Z\
                         &sig=JF9kYR6%2BU4gx61QLnZ87ZmRS0a7mCfDmW8bpGnnfdNE%3D";

/// How a client authenticates.
#[derive(Debug, Clone, Copy)]
pub enum Login {
    /// With the account's key.
    Key,
    /// With a SAS token.
    SasToken,
}

/// The service. Dropping it stops it.
#[derive(Debug)]
pub struct Azurite {
    _program: Background,
    folder: TempDir,
    endpoint: String,
}

impl Azurite {
    /// Starts Azurite with these containers. It keeps them in memory.
    pub fn start(containers: &[&str]) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let port = free_port();
        let mut command = Command::new("azurite-blob");
        command.args(["--blobHost", "127.0.0.1", "--blobPort", &port.to_string()]);
        command.args(["--disableTelemetry", "--inMemoryPersistence", "--silent"]);
        command.env("AZURITE_ACCOUNTS", format!("{ACCOUNT}:{KEY}")).current_dir(folder.path());
        let _program = Background::start(&mut command, folder.path());
        let service = Self { _program, folder, endpoint: format!("http://127.0.0.1:{port}/{ACCOUNT}") };
        wait_for("Azurite", || TcpStream::connect(("127.0.0.1", port)).ok());
        for container in containers {
            service.request("PUT", container, "");
        }
        service
    }

    /// Returns the settings of a container, as lines for `[bodies]` or `[backup]`. Also writes the credentials file
    /// that they name.
    pub fn settings(&self, container: &str, login: Login) -> String {
        let file = self.folder.path().join(container);
        let credentials = match login {
            Login::Key => format!("AZURE_STORAGE_KEY={KEY}\n"),
            Login::SasToken => format!("AZURE_STORAGE_SAS_TOKEN={SAS_TOKEN}\n"),
        };
        fs::write(&file, credentials).expect("a writable folder");
        format!(
            "store = \"azure\"\naccount = {ACCOUNT:?}\nbucket = {container:?}\nendpoint = {:?}\nplain_http = true\n\
             credentials = \"file\"\ncredentials_file = {file:?}\n",
            self.endpoint
        )
    }

    /// Returns the number of objects in a folder of a container.
    pub fn objects(&self, container: &str, folder: &str) -> usize {
        self.request("GET", container, &format!("&comp=list&prefix={folder}/")).matches("<Blob>").count()
    }

    fn request(&self, method: &str, container: &str, query: &str) -> String {
        let url = format!("{}/{container}?restype=container{query}&{SAS_TOKEN}", self.endpoint);
        let options = ["--silent", "--show-error", "--fail", "--noproxy", "*", "--request", method];
        run(Command::new("curl").args(options).arg(url)).succeeded().stdout
    }
}
