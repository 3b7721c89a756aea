//! Clients that connect from many IPv6 networks, for example from all subnets of the range that a provider
//! assigns to one customer. The test acts as a load balancer and passes the clients' addresses to the server
//! by the PROXY protocol.

use std::time::{Duration, Instant};

use sterna_cluster_tests::haproxy;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{Options, Service};

use super::support::{AttackFixture, IN_THE_CLEAR};

#[test]
fn many_small_networks_do_not_close_port() {
    let options = Options {
        smtp: "connections = 200\nconnections_per_source = 20\n".into(),
        settings: format!("{IN_THE_CLEAR}[proxy_protocol]\nnetworks = [\"{}\"]\n", haproxy::ADDRESS),
        ..Options::default()
    };
    let fixture = AttackFixture::with("many networks", &options);
    let port = fixture.server.port(Service::Mx);
    let connect = |client: &str| {
        let mut wire = LineClient::connect_from(haproxy::ADDRESS, port);
        wire.send_line(&format!("PROXY TCP6 {client} 2001:db8:ffff::1 1234 25"));
        let is_served = wire.try_line().is_ok_and(|greeting| greeting.starts_with("220"));
        (wire, is_served)
    };
    // Each /48 may have 160 connections, so two /48 networks use up the port's connection limit.
    let mut crowd = Vec::new();
    let mut served = 0;
    for number in 0..600 {
        let (wire, is_served) =
            connect(&format!("2001:db8:{:x}:{:x}::1", number % 2, number / 2 % 256 * 256));
        served += usize::from(is_served);
        crowd.push(wire);
    }
    // These clients would time out long before the server closes the crowd's idle connections.
    let mut longest = Duration::ZERO;
    for number in 0..20 {
        let begin = Instant::now();
        let (mut wire, is_served) = connect(&format!("2001:db8:a{number:x}::1"));
        assert!(is_served, "client {number} was refused");
        wire.ask("EHLO client.example", "250");
        longest = longest.max(begin.elapsed());
    }
    fixture.print(&format!("{served} of 600 connections served, others waited {longest:?} at most"));
    fixture.finish();
}
