//! Steps of `sterna move`.

use serde_json::Value;
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::TestServer;

/// Returns the line of `[metadata]` that names the engine.
pub(crate) fn engine(name: &str) -> String {
    format!("engine = {name:?}\n")
}

/// Returns the lines of `[metadata]` that prepare a move.
pub(crate) fn engines(from: &str, to: &str) -> String {
    format!("{}move_to = {to:?}\n", engine(from))
}

/// Returns the status, or the API's error.
pub(crate) fn status(node: &TestServer) -> Value {
    ApiCaller::token(node).call("GET", "/move", &Value::Null).1
}

pub(crate) fn wait_until_prepared(node: &TestServer) {
    wait_for("all nodes to be prepared", || {
        Some(status(node)).filter(|status| status["stage"] == "prepared" && status["problem"].is_null())
    });
}

/// Moves the metadata, and waits for the switch.
pub(crate) fn run(node: &TestServer) {
    wait_until_prepared(node);
    let said = node.cli(&["move", "start"]).stdout;
    assert!(said.contains("The metadata is in"), "{said}");
}
