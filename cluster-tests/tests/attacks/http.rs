//! The admin API with slow headers, endless bodies and too many connections.

use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::many_connections::{Batch, ManyConnections};
use sterna_cluster_tests::process::Process;
use sterna_cluster_tests::server::{Service, TestServer};

use super::support::AttackFixture;

#[test]
fn admin_api_rejects_floods_and_keeps_answering() {
    let fixture = AttackFixture::begin("admin API", "");
    let port = fixture.server.port(Service::Http);
    let mut crowd = ManyConnections::default();
    let head: &[u8] = b"POST /api/v1/accounts HTTP/1.1\r\nHost: x\r\nX-Slow: ";
    crowd.join(port, Batch { count: 300, sources: 0..1 }, false, &[head]);
    for _ in 0..5 {
        crowd.say(b"x");
        assert!(fixture.server.is_ready());
        fixture.server.cli(&["domain", "list"]);
    }
    let chunk = vec![b'x'; 64 * 1024];
    let floods: [(&str, &[&str]); 3] = [
        // The token is checked before the body is read.
        ("POST /api/v1/accounts HTTP/1.1\r\nHost: x\r\nContent-Length: 4000000000\r\n\r\n", &["401", "413"]),
        (
            "POST /api/v1/accounts HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\nffffffff\r\n",
            &["401", "413"],
        ),
        ("GET / HTTP/1.1\r\nHost: x\r\nX-Long: ", &["431", "400"]),
    ];
    for (request, answers) in floods {
        let mut wire = LineClient::connect(port);
        wire.send(request.as_bytes());
        let mut sent = 0;
        while sent < 64 << 20 && wire.try_send(&chunk).is_ok() {
            sent += chunk.len();
        }
        assert!(sent < 64 << 20, "the server read the whole request: {request}");
        let said = wire.until_closed();
        let is_error = answers.iter().any(|code| said.starts_with(&format!("HTTP/1.1 {code}")));
        assert!(said.is_empty() || is_error, "{request}: {said}");
    }
    fixture.server.cli(&["domain", "list"]);
    fixture.finish();
    drop(crowd);
}

#[test]
fn idle_http_connections_take_little_memory() {
    const CONNECTIONS: u64 = 100;
    let server = TestServer::start(&[]);
    let process = Process(server.pid());
    let connect = || {
        let mut wire = LineClient::connect(server.port(Service::Http));
        wire.send(b"GET /health/live HTTP/1.1\r\nHost: localhost\r\n\r\n");
        wire.expect("HTTP/1.1 200");
        wire
    };
    // Unlike the whole resident memory, this part does not grow when code runs for the first time.
    let allocated = || process.status("RssAnon:").expect("a running server");
    let before = allocated();
    let _connections: Vec<LineClient> = (0..CONNECTIONS).map(|_| connect()).collect();
    let each = allocated().saturating_sub(before) / CONNECTIONS;
    assert!(each < 200_000, "{each} octets for each connection");
}
