//! The server opens data folders that released versions wrote, and clients see the same content as before
//! (invariant I8 in `docs/develop/architecture.md`).

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;
use sterna_cluster_tests::host::free_port;
use sterna_cluster_tests::programs::{run, run_with};
use sterna_cluster_tests::server::{Options, Service, TestServer};
use sterna_cluster_tests::{needs, require};

fn samples() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("released")
}

/// Returns one folder for each released version for which the repository keeps data.
fn versions() -> Vec<PathBuf> {
    let entries = fs::read_dir(samples()).expect("the samples").flatten().map(|entry| entry.path());
    let versions: Vec<_> = entries.filter(|path| path.is_dir()).collect();
    assert!(!versions.is_empty(), "no samples below {}", samples().display());
    versions
}

/// Returns what an IMAP client sees on the server.
fn state(server: &TestServer) -> Value {
    let port = server.port(Service::Imap).to_string();
    let found = run(Command::new("python3").arg(samples().join("state.py")).args(["127.0.0.1", &port]));
    serde_json::from_str(&found.succeeded().stdout).expect("JSON")
}

fn assert_opens(version: &Path, engine: &str, settings: impl Fn(&Path) -> String) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let packed = fs::read(version.join(format!("{engine}.tar.zst"))).expect("a sample");
    let archive = zstd::decode_all(packed.as_slice()).expect("zstd");
    run_with(Command::new("tar").arg("-x").arg("-C").arg(folder.path()), &archive).succeeded();
    let settings = settings(folder.path()) + "[login]\ntrusted_networks = [\"127.0.0.1\"]\n";
    let data = Some(folder.path().join("data"));
    let mut server = TestServer::prepare(&Options { data, settings, ..Options::default() });

    let expected = fs::read_to_string(version.join(format!("{engine}.json"))).expect("the expected state");
    let expected: Value = serde_json::from_str(&expected).expect("JSON");
    // The second start opens the data that the current version wrote during the first start.
    for _ in 0..2 {
        server.run();
        assert_eq!(state(&server), expected, "{} of {}", engine, version.display());
        let queue = server.cli(&["queue", "list", "--json"]).stdout;
        assert_eq!(queue.matches("\"sender\"").count(), 1, "{queue}");
        // Older versions have marked some objects for deletion. `bodies verify` also fails if the current
        // version cannot read these marks.
        server.cli(&["bodies", "verify", "--read"]);
        server.terminate();
        assert!(server.wait().success());
    }
}

#[test]
fn released_single_server_opens_unchanged() {
    require!(needs::program("python3"));
    for version in versions() {
        assert_opens(&version, "local", |_| String::new());
    }
}

#[test]
fn released_cluster_node_opens_unchanged() {
    require!(needs::program("python3"));
    for version in versions() {
        assert_opens(&version, "raft", |folder| {
            let port = free_port();
            let bodies = folder.join("bodies");
            format!(
                "[metadata]\nengine = \"raft\"\n[cluster]\nlisten = [\"127.0.0.1:{port}\"]\n\
                 address = \"127.0.0.1:{port}\"\n[bodies]\nfolder = {bodies:?}\n"
            )
        });
    }
}
