//! Compares the console's source with the routes of the API.

use std::collections::BTreeSet;
use std::fs;
use std::io::Write as _;
use std::path::Path;

use serde_json::Value;
use sterna_cluster_tests::server::{Service, TestServer};

const ASSETS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../node/console/src/assets");
const UNCALLED_ROUTES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/console/uncalled_routes.txt");

/// Returns the text of all modules in and below a folder, except libraries.
fn modules(folder: &Path) -> String {
    let entries = fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("readable").path());
    let texts = entries.filter_map(|path| match path.file_name()?.to_str()? {
        "vendor" => None,
        name if name.ends_with(".js") => Some(fs::read_to_string(&path).expect("UTF-8")),
        _ => path.is_dir().then(|| modules(&path)),
    });
    texts.collect()
}

#[test]
fn console_calls_every_route_or_says_why_not() {
    let server = TestServer::start(&[]);
    let (_, document) = server.get(Service::Http, "/v1/openapi.json").expect("the document");
    let document: Value = serde_json::from_str(&document).expect("JSON");
    let source = modules(Path::new(ASSETS));
    let mut routes = Vec::new();
    for (path, operations) in document["paths"].as_object().expect("paths") {
        let methods = operations.as_object().expect("operations").keys();
        routes.extend(methods.map(|method| format!("{} {path}", method.to_uppercase())));
    }
    let uncalled = routes.iter().map(String::as_str).filter(|route| !source.contains(&format!("'{route}'")));
    let uncalled: BTreeSet<&str> = uncalled.collect();

    let exceptions = fs::read_to_string(UNCALLED_ROUTES).expect("the list");
    let exceptions = exceptions.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let exceptions = exceptions.map(|line| line.split_once(": ").expect("a route with its reason").0);
    let exceptions: BTreeSet<&str> = exceptions.collect();
    let unexplained: Vec<_> = uncalled.difference(&exceptions).collect();
    let outdated: Vec<_> = exceptions.difference(&uncalled).collect();
    assert!(unexplained.is_empty(), "call these routes, or list them in {UNCALLED_ROUTES}: {unexplained:#?}");
    assert!(outdated.is_empty(), "remove these from {UNCALLED_ROUTES}: {outdated:#?}");
    let called = routes.len() - uncalled.len();
    let _ = writeln!(std::io::stdout(), "the console calls {called} of {} routes", routes.len());
}
