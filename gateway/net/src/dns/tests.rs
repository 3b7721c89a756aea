//! Tests the ordering of mail hosts, which needs no DNS, and lookups against a real name server.

use std::net::SocketAddr;

use hickory_resolver::proto::rr::RecordType;
use proptest::prelude::*;
use rand::SeedableRng;
use rand::rngs::StdRng;
use sterna_storage_types::DomainName;
use tokio::net::UdpSocket;

use super::mx::MX_HOSTS;
use super::test_zone::TestZone;
use super::*;

fn planned(exchanges: &[(u16, &str)], own: &str, seed: u64) -> Result<Vec<String>, RouteError> {
    let exchanges =
        exchanges.iter().map(|(preference, host)| MxRecord { preference: *preference, host: (*host).into() });
    order_hosts("x.test", exchanges.collect(), |host| host == own, &mut StdRng::seed_from_u64(seed))
        .map(|plan| plan.hosts)
}

fn status(error: RouteError) -> &'static str {
    match error {
        RouteError::Permanent { status, .. } | RouteError::Temporary { status, .. } => status,
    }
}

#[test]
fn mx_hosts_are_ordered_and_null_mx_rejected() {
    assert_eq!(planned(&[(20, "b"), (10, "a"), (30, "a")], "", 1).expect("a plan"), ["a", "b"]);
    assert_eq!(planned(&[], "", 1).expect("a plan"), ["x.test"]);
    assert_eq!(planned(&[(0, "")], "", 1).map_err(status), Err("5.1.10"));
    assert_eq!(planned(&[(0, ""), (5, "a")], "", 1).expect("a plan"), ["a"]);
}

#[test]
fn mx_hosts_over_limit_are_skipped() {
    let names: Vec<String> = (0..MX_HOSTS + 5).map(|number| format!("h{number:02}")).collect();
    let exchanges: Vec<(u16, &str)> = (0..).zip(names.iter().map(String::as_str)).collect();
    assert_eq!(planned(&exchanges, "", 1).expect("a plan"), names[..MX_HOSTS]);
    let is_complete = |count: usize| {
        let exchanges =
            (0..count).map(|number| MxRecord { preference: 0, host: number.to_string() }).collect();
        order_hosts("x.test", exchanges, |_| false, &mut StdRng::seed_from_u64(1))
            .expect("a plan")
            .is_complete
    };
    assert!(is_complete(MX_HOSTS) && !is_complete(MX_HOSTS + 1));
}

#[test]
fn backup_mx_relays_only_to_lower_preferences() {
    let exchanges = [(10, "home"), (20, "own"), (20, "peer"), (30, "last")];
    assert_eq!(planned(&exchanges, "own", 1).expect("a plan"), ["home"]);
    assert_eq!(planned(&[(10, "own"), (20, "peer")], "own", 1).map_err(status), Err("5.4.6"));
}

proptest! {
    #[test]
    fn mx_hosts_are_sorted_by_preference(preferences in proptest::collection::vec(0u16..4, 1..12), seed: u64) {
        let names: Vec<String> = (0..preferences.len()).map(|n| format!("h{n}")).collect();
        let exchanges: Vec<_> = preferences.iter().copied().zip(names.iter().map(String::as_str)).collect();
        let hosts = planned(&exchanges, "", seed).expect("a plan");
        prop_assert_eq!(hosts.len(), preferences.len());
        let found: Vec<u16> = hosts.iter().map(|host| preferences[host[1..].parse::<usize>().expect("a number")]).collect();
        prop_assert!(found.is_sorted());
    }
}

#[test]
fn equal_mx_preferences_are_shuffled() {
    let first: std::collections::HashSet<_> =
        (0..50).map(|seed| planned(&[(1, "a"), (1, "b")], "", seed).expect("a plan").remove(0)).collect();
    assert_eq!(first.len(), 2);
}

fn resolver(server: SocketAddr, timeout_ms: u64) -> Resolver {
    let config =
        DnsConfig { servers: vec![server], timeout_ms, retries: 0, loopback: true, ..DnsConfig::default() };
    Resolver::new(&config).expect("a resolver")
}

