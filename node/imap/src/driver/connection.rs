//! Serves one connection from greeting to close. Commands run one after another; responses to pipelined
//! commands are sent together.

use std::borrow::Cow;
use std::convert::Infallible;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf as _, BytesMut};
use parking_lot::Mutex;
use sterna_gateway_login::sasl::Mechanisms;
use sterna_gateway_net::budget::Reservation;
use sterna_gateway_net::{Connection, ShutdownSlot, metrics};
use sterna_node_mailbox::memory;
use sterna_storage_directory::{Actor, Generation};
use sterna_storage_types::boxed;
use sterna_storage_types::spans::span;
use tokio::sync::Notify;
use tokio::time::Instant;
use tracing::Instrument;

use super::watches::{Waiting, Watches};
use crate::cmd::context::CommandContext;
use crate::cmd::dispatch;
use crate::codec::command::Command;
use crate::codec::frame::{Frame, Framer, LiteralError};
use crate::codec::parse::{self, Tagged};
use crate::context::ImapContext;
use crate::output::{IMAP_OUTPUT_OCTETS, Output};
use crate::response::{CommandError, CommandResult, Condition, StatusResponse};
use crate::session::capability::{self, CapabilityInput};
use crate::session::{Session, State};

/// Maximum length of an IMAP command after login, in octets, including literals. RFC 2683 §3.2.1.5 requires
/// at least 8,000 per line; clients with large mailboxes send UID sets of tens of thousands of octets.
///
/// Past the limit: `BAD`.
pub const IMAP_COMMAND_OCTETS: usize = 65_536;
/// Maximum length of an IMAP command before login, in octets. At that point the longest legitimate command is
/// ID: 30 fields of 1,024 octets (RFC 2971 §3.3).
///
/// Past the limit: `BAD`.
pub const IMAP_COMMAND_OCTETS_BEFORE_LOGIN: usize = 32_768;
/// Time limit for one command, from its first octet to its last, without literals.
///
/// Past the limit: `* BYE Too long without a command`.
const IMAP_COMMAND_TIMEOUT: Duration = Duration::from_secs(300);
/// Maximum pause within the message of an APPEND.
///
/// Past the limit: `* BYE Too long without a command`.
pub(super) const IMAP_LITERAL_IDLE_TIMEOUT: Duration = Duration::from_secs(120);
/// Number of invalid commands after which a session is closed.
///
/// Past the limit: `* BYE Too many invalid commands`.
const IMAP_ERRORS: u32 = 100;
/// Number of invalid commands before login after which a session is closed. Legitimate clients make hardly
/// any mistakes before login.
///
/// Past the limit: `* BYE Too many invalid commands`.
const IMAP_ERRORS_BEFORE_LOGIN: u32 = 10;
/// Timeout for sending BYE to a client whose connection is being closed.
const IMAP_BYE_TIMEOUT: Duration = Duration::from_secs(5);

/// Memory for each octet of a command while it runs. A field name of one letter is parsed to a string of its
/// own, which FETCH copies.
const PARSED_OCTETS_PER_OCTET: usize = 64;

