//! A minimal client for SMTP (RFC 5321) and LMTP (RFC 2033), with pipelining (RFC 2920).

use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context as _, Result, bail};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustls::ClientConfig;
use sterna_cluster_tests::server::{PASSWORD, address};

use super::wire::{Wire, trusting};

/// The client's name, unless the caller gives one.
const HOST: &str = "client.sender.test";

/// A session after EHLO or LHLO.
pub(crate) struct Smtp {
    wire: Wire,
    line: Vec<u8>,
    is_lmtp: bool,
    /// The client's name in EHLO.
    host: String,
}

impl Smtp {
    /// Connects and sends EHLO.
    pub(crate) fn connect(port: u16) -> Result<Self> {
        Self::over(Wire::connect(port, None)?, HOST)
    }

    /// Connects from another loopback address and sends EHLO.
    pub(crate) fn connect_from(source: Ipv4Addr, port: u16) -> Result<Self> {
        Self::over(Wire::connect_from(source, port)?, HOST)
    }

    /// Connects and logs in, without TLS.
    pub(crate) fn log_in(port: u16, account: &str) -> Result<Self> {
        let mut smtp = Self::connect(port)?;
        smtp.authenticate(&address(account), PASSWORD)?;
        Ok(smtp)
    }

    /// Logs in with AUTH PLAIN.
    pub(crate) fn authenticate(&mut self, login: &str, password: &str) -> Result<()> {
        let credentials = STANDARD.encode(format!("\0{login}\0{password}"));
        self.wire.send(format!("AUTH PLAIN {credentials}\r\n").as_bytes())?;
        self.expect(b"235").context("AUTH")
    }

    /// Connects and starts TLS, trusting the CA certificate in the file `authority`.
    pub(crate) fn connect_tls(port: u16, authority: &Path) -> Result<Self> {
        Self::connect(port)?.start_tls(&trusting(authority)?)
    }

    /// Sends STARTTLS, does the handshake, and sends EHLO again.
    pub(crate) fn start_tls(mut self, tls: &Arc<ClientConfig>) -> Result<Self> {
        self.wire.send(b"STARTTLS\r\n")?;
        self.expect(b"220").context("STARTTLS")?;
        self.wire = self.wire.start_tls(tls)?;
        self.hello()
    }

    /// Connects and sends LHLO.
    pub(crate) fn connect_lmtp(port: u16) -> Result<Self> {
        Self::greet(Wire::connect(port, None)?, HOST, true)
    }

    /// Sends EHLO with this host name on a new connection.
    pub(crate) fn over(wire: Wire, host: &str) -> Result<Self> {
        Self::greet(wire, host, false)
    }

    fn greet(wire: Wire, host: &str, is_lmtp: bool) -> Result<Self> {
        let mut smtp = Self { wire, line: Vec::new(), is_lmtp, host: host.to_owned() };
        smtp.expect(b"220")?;
        smtp.hello()
    }

    fn hello(mut self) -> Result<Self> {
        let verb = if self.is_lmtp { "LHLO" } else { "EHLO" };
        self.wire.send(format!("{verb} {}\r\n", self.host).as_bytes())?;
        self.expect(b"250").map(|()| self)
    }

    /// Sends one message. Returns an error unless the server accepts it for every recipient.
    pub(crate) fn send(&mut self, recipients: &[String], message: &[u8]) -> Result<()> {
        self.send_from("sender@sender.test", recipients, message)
    }

    /// As [`Self::send`], with this envelope sender.
    pub(crate) fn send_from(&mut self, sender: &str, recipients: &[String], message: &[u8]) -> Result<()> {
        // Dovecot's LMTP service does not support the SIZE parameter.
        let size = if self.is_lmtp { String::new() } else { format!(" SIZE={}", message.len()) };
        let mut head = format!("MAIL FROM:<{sender}>{size}\r\n");
        for recipient in recipients {
            head += &format!("RCPT TO:<{recipient}>\r\n");
        }
        head += "DATA\r\n";
        self.wire.send(head.as_bytes())?;
        self.expect(b"250").context("MAIL")?;
        for recipient in recipients {
            self.expect(b"25").with_context(|| format!("RCPT {recipient}"))?;
        }
        self.send_content(recipients.len(), message)
    }

    /// Sends DATA and the message, after [`Self::recipient`].
    pub(crate) fn data(&mut self, message: &[u8]) -> Result<()> {
        self.wire.send(b"DATA\r\n")?;
        self.send_content(1, message)
    }

    fn send_content(&mut self, recipients: usize, message: &[u8]) -> Result<()> {
        self.expect(b"354").context("DATA")?;
        let mut content = Vec::with_capacity(message.len() + 3);
        content.extend_from_slice(message);
        content.extend_from_slice(b".\r\n");
        self.wire.send(&content)?;
        let answers = if self.is_lmtp { recipients } else { 1 };
        (0..answers).try_for_each(|_| self.expect(b"250").context("reply to the message"))
    }

    /// Begins a transaction with MAIL.
    pub(crate) fn begin(&mut self) -> Result<()> {
        self.wire.send(b"MAIL FROM:<sender@sender.test>\r\n")?;
        self.expect(b"250").context("MAIL")
    }

    /// Sends RCPT. Returns `false` if the address does not exist (`550 5.1.1`).
    pub(crate) fn recipient(&mut self, recipient: &str) -> Result<bool> {
        self.wire.send(format!("RCPT TO:<{recipient}>\r\n").as_bytes())?;
        let told = self.expect(b"25");
        if self.line.starts_with(b"550 5.1.1") {
            return Ok(false);
        }
        told.with_context(|| format!("RCPT {recipient}")).map(|()| true)
    }

    /// Aborts the transaction with RSET.
    pub(crate) fn reset(&mut self) -> Result<()> {
        self.wire.send(b"RSET\r\n")?;
        self.expect(b"250").context("RSET")
    }

    /// Ends the session with QUIT.
    pub(crate) fn quit(mut self) -> Result<()> {
        self.wire.send(b"QUIT\r\n")?;
        self.expect(b"221")
    }

    /// Reads a complete reply. Returns an error unless the reply begins with `code`.
    fn expect(&mut self, code: &[u8]) -> Result<()> {
        loop {
            self.wire.line(&mut self.line)?;
            if !self.line.starts_with(code) {
                bail!("{}", self.line.escape_ascii());
            }
            if self.line.get(3) != Some(&b'-') {
                return Ok(());
            }
        }
    }
}
