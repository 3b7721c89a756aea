//! JSON inside of JSON strings does not get around the parser's limit of depth.

use serde_json::json;
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::jmap_client::{JmapClient, reference, request_text};
use sterna_cluster_tests::server::{DOMAIN, TestServer};

/// `serde_json` parses the string under this name.
const RESERVED: &str = "$serde_json::private::RawValue";

/// Returns 15,000 levels in less than 256 KiB.
fn nested() -> String {
    (0..125).fold("0".to_owned(), |inner, _| {
        let quoted = inner.replace('\\', "\\u005c").replace('"', "\\u0022");
        format!("{}{{\"{RESERVED}\":\"{quoted}\"}}{}", "[".repeat(120), "]".repeat(120))
    })
}

#[test]
fn json_in_strings_ends_no_node() {
    let server = TestServer::start(&[]);
    let text = nested();
    assert_eq!(ApiCaller::with_credentials(&server, String::new()).send("POST", "/session", &text).0, 400);
    for path in ["/v1/imports?kind=accounts", "/v1/imports?kind=aliases", &format!("/scim/v2/{DOMAIN}/Users")]
    {
        let (status, body) = ApiCaller::token(&server).send_to("POST", path, &text);
        assert!(status == 400 && body.contains("reserved"), "{path}: {status} {body:.300}");
    }
}

#[test]
fn result_reference_makes_no_reserved_name() {
    let server = TestServer::start(&["ann"]);
    let ann = JmapClient::log_in(&server, "ann").expect("a session");
    let text = request_text(&[
        ("Core/echo", json!({"text": nested()})),
        ("Core/echo", json!({format!("#{RESERVED}"): reference(0, "Core/echo", "/text")})),
        ("Email/query", json!({"accountId": ann.account, "#filter": reference(1, "Core/echo", "")})),
    ]);
    assert_eq!(ann.begin(&text).status(), 400);
}
