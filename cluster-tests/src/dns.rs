//! A real name server on loopback that is authoritative for all names. A name exists only if the test has
//! added it.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::mpsc;
use std::time::Duration;

use hickory_server::Server;
use hickory_server::proto::rr::rdata::{A, MX, PTR, SOA, TXT};
use hickory_server::proto::rr::{LowerName, Name, RData, Record, RecordType};
use hickory_server::store::in_memory::InMemoryZoneHandler;
use hickory_server::zone_handler::{AxfrPolicy, Catalog, ZoneType};
use tokio::net::{TcpListener, UdpSocket};
use tokio::runtime::Runtime;

/// Default time to live of records. Resolvers query a record again after one second.
const TTL_SECONDS: u32 = 1;

/// The name server. Dropping it stops it.
pub struct NameServer {
    address: SocketAddr,
    zone: Arc<InMemoryZoneHandler>,
    runtime: Runtime,
    ttl_seconds: u32,
}

impl NameServer {
    /// Starts the name server on a free port.
    pub fn start() -> Self {
        Self::start_with_ttl(TTL_SECONDS)
    }

    /// Starts the name server with this time to live for all records.
    pub fn start_with_ttl(ttl_seconds: u32) -> Self {
        Self::start_at(0, ttl_seconds)
    }

    /// As [`Self::start_with_ttl`], on this port of 127.0.0.1. With 0, it chooses a free one.
    pub fn start_at(port: u16, ttl_seconds: u32) -> Self {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .expect("a runtime");
        let zone: InMemoryZoneHandler =
            InMemoryZoneHandler::empty(Name::root(), ZoneType::Primary, AxfrPolicy::Deny);
        let zone = Arc::new(zone);
        let (bound, address) = mpsc::channel();
        let served = Arc::clone(&zone);
        runtime.spawn(async move {
            let (socket, listener) = bound_for_both(port).await;
            let address = socket.local_addr().expect("a bound socket");
            let mut catalog = Catalog::new();
            catalog.upsert(LowerName::new(&Name::root()), vec![served]);
            let mut server = Server::new(catalog);
            server.register_socket(socket);
            server.register_listener(listener, Duration::from_secs(5), 4096);
            bound.send(address).expect("the caller waits for the address");
            // Runs until the runtime is dropped.
            let _ = server.block_until_done().await;
        });
        let server = Self { address: address.recv().expect("a bound socket"), zone, runtime, ttl_seconds };
        let soa = SOA::new(name("ns.test"), name("admin.test"), 1, 3600, 600, 86_400, ttl_seconds);
        server.add(Name::root(), RData::SOA(soa));
        server
    }

    /// Returns the name server's address, for both UDP and TCP.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Adds an address record.
    pub fn add_address(&self, owner: &str, address: Ipv4Addr) {
        self.add(name(owner), RData::A(A(address)));
    }

    /// Adds an MX record. The exchange `.` means that `owner` accepts no mail (RFC 7505).
    pub fn add_mx(&self, owner: &str, preference: u16, exchange: &str) {
        self.add(name(owner), RData::MX(MX::new(preference, name(exchange))));
    }

    /// Adds a TXT record.
    pub fn add_text(&self, owner: &str, text: &str) {
        let parts = text.as_bytes().chunks(255).map(|part| String::from_utf8_lossy(part).into_owned());
        self.add(name(owner), RData::TXT(TXT::new(parts.collect())));
    }

    /// Adds a PTR record that maps an address to a host name.
    pub fn add_host_name(&self, address: Ipv4Addr, host: &str) {
        self.add(Name::from(std::net::IpAddr::from(address)), RData::PTR(PTR(name(host))));
    }

    /// Removes the records of a name that have this type, such as `TXT`.
    pub fn remove(&self, owner: &str, kind: &str) {
        let owner = LowerName::new(&name(owner));
        let kind: RecordType = kind.parse().expect("a type of records");
        let mut records = self.runtime.block_on(self.zone.records_mut());
        records.retain(|key, _| key.name != owner || key.record_type != kind);
    }

    /// Returns the address of a name server in front of this one, which fails for all names with this label.
    pub fn failing_for(&self, label: &'static str) -> SocketAddr {
        let bind = || self.runtime.block_on(UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))).expect("a socket");
        let (front, back, target) = (bind(), bind(), self.address);
        let address = front.local_addr().expect("a bound socket");
        self.runtime.spawn(async move {
            let mut packet = [0; 4096];
            while let Ok((mut length, client)) = front.recv_from(&mut packet).await {
                if packet[..length]
                    .windows(label.len())
                    .any(|part| part.eq_ignore_ascii_case(label.as_bytes()))
                {
                    // A response with the code SERVFAIL (RFC 1035 §4.1.1).
                    packet[2] |= 0x80;
                    packet[3] = 0x82;
                } else {
                    back.send_to(&packet[..length], target).await.expect("sent");
                    length = back.recv(&mut packet).await.expect("a response");
                }
                front.send_to(&packet[..length], client).await.expect("sent");
            }
        });
        address
    }

    fn add(&self, owner: Name, data: RData) {
        let record = Record::from_rdata(owner, self.ttl_seconds, data);
        self.runtime.block_on(self.zone.upsert(record, 1));
    }
}

/// Binds the same port for UDP and TCP. If a port is free for UDP only, tries another one.
async fn bound_for_both(port: u16) -> (UdpSocket, TcpListener) {
    for _ in 0..100 {
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, port)).await.expect("a socket");
        let address = socket.local_addr().expect("a bound socket");
        if let Ok(listener) = TcpListener::bind(address).await {
            return (socket, listener);
        }
    }
    panic!("no port is free for both UDP and TCP");
}

fn name(text: &str) -> Name {
    let mut name = Name::from_ascii(text).expect("a valid name");
    name.set_fqdn(true);
    name
}
