//! An OpenTelemetry collector that keeps the spans that it receives. It decodes them with OpenTelemetry's own
//! protocol definitions.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::Arc;
use std::thread;

use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::trace::v1::Span;
use parking_lot::Mutex;
use prost::Message;

use crate::host::wait_for;

/// The collector. Runs until the process ends.
#[derive(Debug)]
pub struct TraceCollector {
    port: u16,
    spans: Arc<Mutex<Vec<Span>>>,
}

impl TraceCollector {
    /// Starts the collector on a free port.
    pub fn start() -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port");
        let port = listener.local_addr().expect("bound").port();
        let spans = Arc::<Mutex<Vec<Span>>>::default();
        let received = spans.clone();
        thread::spawn(move || {
            for connection in listener.incoming().flatten() {
                let received = received.clone();
                thread::spawn(move || {
                    while let Ok(spans) = receive(&connection) {
                        received.lock().extend(spans)
                    }
                });
            }
        });
        Self { port, spans }
    }

    /// Returns the collector's endpoint, in the form that Sterna's configuration expects.
    pub fn endpoint(&self) -> String {
        format!("http://127.0.0.1:{}", self.port)
    }

    /// Waits for a span with this name that satisfies the condition.
    pub fn wait_for(&self, name: &str, is_meant: impl Fn(&Span) -> bool) -> Span {
        let is_found = |span: &&Span| span.name == name && is_meant(span);
        wait_for(name, || self.spans.lock().iter().find(is_found).cloned())
    }
}

/// Answers one request, and returns its spans.
fn receive(connection: &TcpStream) -> io::Result<Vec<Span>> {
    let mut input = BufReader::new(connection);
    let mut line = String::new();
    let mut length = 0;
    while {
        line.clear();
        input.read_line(&mut line)?
    } > 2
    {
        let lower = line.to_ascii_lowercase();
        length = lower
            .strip_prefix("content-length:")
            .map_or(length, |value| value.trim().parse().expect("a number"));
    }
    let mut body = vec![0; length];
    input.read_exact(&mut body)?;
    let request = ExportTraceServiceRequest::decode(&body[..])?;
    let mut connection = connection;
    connection
        .write_all(b"HTTP/1.1 200 OK\r\ncontent-type: application/x-protobuf\r\ncontent-length: 0\r\n\r\n")?;
    let scopes = request.resource_spans.into_iter().flat_map(|resource| resource.scope_spans);
    Ok(scopes.flat_map(|scope| scope.spans).collect())
}
