//! TCP proxies that add to the round-trip time without limiting the rate.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// The round-trip time of some proxies; clones share it. The proxies run until the process ends.
#[derive(Debug, Clone, Default)]
pub struct Delay(Arc<Mutex<Duration>>);

impl Delay {
    /// Sets the time that is added to each round trip.
    pub fn set(&self, round_trip: Duration) {
        *self.0.lock() = round_trip;
    }

    /// Forwards the connections of `listener` to a port on loopback.
    pub fn forward(&self, listener: TcpListener, port: u16) {
        let delay = self.clone();
        thread::spawn(move || {
            for caller in listener.incoming().flatten() {
                // If the server is down, the connection is closed.
                let _ = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).and_then(|server| {
                    delay.carry(caller.try_clone()?, server.try_clone()?)?;
                    delay.carry(server, caller)
                });
            }
        });
    }

    fn carry(&self, mut source: TcpStream, mut sink: TcpStream) -> io::Result<()> {
        sink.set_nodelay(true)?;
        let (sender, delayed) = mpsc::sync_channel(1024);
        let delay = self.clone();
        thread::spawn(move || {
            let mut octets = vec![0; 64 * 1024];
            while let Ok(count @ 1..) = source.read(&mut octets) {
                let due = Instant::now() + *delay.0.lock() / 2;
                if sender.send((due, octets[..count].to_vec())).is_err() {
                    break;
                }
            }
        });
        thread::spawn(move || {
            for (due, octets) in delayed {
                #[expect(clippy::disallowed_methods, reason = "the sleep is the simulated delay")]
                thread::sleep(due.saturating_duration_since(Instant::now()));
                if sink.write_all(&octets).is_err() {
                    break;
                }
            }
            // The stream may be closed already.
            let _ = sink.shutdown(Shutdown::Both);
        });
        Ok(())
    }
}
