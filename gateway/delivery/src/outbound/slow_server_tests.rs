//! Deliveries to servers that reply slowly, in simulated time.

use std::net::SocketAddr;
use std::time::Duration;

use sterna_gateway_net::dns::test_zone::TestZone;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, sleep};

use super::tests::{at, config, free_port, resolver, run};
use super::{Outbound, OutboundConfig};

const MINUTE: Duration = Duration::from_secs(60);

/// How a server delays its replies to MAIL and RCPT. The greeting is never delayed.
#[derive(Clone, Copy)]
enum Delay {
    /// The whole reply is sent after this time.
    Reply(Duration),
    /// This time passes before each octet.
    Octet(Duration),
}

async fn start(address: SocketAddr, delay: Delay) {
    let listener = TcpListener::bind(address).await.expect("a free port");
    tokio::spawn(async move {
        while let Ok((socket, _)) = listener.accept().await {
            tokio::spawn(serve(socket, delay));
        }
    });
}

async fn serve(socket: TcpStream, delay: Delay) -> std::io::Result<()> {
    let mut stream = BufReader::new(socket);
    stream.write_all(b"220 x\r\n").await?;
    let mut line = String::new();
    while stream.read_line(&mut line).await? > 0 {
        match delay {
            _ if line.starts_with("EHLO") => stream.write_all(b"250 x\r\n").await?,
            Delay::Reply(time) => {
                sleep(time).await;
                stream.write_all(b"250 ok\r\n").await?;
            }
            Delay::Octet(time) => {
                for octet in b"250 ok\r\n" {
                    sleep(time).await;
                    stream.write_all(&[*octet]).await?;
                }
            }
        }
        line.clear();
    }
    Ok(())
}

async fn outbound(port: u16, connections: usize) -> (Outbound, TestZone) {
    let zone = TestZone::start(&[]).await;
    let config = OutboundConfig { connections, ..config(port) };
    (Outbound::new(resolver(&zone), config).expect("cryptography"), zone)
}

#[tokio::test(start_paused = true)]
async fn reply_sent_octet_by_octet_times_out() {
    let port = free_port().await;
    start(at(2, port), Delay::Octet(4 * MINUTE)).await;
    let (outbound, _zone) = outbound(port, 10).await;
    let start = Instant::now();
    assert_eq!(run(&outbound, &["b@[127.0.1.2]"]).await, ["4.4.2"]);
    assert!(start.elapsed() <= 6 * MINUTE, "{:?}", start.elapsed());
}

#[tokio::test(start_paused = true)]
async fn slow_replies_end_at_deadline_of_delivery() {
    let port = free_port().await;
    start(at(2, port), Delay::Reply(4 * MINUTE)).await;
    let (outbound, _zone) = outbound(port, 10).await;
    let start = Instant::now();
    let recipients: Vec<String> = (0..100).map(|number| format!("b{number}@[127.0.1.2]")).collect();
    let recipients: Vec<&str> = recipients.iter().map(String::as_str).collect();
    assert_eq!(run(&outbound, &recipients).await, ["4.4.2"; 100]);
    assert!(start.elapsed() <= 31 * MINUTE, "{:?}", start.elapsed());
}

#[tokio::test(start_paused = true)]
async fn slow_servers_use_half_of_connections() {
    let port = free_port().await;
    for host in 2..=5 {
        start(at(host, port), Delay::Reply(4 * MINUTE)).await;
    }
    let (outbound, _zone) = outbound(port, 4).await;
    let start = Instant::now();
    let recipients = ["b@[127.0.1.2]", "b@[127.0.1.3]", "b@[127.0.1.4]", "b@[127.0.1.5]"];
    let deliveries = recipients.map(|recipient| {
        let outbound = &outbound;
        async move {
            run(outbound, &[recipient]).await;
            start.elapsed()
        }
    });
    let mut times = futures::future::join_all(deliveries).await;
    times.sort_unstable();
    assert!(times[1] <= 2 * MINUTE && times[2] >= 4 * MINUTE, "{times:?}");
}