/// Why a connection is closed.
#[derive(Debug)]
pub(super) enum CloseReason {
    /// The client sent LOGOUT and got its response.
    Logout,
    /// The server closes the connection, with this text in `* BYE`.
    Bye(Cow<'static, str>),
    /// The client has disconnected, or cannot be written to.
    Gone(io::Error),
}

impl From<io::Error> for CloseReason {
    fn from(error: io::Error) -> Self {
        Self::Gone(error)
    }
}

/// Returns the reason that closes the connection with this text in `* BYE`.
pub(super) fn bye(text: &'static str) -> CloseReason {
    CloseReason::Bye(text.into())
}

/// A connection with its session. It is small while idle, because the buffers are freed.
pub(super) struct ImapConnection {
    pub(super) connection: Connection,
    pub(super) imap: Arc<ImapContext>,
    pub(super) session: Session,
    /// Octets received and not parsed yet.
    pub(super) input: BytesMut,
    /// Responses not sent yet.
    pub(super) output: Vec<u8>,
    framer: Framer,
    opened: Instant,
    /// The moment at which this connection is closed during a graceful shutdown.
    turn: ShutdownSlot,
    /// When the current command began to arrive, or the last one ended.
    active: Instant,
    /// Number of errors. A successful command resets it, but only after login.
    errors: u32,
    pub(super) failed_logins: u32,
    /// The directory's generation when the account was last checked.
    pub(super) checked_at: Generation,
    /// The watches for the mailboxes that the client has named in NOTIFY.
    // The mutex is never locked. It only makes the connection `Sync`, so that references to the connection
    // can be shared.
    pub(super) watches: Option<Box<Mutex<Watches>>>,
    /// Notified if the open mailbox takes more memory than the account has left.
    close: Arc<Notify>,
    /// Whether the connection waits for input, and so is not in the middle of a response.
    is_reading: bool,
}

/// Serves one client until it disconnects, the server closes the connection, or the node shuts down.
#[boxed]
pub async fn serve(connection: Connection, imap: Arc<ImapContext>) {
    let now = Instant::now();
    let close = Arc::new(Notify::new());
    let mut link = ImapConnection {
        connection,
        imap,
        session: Session::default(),
        input: BytesMut::new(),
        output: Vec::new(),
        framer: Framer::default(),
        opened: now,
        turn: ShutdownSlot::draw(),
        active: now,
        errors: 0,
        failed_logins: 0,
        checked_at: Generation::default(),
        watches: None,
        close: Arc::clone(&close),
        is_reading: false,
    };
    let ended = tokio::select! {
        biased;
        () = close.notified() => None,
        result = link.run() => result.err(),
    };
    link.session.selected = None;
    let end = ended.unwrap_or_else(|| match link.is_reading {
        true => bye("Too many large mailboxes are open"),
        false => CloseReason::Gone(io::ErrorKind::OutOfMemory.into()),
    });
    let peer = link.connection.peer;
    match end {
        CloseReason::Logout => {}
        CloseReason::Bye(text) => {
            tracing::debug!(%peer, %text, "IMAP connection closed by the server");
            link.output.extend_from_slice(format!("* BYE {text}\r\n").as_bytes());
        }
        CloseReason::Gone(error) => {
            tracing::debug!(%peer, %error, "IMAP connection lost");
            return;
        }
    }
    // The client may have disconnected already, so errors are ignored.
    let _ = tokio::time::timeout(IMAP_BYE_TIMEOUT, link.flush()).await;
}

impl ImapConnection {
    async fn run(&mut self) -> Result<Infallible, CloseReason> {
        let greeting = format!("* OK [CAPABILITY {}] Sterna ready\r\n", self.capabilities());
        self.output.extend_from_slice(greeting.as_bytes());
        loop {
            match self.framer.next(&self.input, self.command_bound()) {
                Frame::NeedMore => {
                    if self.session.notify.as_ref().is_some_and(|notify| !notify.own_changes.is_empty()) {
                        Box::pin(self.pass_own_changes()).await?;
                    }
                    self.flush().await?;
                    let deadline = self.command_deadline();
                    let between = self.input.is_empty();
                    if between && self.session.notify.is_some() {
                        Box::pin(self.wait_and_notify(deadline, Waiting::Command)).await?;
                    } else {
                        self.read_more(deadline, between).await?;
                    }
                }
                Frame::Continue => {
                    self.output.extend_from_slice(b"+ Go ahead\r\n");
                    self.flush().await?;
                }
                Frame::Command { octets } => {
                    let held = self.hold_command(octets).await;
                    let tagged = parse::command(&self.take_frame(octets));
                    match held {
                        Ok(_held) => self.command(tagged).await?,
                        Err(error) => {
                            self.finish_command(tagged.tag.as_deref().unwrap_or("*"), Err(error))?
                        }
                    }
                    if self.output.len() >= IMAP_OUTPUT_OCTETS {
                        self.flush().await?;
                    }
                    if !self.input.is_empty() {
                        // Yield to other sessions after every pipelined command, even a fast one.
                        tokio::task::yield_now().await;
                    }
                }
                Frame::Append { octets, tag, head, literal } => {
                    self.take_frame(octets);
                    Box::pin(self.append(&tag, head, Some(literal))).await?;
                }
                Frame::Refused { octets, tag, reason, literal } => {
                    self.take_frame(octets);
                    let status = match reason {
                        LiteralError::TooBig => StatusResponse {
                            code: Some("TOOBIG".into()),
                            ..StatusResponse::bad("Literal too large")
                        },
                        LiteralError::Syntax(error) => StatusResponse::bad(error.0),
                    };
                    self.refuse_literal(tag.as_deref(), status, literal).await?;
                    self.count_error()?;
                }
                Frame::TooLong { line } => Box::pin(self.refuse_long_command(line)).await?,
            }
        }
    }

