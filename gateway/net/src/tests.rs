//! Tests of listeners and connections over loopback sockets.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, ServerName};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::*;

const TIMEOUT: Duration = Duration::from_secs(60);

struct Authority {
    tls: ServerTls,
    connector: TlsConnector,
}

fn authority() -> Authority {
    let made = rcgen::generate_simple_self_signed(vec!["mail.example".to_owned()]).expect("self-signed");
    let chain = made.cert.pem();
    let key = made.signing_key.serialize_pem();
    let tls = ServerTls::from_pem(chain.as_bytes(), key.as_bytes()).expect("valid");
    let mut roots = rustls::RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(chain.as_bytes()).expect("PEM")).expect("a root");
    let config = rustls::ClientConfig::builder_with_provider(crypto_provider())
        .with_safe_default_protocol_versions()
        .expect("versions")
        .with_root_certificates(roots)
        .with_no_client_auth();
    Authority { tls, connector: TlsConnector::from(Arc::new(config)) }
}

fn listen(mode: TlsMode, permits: ConnectionLimits) -> (Listener, SocketAddr) {
    let any = "127.0.0.1:0".parse().expect("an address");
    let listener = Listener::bind(any, mode, permits, b"421 busy\r\n").expect("a free port");
    let address = listener.local_address().expect("bound");
    (listener, address)
}

/// Echoes until the end of the stream. After `STARTTLS` it upgrades to TLS, then replies `left` if plaintext
/// input survived the handshake, or else `none`.
async fn echo(mut connection: Connection, tls: ServerTls) {
    let mut input = BytesMut::new();
    while connection.read(&mut input).await.is_ok_and(|read| read > 0) {
        if input.starts_with(b"STARTTLS") {
            connection.write(b"go\r\n", TIMEOUT).await.expect("writable");
            if connection.start_tls(&tls, &mut input).await.is_err() {
                return;
            }
            let kept = if input.is_empty() { "none" } else { "left" };
            connection.write(kept.as_bytes(), TIMEOUT).await.expect("writable");
        } else {
            connection.write(&input, TIMEOUT).await.expect("writable");
        }
        input.clear();
    }
}

fn serve(mode: TlsMode, permits: ConnectionLimits, tls: &ServerTls) -> (SocketAddr, Drain) {
    serve_on(listen(mode, permits), tls)
}

fn serve_on((listener, address): (Listener, SocketAddr), tls: &ServerTls) -> (SocketAddr, Drain) {
    let drain = Drain::new();
    let tls = tls.clone();
    tokio::spawn(listener.serve(drain.clone(), move |connection| echo(connection, tls.clone())));
    (address, drain)
}

#[tokio::test]
async fn plaintext_before_starttls_handshake_is_discarded() {
    let Authority { tls, connector } = authority();
    let (address, drain) = serve(TlsMode::Plain, ConnectionLimits::new(9, 9), &tls);
    let mut socket = TcpStream::connect(address).await.expect("listening");
    socket.write_all(b"STARTTLS\r\nINJECTED\r\n").await.expect("writable");
    let mut answer = [0; 4];
    socket.read_exact(&mut answer).await.expect("an answer");
    assert_eq!(&answer, b"go\r\n");

    let name = ServerName::try_from("mail.example").expect("a name");
    let mut stream = connector.connect(name, socket).await.expect("a handshake");
    stream.read_exact(&mut answer).await.expect("an answer");
    assert_eq!(&answer, b"none");
    stream.write_all(b"ping").await.expect("writable");
    stream.read_exact(&mut answer).await.expect("an answer");
    assert_eq!(&answer, b"ping");
    drop(stream);
    assert!(drain.shut_down(TIMEOUT).await);
}

#[tokio::test]
async fn implicit_tls_rejects_plaintext_clients() {
    let Authority { tls, connector } = authority();
    let permits = ConnectionLimits::new(9, 9);
    let (address, drain) = serve(TlsMode::ImplicitTls(tls.clone()), permits.clone(), &tls);
    let mut garbage = TcpStream::connect(address).await.expect("listening");
    garbage.write_all(b"EHLO in the clear\r\n").await.expect("writable");
    let mut rest = Vec::new();
    // The client gets a TLS alert or a reset, then the end of the stream.
    let _ = garbage.read_to_end(&mut rest).await;

    let socket = TcpStream::connect(address).await.expect("listening");
    let name = ServerName::try_from("mail.example").expect("a name");
    let mut stream = connector.connect(name, socket).await.expect("a handshake");
    stream.write_all(b"ping").await.expect("writable");
    let mut answer = [0; 4];
    stream.read_exact(&mut answer).await.expect("an answer");
    assert_eq!((&answer, permits.open_connections()), (b"ping", 1));
    drop(stream);
    assert!(drain.shut_down(TIMEOUT).await);
    assert_eq!(permits.open_connections(), 0);
}

#[tokio::test]
async fn connection_over_limit_receives_busy_reply() {
    let Authority { tls, .. } = authority();
    let (address, drain) = serve(TlsMode::Plain, ConnectionLimits::new(1, 1), &tls);
    let mut first = TcpStream::connect(address).await.expect("listening");
    first.write_all(b"ping").await.expect("writable");
    let mut answer = [0; 4];
    first.read_exact(&mut answer).await.expect("served");

    let mut second = TcpStream::connect(address).await.expect("listening");
    let mut told = String::new();
    second.read_to_string(&mut told).await.expect("gets a reply before the connection is closed");
    assert_eq!(told, "421 busy\r\n");
    drop(first);
    assert!(drain.shut_down(TIMEOUT).await);
}

