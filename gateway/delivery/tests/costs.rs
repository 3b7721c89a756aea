//! What a delivery by SMTP costs on one server: keys, octets, commits and allocations. On a voter: calls
//! to the leader.
//!
//! Client and server share one thread, so the allocations include the few of the client, and those of the engine in
//! memory. If a change must raise a bound, its commit gives the reason.

use sterna_gateway_checks::PolicyConfig;
use sterna_gateway_net::dns::DnsConfig;
use sterna_storage_kv::MemoryEngine;
use sterna_storage_kv::testing::counting::{Cost, CountingEngine};
use sterna_storage_kv::testing::voter::{LeaderCalls, VoterEngine};

use crate::server::TestServer;

const RUNS: usize = 9;

/// Returns a message of 3 kB, without its last line end.
fn message(number: usize) -> String {
    let header = format!(
        "From: Far <far@away.example>\r\nTo: Ann <ann@a.example>\r\nSubject: Figures\r\n\
        Date: Fri, 2 Jan 2026 03:04:05 +0000\r\nMessage-ID: <{number}@away.example>\r\n"
    );
    header + &"\r\nOne line of the figures for the quarter, as agreed.".repeat(56)
}

#[test]
fn delivery_stays_within_its_cost() {
    let unchecked_networks = Some(vec!["127.0.0.1".parse().expect("a network")]);
    assert_cost(PolicyConfig { unchecked_networks, ..PolicyConfig::default() }, 1_320, 530, 156_000);
}

#[test]
fn delivery_with_rules_stays_within_its_cost() {
    assert_cost(PolicyConfig::default(), 1_450, 820, 205_000);
}

fn assert_cost(policy: PolicyConfig, octets_written: u64, allocations: u64, octets_allocated: u64) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    let engine = CountingEngine::new();
    let (server, mut client) = runtime.block_on(Box::pin(async {
        let server = TestServer::on(Some(engine.clone()), 64 << 20, DnsConfig::default(), policy).await;
        let mut client = server.connect(server.mx).await;
        client.hello("EHLO").await;
        (server, client)
    }));
    let mut runs = Vec::new();
    for number in 0..RUNS {
        let message = message(number);
        engine.take();
        let used = allocation_counter::measure(|| {
            let reply = runtime.block_on(client.mail("far@away.example", &["ann@a.example"], &message));
            assert!(reply.starts_with("250"), "{reply}");
        });
        runs.push(Cost {
            allocations: used.count_total,
            octets_allocated: used.bytes_total,
            ..engine.take()
        });
    }
    assert_eq!(runtime.block_on(server.inbox("ann@a.example")).len(), RUNS);
    let most = Cost {
        keys_read: 5,
        octets_read: 100,
        keys_written: 15,
        octets_written,
        commits: 1,
        allocations,
        octets_allocated,
    };
    Cost::assert_at_most(&runs, most);
}

#[tokio::test]
async fn delivery_on_voter_takes_no_read_version() {
    let engine = VoterEngine::new(MemoryEngine::new());
    let starting =
        TestServer::on(Some(engine.clone()), 64 << 20, DnsConfig::default(), PolicyConfig::default());
    let server = Box::pin(starting).await;
    let ann = server.account("ann@a.example").await.id;
    let limited = server.directory.update_account(ann, |account| {
        account.quota_octets = Some(1 << 30);
        Ok(())
    });
    limited.await.expect("changed");
    let mut client = server.connect(server.mx).await;
    client.hello("EHLO").await;
    let mut runs = Vec::new();
    for number in 0..RUNS {
        engine.take();
        let reply = client.mail("far@away.example", &["ann@a.example"], &message(number)).await;
        assert!(reply.starts_with("250"), "{reply}");
        runs.push(engine.take());
    }
    assert_eq!(LeaderCalls::median(runs), LeaderCalls { read_versions: 0, commits: 1 });
}