    /// Reserves memory for the parsed form of a long command. No command keeps its arguments before login.
    async fn hold_command(&self, octets: usize) -> CommandResult<Option<Box<Reservation>>> {
        let parsed_octets = octets * PARSED_OCTETS_PER_OCTET;
        if parsed_octets <= memory::UNRESERVED_OCTETS || self.session.account.is_none() {
            return Ok(None);
        }
        Ok(Some(Box::new(Box::pin(memory::hold(&self.imap.budget, parsed_octets)).await?)))
    }

    /// Removes a frame from the input. The next command starts after it.
    pub(super) fn take_frame(&mut self, octets: usize) -> BytesMut {
        self.framer = Framer::default();
        self.active = Instant::now();
        self.input.split_to(octets)
    }

    fn command_bound(&self) -> usize {
        match self.session.state() {
            State::NotAuthenticated => IMAP_COMMAND_OCTETS_BEFORE_LOGIN,
            _ => IMAP_COMMAND_OCTETS,
        }
    }

    pub(super) fn command_deadline(&self) -> Instant {
        if self.session.state() == State::NotAuthenticated {
            return self.opened + Duration::from_secs(self.imap.config.load().login_timeout_s);
        }
        let idle = Duration::from_secs(self.imap.config.load().idle_timeout_s);
        self.active + if self.input.is_empty() { idle } else { IMAP_COMMAND_TIMEOUT }
    }

    /// Waits for at least one more octet. If `between` is set, no command is in progress, and a graceful
    /// shutdown closes the connection.
    pub(super) async fn read_more(&mut self, deadline: Instant, between: bool) -> Result<(), CloseReason> {
        if between && self.output.capacity() > 0 {
            self.output = Vec::new();
        }
        if self.connection.is_compressed() {
            // One read from the socket can expand to a thousand reads that never wait.
            tokio::task::consume_budget().await;
        }
        let was_empty = self.input.is_empty();
        self.is_reading = true;
        let read = tokio::select! {
            read = self.connection.read(&mut self.input) => read?,
            () = self.imap.drain.wait_for_slot(self.turn), if between => {
                return Err(bye("The server is going down; connect again"));
            }
            () = tokio::time::sleep_until(deadline) => {
                return Err(bye("Too long without a command"));
            }
        };
        self.is_reading = false;
        if read == 0 {
            return Err(CloseReason::Gone(io::ErrorKind::UnexpectedEof.into()));
        }
        if was_empty {
            self.active = Instant::now();
        }
        Ok(())
    }

    /// Sends the buffered responses.
    pub(super) async fn flush(&mut self) -> io::Result<()> {
        self.is_reading = false;
        if self.output.is_empty() {
            return Ok(());
        }
        let timeout = Duration::from_secs(self.imap.config.load().write_timeout_s);
        Output::new(&mut self.connection, &mut self.output, timeout).flush().await
    }

    /// Waits for a line that the client sends within a command, such as a SASL response. Returns it without
    /// its line end.
    pub(super) async fn line(&mut self) -> Result<BytesMut, CloseReason> {
        loop {
            if let Some(line) = self.line_at_hand()? {
                return Ok(line);
            }
            self.flush().await?;
            self.read_more(self.command_deadline(), false).await?;
        }
    }

