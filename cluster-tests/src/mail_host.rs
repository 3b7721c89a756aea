//! A mail host of another domain, run by Postfix or Exim.

use std::net::{Ipv4Addr, TcpStream};

use crate::certificates::Certificates;
use crate::host::wait_for;

/// Address and certificate of the host.
#[derive(Debug)]
pub struct MailHost {
    /// The loopback address at which the host listens.
    pub address: Ipv4Addr,
    /// The host's certificate and those of its CAs; `None` if the host offers no TLS.
    pub tls: Option<Certificates>,
}

impl MailHost {
    /// Waits until the host accepts connections.
    pub(crate) fn wait_for(&self, port: u16) {
        wait_for("a mail host", || TcpStream::connect((self.address, port)).ok());
    }
}
