//! What keeps the first load small: code that loads on demand, and compressed answers.

use serde_json::json;
use sterna_cluster_tests::jmap_client::request_text;
use sterna_cluster_tests::require;
use sterna_cluster_tests::server::TestServer;

use super::client::{Client, options};
use super::script::run;
use crate::console::script::needs;

#[test]
fn extras_load_on_demand_and_in_one_version() {
    require!(needs());
    run("on_demand");
}

#[test]
fn jmap_answers_are_compressed_if_accepted() {
    let server = TestServer::start_with(&["ann"], &options(""));
    let ann = Client::for_mail(&server, "ann");
    let echo = request_text(&[("Core/echo", json!({ "text": "again ".repeat(1000) }))]);
    for (request, body) in [("GET /jmap/session", ""), ("POST /jmap/api", echo.as_str())] {
        let plain = ann.send(request, "Accept-Encoding: gzip;q=0\r\n", body);
        let compressed = ann.send(request, "Accept-Encoding: br, gzip\r\n", body);
        assert_eq!([plain.field("content-encoding"), compressed.field("content-encoding")], ["", "gzip"]);
        assert!(plain.json().is_object() && compressed.body.len() < plain.body.len() / 2, "{request}");
    }
}
