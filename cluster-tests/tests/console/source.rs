//! Compares the console's source with the routes of the API, and with its translation.

use std::collections::BTreeSet;
use std::fs;
use std::io::Write as _;
use std::path::Path;
use std::process::Command;

use serde_json::Value;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{Service, TestServer};
use sterna_cluster_tests::{needs, require};

const ASSETS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../node/console/src/assets");
const UNCALLED_ROUTES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/console/uncalled_routes.txt");

/// Returns the text of all modules in and below a folder, except translations and libraries.
fn modules(folder: &Path) -> String {
    let entries = fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("readable").path());
    let texts = entries.filter_map(|path| match path.file_name()?.to_str()? {
        "vendor" => None,
        name if name.starts_with("zh") => None,
        name if name.ends_with(".js") => Some(fs::read_to_string(&path).expect("UTF-8")),
        _ => path.is_dir().then(|| modules(&path)),
    });
    texts.collect()
}

/// Returns the rest of each string literal that begins with `start`, unless `start` continues a word.
fn literals<'a>(source: &'a str, start: &'a str) -> impl Iterator<Item = &'a str> {
    let found = source.match_indices(start).filter(|(at, _)| !source[..*at].ends_with(char::is_alphanumeric));
    found.filter_map(|(at, start)| source[at + start.len()..].split('\'').next())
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

#[test]
fn console_texts_and_translations_match() {
    let source = modules(Path::new(ASSETS));
    let chinese = fs::read_to_string(format!("{ASSETS}/zh.js")).expect("the translation");
    let used: BTreeSet<&str> = literals(&source, "t('").collect();
    let keys: Vec<&str> =
        chinese.lines().filter_map(|line| line.strip_prefix("  '")?.split('\'').next()).collect();
    let translated: BTreeSet<&str> = keys.iter().copied().collect();
    let missing: Vec<_> = used.difference(&translated).collect();
    let unused: Vec<_> = translated.difference(&used).collect();
    assert!(missing.is_empty() && used.len() > 100, "not translated: {missing:#?}");
    assert!(unused.is_empty(), "not used: {unused:#?}");
    assert_eq!(keys.len(), translated.len(), "a text has two translations");
}

#[test]
fn server_texts_and_translations_match() {
    require!(needs::program("node"));
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/clients/console/server_texts.mjs");
    let output = run(Command::new("node").arg(script)).succeeded().stdout;
    let _ = std::io::stdout().write_all(output.as_bytes());
}
