//! A name server on loopback with records that the test sets.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use hickory_resolver::proto::rr::rdata::{A, AAAA, CNAME, MX, SOA};
use hickory_resolver::proto::rr::{LowerName, Name, RData, Record};
use hickory_server::Server;
use hickory_server::store::in_memory::InMemoryZoneHandler;
use hickory_server::zone_handler::{AxfrPolicy, Catalog, ZoneHandler, ZoneType};
use sterna_storage_types::boxed;
use tokio::net::{TcpListener, UdpSocket};

/// Answers queries for `test.` until it is dropped.
pub struct TestZone {
    /// The server's address, for both UDP and TCP.
    pub address: SocketAddr,
    _server: Server<Catalog>,
}

#[boxed]
impl TestZone {
    /// Starts with records such as `name MX 10 host`, `name A 127.0.0.1`, `name AAAA ::1` and `name CNAME
    /// other`. Names are relative to `test.`; `.` is the root.
    pub async fn start(records: &[&str]) -> Self {
        let origin = Name::from_ascii("test.").expect("a name");
        let mut zone: InMemoryZoneHandler =
            InMemoryZoneHandler::empty(origin.clone(), ZoneType::Primary, AxfrPolicy::Deny);
        let soa = SOA::new(origin.clone(), origin.clone(), 1, 60, 60, 60, 60);
        zone.upsert_mut(Record::from_rdata(origin.clone(), 60, RData::SOA(soa)), 0);
        for line in records {
            zone.upsert_mut(record(line), 0);
        }
        let mut catalog = Catalog::new();
        catalog.upsert(LowerName::new(&origin), vec![Arc::new(zone) as Arc<dyn ZoneHandler>]);
        let mut server = Server::new(catalog);
        let (udp, tcp) = bind_both().await;
        let address = udp.local_addr().expect("bound");
        server.register_socket(udp);
        server.register_listener(tcp, Duration::from_secs(5), 4096);
        Self { address, _server: server }
    }
}

/// Binds one port for UDP and TCP. A port that is free for one of them may be in use for the other.
async fn bind_both() -> (UdpSocket, TcpListener) {
    for _ in 0..100 {
        let tcp = TcpListener::bind("127.0.0.1:0").await.expect("loopback");
        if let Ok(udp) = UdpSocket::bind(tcp.local_addr().expect("bound")).await {
            return (udp, tcp);
        }
    }
    panic!("no port is free for both UDP and TCP");
}

fn name(text: &str) -> Name {
    match text {
        "." => Name::root(),
        text => Name::from_ascii(format!("{text}.test.")).expect("a name"),
    }
}

fn record(line: &str) -> Record {
    let words: Vec<_> = line.split_whitespace().collect();
    let data = match words[1..] {
        ["MX", preference, host] => RData::MX(MX::new(preference.parse().expect("a number"), name(host))),
        ["A", address] => RData::A(A(address.parse().expect("an address"))),
        ["AAAA", address] => RData::AAAA(AAAA(address.parse().expect("an address"))),
        ["CNAME", other] => RData::CNAME(CNAME(name(other))),
        _ => panic!("record {line:?}"),
    };
    Record::from_rdata(name(words[0]), 60, data)
}
