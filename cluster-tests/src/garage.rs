//! Garage, a real S3 service, on loopback.

use std::fs;
use std::net::TcpStream;
use std::process::Command;

use tempfile::TempDir;

use crate::background::Background;
use crate::host::{free_port, wait_for};
use crate::programs::run;

/// Access key for clients.
pub const ACCESS_KEY: &str = "GKabababababababababababab";
/// Secret key for clients.
pub const SECRET_KEY: &str = "cdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcd";
/// The only region for which Garage accepts request signatures.
pub const REGION: &str = "garage";

/// The service. Dropping it stops it.
#[derive(Debug)]
pub struct Garage {
    _program: Background,
    folder: TempDir,
    port: u16,
}

impl Garage {
    /// Starts Garage with one bucket.
    pub fn start(bucket: &str) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let path = folder.path();
        let port = free_port();
        let calls = free_port();
        let configuration = format!(
            "metadata_dir = {:?}\ndata_dir = {:?}\ndb_engine = \"lmdb\"\nreplication_factor = 1\n\
             rpc_bind_addr = \"127.0.0.1:{calls}\"\nrpc_public_addr = \"127.0.0.1:{calls}\"\n\
             rpc_secret = {SECRET_KEY:?}\n\
             [s3_api]\ns3_region = {REGION:?}\napi_bind_addr = \"127.0.0.1:{port}\"\nroot_domain = \".s3.test\"\n",
            path.join("metadata"),
            path.join("data"),
        );
        fs::write(path.join("garage.toml"), configuration).expect("a writable folder");
        let mut command = Command::new("garage");
        command.arg("-c").arg(path.join("garage.toml")).arg("server");
        let service = Self { _program: Background::start(&mut command, path), folder, port };
        wait_for("garage", || run(&mut service.command(&["status"])).status.success().then_some(()));
        let id = run(&mut service.command(&["node", "id", "-q"])).succeeded().stdout;
        let node = id.split('@').next().expect("an id");
        let steps: [&[&str]; 5] = [
            &["layout", "assign", "-z", "one", "-c", "1G", node],
            &["layout", "apply", "--version", "1"],
            &["bucket", "create", bucket],
            &["key", "import", "--yes", "-n", "sterna", ACCESS_KEY, SECRET_KEY],
            &["bucket", "allow", "--read", "--write", bucket, "--key", "sterna"],
        ];
        for step in steps {
            run(&mut service.command(step)).succeeded();
        }
        wait_for("Garage's S3 service", || TcpStream::connect(("127.0.0.1", port)).ok());
        service
    }

    /// Returns the URL of Garage's S3 service.
    pub fn endpoint(&self) -> String {
        format!("http://127.0.0.1:{}", self.port)
    }

    /// Returns a value for the setting `standby.bodies`: an inline TOML table that describes `bucket`. Also
    /// writes the credentials file that the table names.
    pub fn bodies(&self, bucket: &str) -> String {
        let file = self.folder.path().join("credentials");
        let endpoint = self.endpoint();
        let keys = format!("AWS_ACCESS_KEY_ID={ACCESS_KEY}\nAWS_SECRET_ACCESS_KEY={SECRET_KEY}\n");
        fs::write(&file, keys).expect("a writable folder");
        format!(
            "{{ store = \"s3\", bucket = {bucket:?}, region = {REGION:?}, endpoint = {endpoint:?}, plain_http = true, \
             credentials = \"file\", credentials_file = {file:?} }}"
        )
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new("garage");
        command.arg("-c").arg(self.folder.path().join("garage.toml")).args(arguments);
        command
    }
}
