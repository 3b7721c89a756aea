//! Runs the scripts that build on `cluster-tests/clients/jmap_users.py`.

use std::process::Command;

use serde_json::json;
use sterna_cluster_tests::programs::{python, run};
use sterna_cluster_tests::server::{DOMAIN, Options, PASSWORD, Service, TestServer};

/// The accounts that the scripts expect.
pub(crate) const ACCOUNTS: [&str; 3] = ["ann", "bob", "cy"];

/// Returns the command for a script, with the description of the servers as its first argument.
pub(crate) fn script(name: &str, nodes: &[TestServer]) -> Command {
    let ports = |node: &TestServer| {
        let [http, imaps, mx] = [Service::Http, Service::Imaps, Service::Mx].map(|one| node.port(one));
        json!({"http": http, "imaps": imaps, "mx": mx, "authority": node.authority()})
    };
    let setup = json!({
        "nodes": nodes.iter().map(ports).collect::<Vec<_>>(),
        "cli": [nodes[0].binary(), &nodes[0].configuration()],
        "password": PASSWORD,
        "domain": DOMAIN,
    });
    let mut command = python(name);
    command.env("PYTHONDONTWRITEBYTECODE", "1").arg(setup.to_string());
    command
}

/// Runs a function of `cluster-tests/clients/jmap_sharing.py` against a new server with these settings.
pub(crate) fn scenario(function: &str, settings: &str) {
    let options = Options { settings: settings.to_owned(), ..Options::default() };
    let nodes = [TestServer::start_with(&ACCOUNTS, &options)];
    run(script("jmap_sharing.py", &nodes).arg(function)).succeeded();
}
