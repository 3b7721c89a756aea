//! Runs the receiver of webhooks.

use sterna_cluster_tests::programs::{python, run_within};
use sterna_cluster_tests::server::{Options, PASSWORD, TestServer};

use super::https_service::HttpsService;

/// Returns options that let the server's own webhooks reach the receiver. `rest` follows in `[webhooks]`.
pub(crate) fn options(receiver: &HttpsService, rest: &str) -> Options {
    let authority = &receiver.certificates.authority;
    let settings =
        format!("[webhooks]\nauthority = {authority:?}\nprivate_networks = [\"127.0.0.1\"]\n{rest}");
    Options { settings, ..Options::default() }
}

/// Runs a step of `webhooks.py`. The receiver listens only during a step.
pub(crate) fn step(name: &str, receiver: &HttpsService, nodes: &[TestServer]) {
    receiver.describe(nodes);
    let mut script = python("webhooks.py");
    script
        .args([name, PASSWORD])
        .arg(nodes[0].binary())
        .arg(nodes[0].configuration())
        .arg(receiver.folder.path());
    run_within(&mut script, b"", std::time::Duration::from_secs(600)).succeeded();
}
