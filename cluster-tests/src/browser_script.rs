//! Runs the scripts in `cluster-tests/clients/console` and `cluster-tests/clients/webmail`, which drive Chromium.

use std::io::Write as _;
use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};

use crate::programs::run_within;
use crate::server::{PASSWORD, Service, TestServer};

/// Time limit of a script. The longest checks every page, also while other tests keep the machine busy.
const SCRIPT_TIMEOUT: Duration = Duration::from_secs(900);

/// Returns what a script knows about a running server.
pub fn describe(server: &TestServer) -> Value {
    json!({
        "binary": server.binary(),
        "configuration": server.configuration(),
        "data": server.data(),
        "authority": server.authority(),
        "password": PASSWORD,
        "pid": server.pid(),
        "ports": {
            "http": server.port(Service::Http),
            "mx": server.port(Service::Mx),
            "submissions": server.port(Service::Submissions),
            "imaps": server.port(Service::Imaps),
        },
    })
}

/// Runs `clients/PATH.mjs` with a result of [`describe`], and prints its output.
pub fn run(path: &str, description: &Value) {
    let mut node = Command::new("node");
    node.arg(format!("{}/clients/{path}.mjs", env!("CARGO_MANIFEST_DIR")));
    node.env("STERNA_TEST_SERVER", description.to_string());
    let output = run_within(&mut node, b"", SCRIPT_TIMEOUT).succeeded().stdout;
    let _ = std::io::stdout().write_all(output.as_bytes());
}