    /// Like `line`, but does not wait: returns the line only if it has already arrived.
    pub(super) fn line_at_hand(&mut self) -> Result<Option<BytesMut>, CloseReason> {
        let Some(end) = self.input.iter().position(|byte| *byte == b'\n') else {
            let too_long = self.input.len() > IMAP_COMMAND_OCTETS_BEFORE_LOGIN;
            return if too_long { Err(bye("Line too long")) } else { Ok(None) };
        };
        let mut line = self.take_frame(end + 1);
        line.truncate(end);
        if line.last() == Some(&b'\r') {
            line.truncate(end - 1);
        }
        Ok(Some(line))
    }

    /// Reads and drops the next `octets` octets of input.
    pub(super) async fn discard(&mut self, octets: u64, deadline: Instant) -> Result<(), CloseReason> {
        let mut left = octets;
        loop {
            let here = usize::try_from(left).unwrap_or(usize::MAX).min(self.input.len());
            self.input.advance(here);
            left -= here as u64;
            if left == 0 {
                return Ok(());
            }
            let pause = Instant::now() + IMAP_LITERAL_IDLE_TIMEOUT;
            self.read_more(deadline.min(pause), false).await?;
        }
    }

    async fn command(&mut self, tagged: Tagged) -> Result<(), CloseReason> {
        let tag = tagged.tag.as_deref().unwrap_or("*");
        let command = match tagged.command {
            Ok(command) => command,
            Err(error) => {
                StatusResponse::bad(error.0).write(&mut self.output, tag);
                return self.count_error();
            }
        };
        self.check_account().await?;
        if let Err(status) = self.session.check_allowed(&command) {
            status.write(&mut self.output, tag);
            return self.count_error();
        }
        match command {
            Command::Capability => {
                let line = format!("* CAPABILITY {}\r\n", self.capabilities());
                self.output.extend_from_slice(line.as_bytes());
                self.finish_command(tag, Ok(StatusResponse::ok("CAPABILITY completed")))
            }
            Command::Logout => {
                self.output.extend_from_slice(b"* BYE Logging out\r\n");
                StatusResponse::ok("LOGOUT completed").write(&mut self.output, tag);
                Err(CloseReason::Logout)
            }
            Command::StartTls => Box::pin(self.start_tls(tag)).await,
            Command::Login { login, password } => Box::pin(self.login(tag, &login, &password)).await,
            Command::Authenticate { mechanism, initial } => {
                Box::pin(self.authenticate(tag, &mechanism, initial.as_deref())).await
            }
            // The command has no literal, because all parts of its message come from stored messages.
            Command::Append(arguments) => Box::pin(self.append(tag, arguments, None)).await,
            Command::Compress => Box::pin(self.compress(tag)).await,
            Command::Unauthenticate => Box::pin(self.unauthenticate(tag)).await,
            // Other commands box their futures to keep the connection's task small. The future of IDLE, in
            // which idle connections wait, is small enough without a box.
            Command::Idle => self.idle(tag).await,
            command => {
                let class = command.class();
                let started = Instant::now();
                let outcome =
                    Actor::scope(self.actor(), dispatch::run(&mut self.command_context(tag), command))
                        .instrument(span("imap", class))
                        .await;
                metrics::command_ended("imap", class, started.elapsed());
                self.finish_command(tag, outcome)
            }
        }
    }

    /// Returns the user for the audit log, once it has logged in.
    pub(super) fn actor(&self) -> Option<Actor> {
        Some(self.imap.directory.actor(self.session.account.as_ref()?.id, "IMAP", self.connection.peer.ip()))
    }

    /// Returns the context for running a command.
    pub(super) fn command_context<'c>(&'c mut self, tag: &'c str) -> CommandContext<'c> {
        self.is_reading = false;
        let timeout = Duration::from_secs(self.imap.config.load().write_timeout_s);
        let out = Output::new(&mut self.connection, &mut self.output, timeout);
        CommandContext {
            session: &mut self.session,
            imap: &self.imap,
            out,
            tag,
            close: &self.close,
            is_waiting: false,
        }
    }