fn domain(name: &str) -> DomainName {
    name.parse().expect("a domain")
}

#[tokio::test]
async fn routes_follow_dns_records() {
    let zone = TestZone::start(&[
        "two MX 20 second",
        "two MX 10 first",
        "first A 127.0.0.2",
        "first A 127.0.0.3",
        "first AAAA ::1",
        "second CNAME elsewhere",
        "elsewhere A 127.0.0.4",
        "null MX 0 .",
        "plain A 127.0.0.5",
        "hollow MX 10 nowhere",
        "partly MX 5 nowhere",
        "partly MX 10 second",
        "alias CNAME two",
        "textless AAAA ::",
    ])
    .await;
    let resolver = resolver(zone.address, 30_000);
    let whole = async |name: &str| resolver.route(&domain(name), |_| false).await;
    let route = async |name: &str| whole(name).await.map(|route| route.targets);
    let labels = |targets: Vec<MailHost>| -> Vec<String> {
        targets.iter().map(|target| format!("{} {:?}", target.host, target.addresses)).collect()
    };
    let two = route("two.test").await.expect("a route");
    assert_eq!(two.iter().map(|target| &target.host[..]).collect::<Vec<_>>(), ["first.test", "second.test"]);
    assert_eq!(two[0].addresses.len(), 3);
    assert!(two[0].addresses[0].is_ipv6() && two[0].addresses[1].is_ipv4());
    assert_eq!(two[1].addresses, ["127.0.0.4".parse::<std::net::IpAddr>().expect("an address")]);
    assert_eq!(labels(route("plain.test").await.expect("a route")), ["plain.test [127.0.0.5]"]);
    assert_eq!(labels(route("partly.test").await.expect("a route")), ["second.test [127.0.0.4]"]);
    assert!(whole("partly.test").await.expect("a route").is_complete, "an MX without an address is ignored");
    assert_eq!(route("alias.test").await.expect("a route").len(), 2);
    assert_eq!(route("null.test").await.map_err(status), Err("5.1.10"));
    assert_eq!(route("hollow.test").await.map_err(status), Err("5.4.4"));
    assert_eq!(route("absent.test").await.map_err(status), Err("5.1.2"));
    assert_eq!(route("textless.test").await.map_err(status), Err("5.1.2"));
}

#[tokio::test]
async fn ipv6_addresses_are_left_out_when_switched_off() {
    let zone = TestZone::start(&["both A 127.0.0.5", "both AAAA ::1", "only AAAA ::1"]).await;
    let config =
        DnsConfig { servers: vec![zone.address], ipv6: false, loopback: true, ..DnsConfig::default() };
    let resolver = Resolver::new(&config).expect("a resolver");
    let both = resolver.route(&domain("both.test"), |_| false).await.expect("a route");
    assert_eq!(both.targets[0].addresses, ["127.0.0.5".parse::<std::net::IpAddr>().expect("an address")]);
    assert_eq!(resolver.route(&domain("only.test"), |_| false).await.map_err(status), Err("5.1.2"));
}

#[tokio::test]
async fn dns_timeout_is_temporary_failure() {
    let silent = UdpSocket::bind("127.0.0.1:0").await.expect("loopback");
    let resolver = resolver(silent.local_addr().expect("bound"), 300);
    assert_eq!(resolver.route(&domain("x.test"), |_| false).await.map_err(status), Err("4.4.3"));
}

/// Starts a name server that replies to every query with this response code, or not at all.
async fn failing_server(code: Option<u8>) -> SocketAddr {
    let socket = UdpSocket::bind("127.0.0.1:0").await.expect("loopback");
    let address = socket.local_addr().expect("bound");
    tokio::spawn(async move {
        let mut message = [0; 1500];
        while let Ok((octets, client)) = socket.recv_from(&mut message).await {
            if let Some(code) = code {
                message[2] |= 0x80;
                message[3] = code;
                let _ = socket.send_to(&message[..octets], client).await;
            }
        }
    });
    address
}

