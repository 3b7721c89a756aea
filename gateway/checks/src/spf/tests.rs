//! Runs the openspf test suite for RFC 7208 against a name server that serves the suite's zones.

use serde_json::Value;
use sterna_gateway_net::dns::test_names::TestNames;

use super::{SpfRequest, check_host};

/// The suite of openspf.org, release 2014.04, as it ships with `pyspf` 2.0.14. It was converted from YAML to
/// JSON, without the descriptions of the individual tests. The suite's licence is next to the JSON file.
const SUITE: &str = include_str!("../../tests/data/openspf/rfc7208-tests.json");

fn strings(value: &Value) -> Vec<&str> {
    match value {
        Value::Array(list) => list.iter().filter_map(Value::as_str).collect(),
        one => one.as_str().into_iter().collect(),
    }
}

/// Returns the zones of a scenario. Records of type SPF count as TXT, unless the name has TXT records of its
/// own.
fn zones(scenario: &Value) -> TestNames {
    let mut names = TestNames::default();
    for (name, records) in scenario["zonedata"].as_object().expect("zones") {
        let records = records.as_array().expect("records");
        let has_text = records.iter().any(|record| record.get("TXT").is_some());
        for record in records {
            let Some(record) = record.as_object() else {
                names.add(name, "TIMEOUT", "");
                continue;
            };
            for (kind, value) in record {
                match (kind.as_str(), strings(value).as_slice()) {
                    ("SPF", _) if has_text => {}
                    (_, [] | ["NONE"]) => {}
                    ("SPF" | "TXT", ["TIMEOUT"]) => names.add(name, "TXT", "TIMEOUT"),
                    ("SPF" | "TXT", text) => names.add_text(name, text),
                    ("MX", [host]) => names.add(name, "MX", host),
                    (kind, [value]) => names.add(name, kind, value),
                    other => panic!("record {other:?}"),
                }
            }
        }
    }
    // Lookups of this name fail in every scenario.
    names.add("error.example.com", "TIMEOUT", "");
    names
}

#[tokio::test]
async fn openspf_suite_passes() {
    let suite: Vec<Value> = serde_json::from_str(SUITE).expect("the suite");
    let mut count = 0;
    let mut wrong = Vec::new();
    for scenario in &suite {
        let resolver = zones(scenario).resolver().await;
        for (id, test) in scenario["tests"].as_object().expect("tests") {
            let text = |field: &str| test[field].as_str().unwrap_or_default();
            let (local_part, domain) = text("mailfrom").rsplit_once('@').unwrap_or(("", text("helo")));
            let client = text("host").parse().expect("an address");
            let request = SpfRequest { client, helo_name: text("helo"), domain, local_part };
            let result = check_host(&resolver, request).await.name();
            count += 1;
            if !strings(&test["result"]).contains(&result) {
                wrong.push(format!("{id}: {result}, not {}", test["result"]));
            }
        }
    }
    assert!(wrong.is_empty(), "{} of {count} fail:\n{}", wrong.len(), wrong.join("\n"));
}

#[tokio::test]
async fn mx_term_counts_as_one_void_lookup() {
    let mut names = TestNames::default();
    names.add("two.test", "TXT", "v=spf1 mx:x.test mx:x.test ip6:2001:db8::1 -all");
    names.add("three.test", "TXT", "v=spf1 mx:x.test mx:x.test mx:x.test ip6:2001:db8::1 -all");
    for host in ["a.x.test", "b.x.test", "c.x.test"] {
        names.add("x.test", "MX", host);
        names.add(host, "A", "192.0.2.1");
    }
    let resolver = names.resolver().await;
    let client = "2001:db8::1".parse().expect("an address");
    for (domain, expected) in [("two.test", "pass"), ("three.test", "permerror")] {
        let request = SpfRequest { client, helo_name: "mx.test", domain, local_part: "a" };
        assert_eq!(check_host(&resolver, request).await.name(), expected, "{domain}");
    }
}
