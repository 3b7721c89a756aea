//! Statistics, webhooks and the index of accounts, with keys in several stripes.

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::on_foundationdb::SharedDatabase;
use sterna_cluster_tests::server::{DOMAIN, PASSWORD, address};
use sterna_cluster_tests::{needs, require};
use sterna_fdb_server::TestDatabase;

use crate::support::https_service::HttpsService;
use crate::support::{mail, webhooks};

const EVE: &str = "eve@other.test";

/// Reads a sorted list in pages of two accounts. Returns `None` while the index is not complete.
fn listed(caller: &ApiCaller, query: &str) -> Option<Vec<String>> {
    let mut addresses = Vec::new();
    let mut after = String::new();
    loop {
        let (_, page) = caller.call("GET", &format!("/accounts?{query}&limit=2{after}"), &Value::Null);
        let items = page["items"].as_array()?;
        addresses.extend(items.iter().map(|item| item["address"].as_str().expect("an address").to_owned()));
        let Some(next) = page["next"].as_str() else {
            return (page["total"] == addresses.len()).then_some(addresses);
        };
        after = format!("&after={next}");
    }
}

#[test]
fn statistics_webhooks_and_lists_span_nodes() {
    require!(needs::python_module("standardwebhooks"));
    let receiver = HttpsService::prepare();
    let shared = SharedDatabase::new(TestDatabase::any());
    let nodes: [_; 3] = shared.start(&["cai", "ann", "bob"], &webhooks::options(&receiver, ""));
    let callers = nodes.each_ref().map(ApiCaller::token);
    callers[0].ok("POST", "/domains", &json!({ "name": "other.test" }));
    callers[0].ok(
        "POST",
        "/accounts",
        &json!({ "address": EVE, "password": PASSWORD, "name": "Eve Bobbin" }),
    );
    // Each node receives one message for Ann.
    webhooks::step("spread", &receiver, &nodes);
    for (node, account) in nodes.iter().zip(["bob", "cai", "bob"]) {
        mail::deliver(node, account, "Hello");
    }

    let [ann, bob, cai] = ["ann", "bob", "cai"].map(address);
    let of_domain = format!("sort=created&domain={DOMAIN}");
    let lists: [(&str, &[&str]); 3] = [
        ("sort=storage&descending=true", &[&ann, &bob, &cai, EVE]),
        (&of_domain, &[&cai, &ann, &bob]),
        ("sort=address&search=bob", &[&bob, EVE]),
    ];
    for (caller, (query, expected)) in callers.iter().zip(lists) {
        wait_for(query, || listed(caller, query).filter(|found| found == expected));
    }
    for (query, received, accounts) in [("", 6, 4), ("period=month", 6, 4), ("domain=other.test", 0, 1)] {
        let statistics = wait_for("the counts", || {
            let statistics = callers[1].get(&format!("/statistics?{query}"));
            (statistics["total"]["received"].as_u64() >= Some(received)).then_some(statistics)
        });
        assert_eq!(
            [&statistics["total"]["received"], &statistics["accounts"]],
            [received, accounts],
            "{query}"
        );
    }
}
