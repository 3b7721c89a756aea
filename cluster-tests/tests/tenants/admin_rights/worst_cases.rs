//! The costliest requests get an answer within the memory of their caller.

use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::process::Process;
use sterna_cluster_tests::server::{DOMAIN, TestServer};
use sterna_cluster_tests::worst_cases::api::CASES;
use sterna_cluster_tests::worst_cases::case::SENDER;

use super::customers::items;

#[test]
fn worst_api_requests_need_little_memory() {
    let server = TestServer::start(&[SENDER]);
    let process = Process(server.pid());
    let mut outcomes = Vec::new();
    let mut prepared = Vec::new();
    for case in CASES {
        if !prepared.iter().any(|known| std::ptr::fn_addr_eq(*known, case.prepare)) {
            (case.prepare)(&server);
            prepared.push(case.prepare);
        }
        process.reset_peak().expect("an own process");
        let before = process.resident_octets();
        outcomes.push((case.send)(&server));
        let grown = process.peak_octets().saturating_sub(before);
        assert!(grown < 48 << 20, "{}: {grown} octets", case.name);
    }
    assert_eq!(
        outcomes,
        ["422", "422", "413", "422", "422", "200", "200", "200", "200", "201", "200", "200", "200"]
    );
    let token = ApiCaller::token(&server);
    for (list, all) in [("aliases", 40), ("groups", 4)] {
        let first = token.get(&format!("/domains/{DOMAIN}/{list}?limit=1000"));
        let after = first["next"].as_str().expect("a page ends when it is large");
        let second = token.get(&format!("/domains/{DOMAIN}/{list}?limit=1000&after={after}"));
        assert_eq!(items(&first).len() + items(&second).len(), all, "{list}");
    }
}