#[tokio::test]
async fn next_name_server_is_asked_after_failure() {
    let zone = TestZone::start(&["plain A 127.0.0.5"]).await;
    let servfail = Some(2);
    let not_implemented = Some(4);
    let refused = Some(5);
    for failure in [servfail, not_implemented, refused, None] {
        let servers = vec![failing_server(failure).await, failing_server(failure).await, zone.address];
        let config = DnsConfig { servers, timeout_ms: 1000, loopback: true, ..DnsConfig::default() };
        let route = Resolver::new(&config).expect("a resolver").route(&domain("plain.test"), |_| false).await;
        assert_eq!(route.map(|route| route.targets.len()), Ok(1), "{failure:?}");
    }
}

#[tokio::test]
async fn silent_name_server_is_asked_last() {
    let zone = TestZone::start(&["one A 127.0.0.5", "two A 127.0.0.6"]).await;
    let silent = UdpSocket::bind("127.0.0.1:0").await.expect("loopback");
    let servers = vec![silent.local_addr().expect("bound"), zone.address];
    let config = DnsConfig { servers, timeout_ms: 300, loopback: true, ..DnsConfig::default() };
    let resolver = Resolver::new(&config).expect("a resolver");
    let mut query = [0; 1500];
    for (name, is_asked) in [("one.test", true), ("two.test", false)] {
        let route = resolver.route(&domain(name), |_| false).await.expect("a route");
        assert_eq!(route.targets.len(), 1);
        assert_eq!(silent.try_recv(&mut query).is_ok(), is_asked, "{name}");
        while silent.try_recv(&mut query).is_ok() {}
    }
}

#[tokio::test]
async fn first_name_server_that_answers_decides() {
    let inside = TestZone::start(&["inside A 127.0.0.5"]).await;
    let outside = TestZone::start(&["outside A 127.0.0.6"]).await;
    let config =
        DnsConfig { servers: vec![inside.address, outside.address], loopback: true, ..DnsConfig::default() };
    for _ in 0..20 {
        let resolver = Resolver::new(&config).expect("a resolver");
        let route = async |name: &str| resolver.route(&domain(name), |_| false).await;
        assert_eq!(route("inside.test").await.map(|route| route.targets.len()), Ok(1));
        assert_eq!(route("outside.test").await.map_err(status), Err("5.1.2"));
    }
}

#[tokio::test]
async fn loopback_targets_are_skipped_unless_allowed() {
    let zone = TestZone::start(&["plain A 127.0.0.5"]).await;
    let config = DnsConfig { servers: vec![zone.address], ..DnsConfig::default() };
    let resolver = Resolver::new(&config).expect("a resolver");
    assert_eq!(resolver.route(&domain("plain.test"), |_| false).await.map_err(status), Err("5.1.2"));
    let relay = resolver.host("plain.test").await.expect("configured hosts may be on this machine");
    assert_eq!(relay.addresses.len(), 1);
}

#[tokio::test]
async fn validated_answers_are_kept_for_their_ttl() {
    let zone = TestZone::start(&["x MX 10 mx", "mx A 127.0.0.1"]).await;
    let resolver = resolver(zone.address, 30_000);
    let first = resolver.validated("x.test", RecordType::MX).await.expect("an answer");
    assert_eq!(first.mail_hosts(), ["mx.test"]);
    let none = resolver.validated("_25._tcp.mx.test", RecordType::TLSA).await.expect("an answer");
    assert!(none.records.is_empty());
    drop(zone);
    assert_eq!(resolver.validated("x.test", RecordType::MX).await, Ok(first));
    assert_eq!(resolver.validated("_25._tcp.mx.test", RecordType::TLSA).await, Ok(none));
    assert!(resolver.validated("mx.test", RecordType::A).await.is_err(), "this query is not cached");
    assert!(resolver.validated_now("x.test", RecordType::MX).await.is_err(), "must bypass the cache");
}