/// Starts a server that trusts PROXY headers from these networks.
fn serve_behind(
    balancers: &[&str],
    mode: TlsMode,
    permits: &ConnectionLimits,
    tls: &ServerTls,
) -> SocketAddr {
    let networks = balancers.iter().map(|network| network.parse().expect("a network")).collect();
    let proxies = ProxyProtocol::new(sterna_storage_types::Live::new(networks), &ConnectionLimits::new(9, 9));
    let (listener, address) = listen(mode, permits.clone());
    serve_on((listener.behind(Arc::new(proxies)), address), tls).0
}

/// Sends these pieces and returns the reply. Reads until the connection closes or `octets` octets have
/// arrived.
async fn reply(address: SocketAddr, pieces: &[&[u8]], octets: usize) -> (String, TcpStream) {
    let mut socket = TcpStream::connect(address).await.expect("listening");
    socket.set_nodelay(true).expect("a socket");
    for piece in pieces {
        socket.write_all(piece).await.expect("writable");
        tokio::task::yield_now().await;
    }
    let mut reply = vec![0; octets];
    let mut length = 0;
    while length < octets {
        match socket.read(&mut reply[length..]).await {
            Ok(read @ 1..) => length += read,
            _ => break,
        }
    }
    (String::from_utf8_lossy(&reply[..length]).into_owned(), socket)
}

#[tokio::test]
async fn connections_behind_balancer_count_per_client() {
    let Authority { tls, .. } = authority();
    let permits = ConnectionLimits::new(9, 1);
    let address = serve_behind(&["127.0.0.1"], TlsMode::Plain, &permits, &tls);
    let header = |client: &str| format!("PROXY TCP4 {client} 192.0.2.1 1 25\r\n").into_bytes();
    let (first, _open) = reply(address, &[&header("192.0.2.7"), b"ping"], 4).await;
    let (second, _also_open) = reply(address, &[&header("192.0.2.7")], 10).await;
    let split = [&header("192.0.2.8")[..], b"ping"].concat();
    let (other, _open_too) = reply(address, &split.chunks(7).collect::<Vec<_>>(), 4).await;
    assert_eq!((&first[..], &second[..], &other[..]), ("ping", "421 busy\r\n", "ping"));
    assert_eq!(permits.open_connections(), 2);
}

#[tokio::test]
async fn proxy_header_of_untrusted_client_is_ordinary_input() {
    let Authority { tls, .. } = authority();
    let address = serve_behind(&["192.0.2.0/24"], TlsMode::Plain, &ConnectionLimits::new(9, 9), &tls);
    let header = "PROXY TCP4 192.0.2.7 192.0.2.1 1 25\r\n";
    assert_eq!(reply(address, &[header.as_bytes()], header.len()).await.0, header, "echoed");
}

#[tokio::test]
async fn tls_handshake_follows_proxy_header() {
    let Authority { tls, connector } = authority();
    let mode = TlsMode::ImplicitTls(tls.clone());
    let address = serve_behind(&["127.0.0.0/8"], mode, &ConnectionLimits::new(9, 9), &tls);
    let mut socket = TcpStream::connect(address).await.expect("listening");
    // This header has the command LOCAL and a TLV.
    socket.write_all(b"\r\n\r\n\0\r\nQUIT\n\x20\0\0\x05\x04\0\x02\0\0").await.expect("writable");
    let name = ServerName::try_from("mail.example").expect("a name");
    let mut stream = connector.connect(name, socket).await.expect("a handshake");
    stream.write_all(b"ping").await.expect("writable");
    let mut answer = [0; 4];
    stream.read_exact(&mut answer).await.expect("an answer");
    assert_eq!(&answer, b"ping");
}

#[tokio::test]
async fn tls_port_refuses_clients_of_other_protocols() {
    let Authority { tls, connector } = authority();
    let mode = TlsMode::ImplicitTls(tls.for_protocols(&["imap"]));
    let (address, _drain) = serve(mode, ConnectionLimits::new(9, 9), &tls);
    for (offered, is_served) in [(&[][..], true), (&["imap"], true), (&["h2", "http/1.1"], false)] {
        let socket = TcpStream::connect(address).await.expect("listening");
        let name = ServerName::try_from("mail.example").expect("a name");
        let offered = offered.iter().map(|name| name.as_bytes().to_vec()).collect();
        let connected = connector.with_alpn(offered).connect(name, socket).await;
        assert_eq!(connected.is_ok(), is_served, "{:?}", connected.err());
    }
}

#[tokio::test]
async fn idle_connection_is_closed_for_other_client() {
    let Authority { tls, .. } = authority();
    let address = serve_behind(&["127.0.0.1"], TlsMode::Plain, &ConnectionLimits::new(2, 9), &tls);
    let header = |client: &str| format!("PROXY TCP4 {client} 192.0.2.1 1 25\r\n").into_bytes();
    let (_, mut first) = reply(address, &[&header("192.0.2.7"), b"ping"], 4).await;
    let (_, _second) = reply(address, &[&header("192.0.2.7"), b"ping"], 4).await;
    let (served, _other) = reply(address, &[&header("192.0.2.8"), b"ping"], 4).await;
    assert_eq!(served, "ping");
    let mut told = String::new();
    first.read_to_string(&mut told).await.expect("the connection is closed");
    assert_eq!(told, "421 busy\r\n");
}
