//! Runs the scripts in `cluster-tests/clients/console`, which drive Chromium.

use std::io::Write as _;
use std::net::Ipv4Addr;
use std::process::Command;
use std::time::Duration;

use serde_json::json;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::free_port;
use sterna_cluster_tests::needs;
use sterna_cluster_tests::programs::run_within;
use sterna_cluster_tests::server::{DOMAIN, HOST_NAME, Options, PASSWORD, Service, TestServer};
use sterna_require::Need;
use tempfile::TempDir;

/// Time limit of a script. The longest checks every page, also while other tests keep the machine busy.
const SCRIPT_TIMEOUT: Duration = Duration::from_secs(900);

/// What [`run`] needs.
pub(crate) fn needs() -> Need {
    needs::program("chromium").and(needs::node_package("playwright-core"))
}

/// Runs the script `NAME.mjs` against a server, and prints its output.
pub(crate) fn run(server: &TestServer, name: &str) {
    let description = json!({
        "binary": server.binary(),
        "configuration": server.configuration(),
        "data": server.data(),
        "authority": server.authority(),
        "password": PASSWORD,
        "ports": {
            "http": server.port(Service::Http),
            "mx": server.port(Service::Mx),
            "submissions": server.port(Service::Submissions),
            "imaps": server.port(Service::Imaps),
        },
    });
    let mut node = Command::new("node");
    node.arg(format!("{}/clients/console/{name}.mjs", env!("CARGO_MANIFEST_DIR")));
    node.env("STERNA_TEST_SERVER", description.to_string());
    let output = run_within(&mut node, b"", SCRIPT_TIMEOUT).succeeded().stdout;
    let _ = std::io::stdout().write_all(output.as_bytes());
}

/// A server with backups and with the DNS that `company.mjs` expects, and without accounts.
pub(crate) struct Company {
    pub(crate) server: TestServer,
    _names: NameServer,
    _backups: TempDir,
}

impl Company {
    /// Starts the server with these further settings.
    pub(crate) fn start(settings: &str) -> Self {
        let names = NameServer::start();
        names.add_mx(DOMAIN, 10, HOST_NAME);
        names.add_address("far.test", Ipv4Addr::LOCALHOST);
        names.add_address("partner.test", Ipv4Addr::LOCALHOST);
        names.add_address("mail.partner.test", Ipv4Addr::LOCALHOST);
        names.add_host_name(Ipv4Addr::LOCALHOST, "mail.partner.test");
        names.add_text("partner.test", "v=spf1 ip4:127.0.0.1 -all");
        let backups = tempfile::tempdir().expect("a temporary folder");
        let settings = format!(
            "[public]\nhttps = [\"127.0.0.1:{}\"]\n\
             [policy]\nunchecked_networks = []\n\
             [backup]\nstore = \"folder\"\nfolder = {:?}\ninterval_seconds = 0\n{settings}",
            free_port(),
            backups.path()
        );
        let name_server = Some(names.address());
        let options =
            Options { name_server, outbound_port: Some(free_port()), settings, ..Options::default() };
        Self { server: TestServer::start_with(&[], &options), _names: names, _backups: backups }
    }
}