    /// Writes the tagged response of a command and counts errors.
    pub(super) fn finish_command(&mut self, tag: &str, outcome: CommandResult) -> Result<(), CloseReason> {
        self.active = Instant::now();
        match outcome {
            Ok(status) | Err(CommandError::Refused(status)) => {
                status.write(&mut self.output, tag);
                match status.kind {
                    Condition::Bad => return self.count_error(),
                    // Reset the count on success. Otherwise a client that regularly sends one invalid command
                    // would be disconnected after some days.
                    Condition::Ok if self.session.state() > State::NotAuthenticated => self.errors = 0,
                    Condition::Ok | Condition::No => {}
                }
                Ok(())
            }
            Err(CommandError::Connection(error)) => Err(CloseReason::Gone(error)),
            Err(CommandError::Bye(text)) => Err(bye(text)),
        }
    }

    pub(super) fn count_error(&mut self) -> Result<(), CloseReason> {
        self.errors += 1;
        let most = match self.session.state() {
            State::NotAuthenticated => IMAP_ERRORS_BEFORE_LOGIN,
            _ => IMAP_ERRORS,
        };
        if self.errors >= most { Err(bye("Too many invalid commands")) } else { Ok(()) }
    }

    /// Whether passwords may be sent now: with TLS, or from a trusted network.
    pub(super) fn may_log_in(&self) -> bool {
        self.connection.stream.is_tls() || self.imap.trusts(self.connection.peer.ip())
    }

    pub(super) fn capabilities(&self) -> String {
        capability::capability_list(CapabilityInput {
            logged_in: self.session.state() > State::NotAuthenticated,
            has_jmap_access: self.session.has_jmap_access,
            may_log_in: self.may_log_in(),
            mechanisms: self.mechanisms(),
            is_compressed: self.connection.is_compressed(),
            may_start_tls: !self.connection.stream.is_tls() && self.imap.tls.is_some(),
            append_limit_octets: self.imap.config.load().append_limit_octets,
        })
    }

    /// Returns the SASL mechanisms to offer now.
    pub(super) fn mechanisms(&self) -> Mechanisms {
        self.imap.authenticator.mechanisms(self.connection.stream.tls_exporter())
    }

    async fn start_tls(&mut self, tag: &str) -> Result<(), CloseReason> {
        let tls = match &self.imap.tls {
            Some(tls) if !self.connection.stream.is_tls() => tls.clone(),
            _ => return self.finish_command(tag, Ok(StatusResponse::bad("STARTTLS is not possible"))),
        };
        StatusResponse::ok("Begin TLS negotiation now").write(&mut self.output, tag);
        self.flush().await?;
        // Octets received before the handshake may have been injected by an attacker, so they are dropped,
        // and the session's state is reset.
        self.connection.start_tls(&tls, &mut self.input).await?;
        self.framer = Framer::default();
        self.session = Session::default();
        Ok(())
    }

    /// Starts compression (RFC 4978). A login is required, so that no password is ever compressed together
    /// with other text.
    async fn compress(&mut self, tag: &str) -> Result<(), CloseReason> {
        if self.connection.is_compressed() {
            let active = StatusResponse::no("COMPRESSIONACTIVE", "The connection is compressed already");
            return self.finish_command(tag, Ok(active));
        }
        self.finish_command(tag, Ok(StatusResponse::ok("DEFLATE active")))?;
        self.flush().await?;
        self.connection.start_compression(&mut self.input);
        Ok(())
    }

    /// Returns to the state before login; compression ends, and TLS stays active (RFC 8437).
    async fn unauthenticate(&mut self, tag: &str) -> Result<(), CloseReason> {
        if self.connection.is_compressed() && !self.input.is_empty() {
            return Err(bye("Compression must end after UNAUTHENTICATE"));
        }
        self.flush().await?;
        self.session = Session::default();
        self.connection.count_for_source();
        sterna_gateway_net::budget::charge_to_client();
        self.connection.set_protected(false);
        self.watches = None;
        self.opened = Instant::now();
        self.finish_command(tag, Ok(StatusResponse::ok("UNAUTHENTICATE completed")))?;
        let timeout = Duration::from_secs(self.imap.config.load().write_timeout_s);
        Ok(self.connection.end_compression(&std::mem::take(&mut self.output), timeout).await?)
    }
}
