//! An SMTP connection to another server: passes data between the stream and the client state machine.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use bytes::BytesMut;
use futures::StreamExt;
use rustls_pki_types::CertificateDer;
use sterna_gateway_smtp::client::{
    self, Client, ClientConfig, ClientCredentials, ClientError, Extensions, OutgoingTransaction, Step, TlsUse,
};
use tokio::net::TcpSocket;
use tokio::time::Instant;

use super::content::Content;
use super::request::ClaimCheck;
use super::route_config::{SourceAddress, TlsPolicy};
use super::route_rules::{RouteRule, TlsRequirement};
use super::sender_key::SenderKey;
use super::session_usage::SessionUsage;
use super::stream::{ClientStream, OUTBOUND_WRITE_OCTETS};
use super::time_limit::{TimeLimit, TooSlow};

/// Timeout for another server's reply to QUIT; the mail is already delivered.
const OUTBOUND_QUIT_TIMEOUT: Duration = Duration::from_secs(5);

/// Why a connection failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum ConnectionError {
    #[error("cannot connect: {0}")]
    Connect(io::Error),
    /// None of the route's source addresses can be used.
    #[error("cannot connect from {0}: {1}")]
    Source(IpAddr, io::Error),
    /// This server's login at a relay host failed, or its password cannot be read.
    #[error("login failed: {0}")]
    Login(String),
    #[error("TLS handshake failed: {0}")]
    Tls(io::Error),
    #[error("connection lost: {0}")]
    Io(#[from] io::Error),
    #[error("the server closed the connection")]
    Closed,
    #[error(transparent)]
    Dialogue(#[from] ClientError),
    /// The message cannot be read from this server's storage.
    #[error("the message cannot be read: {0}")]
    Storage(#[from] sterna_storage_types::Error),
    #[error(transparent)]
    TooSlow(#[from] TooSlow),
    /// The claim on the queue entry was lost, or could not be verified.
    #[error("claim on the queue entry not confirmed, message not sent")]
    Abandoned,
}

impl ConnectionError {
    pub(super) fn is_timeout(&self) -> bool {
        match self {
            Self::Connect(error) | Self::Io(error) => error.kind() == io::ErrorKind::TimedOut,
            Self::TooSlow(_) => true,
            _ => false,
        }
    }

    /// Returns whether the error shows that the server offers no TLS or has no valid certificate. A lost
    /// connection does not show that.
    pub(super) fn shows_lack_of_tls(&self) -> bool {
        match self {
            Self::Tls(error) => error.kind() == io::ErrorKind::InvalidData,
            Self::Dialogue(ClientError::NoTls) => true,
            _ => false,
        }
    }
}

/// A transaction that failed because its connection failed.
#[derive(Debug)]
pub(super) struct TransactionError {
    pub(super) why: ConnectionError,
    /// Whether the final dot was sent: the server may then have accepted the message.
    pub(super) final_dot_sent: bool,
}

impl From<ConnectionError> for TransactionError {
    /// Converts an error that occurred before the final dot was sent.
    fn from(why: ConnectionError) -> Self {
        Self { why, final_dot_sent: false }
    }
}

impl TransactionError {
    /// Returns whether the error may simply mean that the server closed an idle connection. A new connection
    /// can then be tried at once.
    pub(super) fn is_stale(&self) -> bool {
        let closed = matches!(
            self.why,
            ConnectionError::Io(_)
                | ConnectionError::Closed
                | ConnectionError::Dialogue(ClientError::Closing(_))
        );
        closed && !self.final_dot_sent
    }
}

/// How to connect to a host.
#[derive(Clone)]
pub(super) struct ConnectOptions<'a> {
    pub(super) host: &'a str,
    pub(super) address: SocketAddr,
    /// Name to send in EHLO if the source address has no name of its own.
    pub(super) helo_name: &'a str,
    pub(super) rule: &'a RouteRule,
    /// Determines which source address is used.
    pub(super) sender: SenderKey,
    /// Normally the route's policy. An opportunistic policy becomes `Off` after a failed handshake, and
    /// `Required` if TLS has recently worked with this address.
    pub(super) tls: TlsPolicy,
    pub(super) login: Option<ClientCredentials>,
}

impl ConnectOptions<'_> {
    fn client_config(&self, source: Option<&SourceAddress>) -> ClientConfig {
        let tls = match self.tls {
            TlsPolicy::Off | TlsPolicy::Implicit => TlsUse::Never,
            TlsPolicy::Opportunistic => TlsUse::IfOffered,
            TlsPolicy::Required => TlsUse::Required,
        };
        let own_name = source.and_then(|source| source.helo_name.as_ref());
        let helo_name = own_name.map_or(self.helo_name, |name| name.as_str()).to_owned();
        ClientConfig { helo_name, lmtp: false, tls, login: self.login.clone() }
    }

    /// Creates a socket that is bound to a source address. The route's source addresses are tried in an order
    /// that depends on the sender. The first one that can be bound on this machine is used.
    fn socket(&self) -> Result<(TcpSocket, Option<&SourceAddress>), ConnectionError> {
        let socket = if self.address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() };
        let socket = socket.map_err(ConnectionError::Connect)?;
        let mut failed = None;
        for source in self.rule.sources_for(self.address, self.sender) {
            match socket.bind((source.address, 0).into()) {
                Ok(()) => return Ok((socket, Some(source))),
                Err(error) => failed = Some(ConnectionError::Source(source.address, error)),
            }
        }
        failed.map_or(Ok((socket, None)), Err)
    }
}

/// State of a transaction before the final dot.
enum Progress {
    /// The server has refused the transaction before the message was sent.
    Answered(client::TransactionReplies),
    /// The last octets of the message and the final dot, which have not been sent yet.
    Unsent(Vec<u8>),
}

/// An open connection, ready for a transaction.
pub(super) struct ClientConnection {
    wire: ClientStream,
    client: Client,
    input: BytesMut,
    pub(super) address: SocketAddr,
    pub(super) route_id: usize,
    /// The source address that was tried first; the choice depends on the sender. The connection is reused
    /// only for senders that would also try this address first.
    pub(super) first_source: Option<IpAddr>,
    /// Whether TLS is active.
    pub(super) is_secured: bool,
    tls_policy: TlsPolicy,
    /// See [`RouteRule::required_by`].
    required_by: Option<TlsRequirement>,
    /// Name of the host. If the route verifies certificates, the server's certificate was checked against
    /// this name.
    pub(super) host: String,
    pub(super) usage: SessionUsage,
    /// When the connection last became idle.
    pub(super) idle_since: Instant,
}

impl ClientConnection {
    /// Connects, sends EHLO, and logs in if the route has a login. A failed handshake returns
    /// [`ConnectionError::Tls`]; the caller may then connect again without TLS.
    pub(super) async fn open(options: ConnectOptions<'_>) -> Result<Self, ConnectionError> {
        let is_implicit = options.tls == TlsPolicy::Implicit;
        let (socket, source) = options.socket()?;
        let first_source =
            options.rule.sources_for(options.address, options.sender).next().map(|first| first.address);
        let wire = ClientStream::connect(socket, options.address).await;
        let mut connection = Self {
            wire: wire.map_err(ConnectionError::Connect)?,
            client: Client::open(options.client_config(source), is_implicit),
            input: BytesMut::new(),
            address: options.address,
            route_id: options.rule.id,
            first_source,
            is_secured: false,
            // Use the route's policy, not `dial.tls`, which can be `Required` even if the route does not
            // verify certificates.
            tls_policy: options.rule.config.tls,
            required_by: options.rule.required_by,
            host: options.host.to_owned(),
            usage: SessionUsage::default(),
            idle_since: Instant::now(),
        };
        if is_implicit {
            connection.start_tls(&options).await?;
        }
        loop {
            match connection.step().await? {
                Step::Ready => return Ok(connection),
                Step::StartTls => {
                    // Discard input received before the handshake, because anyone could have sent it
                    // (RFC 3207 §4.2).
                    connection.input.clear();
                    connection.start_tls(&options).await?;
                    connection.client.tls_started();
                }
                _ => return Err(ConnectionError::Closed),
            }
        }
    }

    async fn start_tls(&mut self, options: &ConnectOptions<'_>) -> Result<(), ConnectionError> {
        let Some(tls) = options.rule.tls.clone() else { return Err(ConnectionError::Closed) };
        self.wire.start_tls(tls, options.host).await.map_err(ConnectionError::Tls)?;
        self.is_secured = true;
        Ok(())
    }

    /// Describes the connection's TLS for the message trace: the version and whether the server's name was
    /// verified, or else why TLS is not used.
    pub(super) fn tls_summary(&self) -> String {
        match (self.wire.tls_version(), self.tls_policy) {
            (Some(version), _) if let Some(requirement) = self.required_by => {
                format!("{version}, {}", requirement.summary())
            }
            (Some(version), policy) if policy.verifies_hosts() => format!("{version}, certificate verified"),
            (Some(version), _) => format!("{version}, certificate not verified"),
            (None, _) if !self.extensions().starttls => "none: not offered".to_owned(),
            (None, _) => "none: switched off for this route, or an earlier handshake failed".to_owned(),
        }
    }

    /// Returns the server's certificate chain, leaf first. The chain is empty without TLS.
    pub(super) fn certificates(&self) -> &[CertificateDer<'static>] {
        self.wire.certificates()
    }

    /// Returns the name in the server's greeting.
    pub(super) fn server_name(&self) -> &str {
        self.client.server_name()
    }

    pub(super) fn extensions(&self) -> &Extensions {
        self.client.extensions()
    }

    /// Sends pending output and reads replies until the state machine needs something else.
    async fn step(&mut self) -> Result<Step, ConnectionError> {
        // The deadline applies to the whole reply, because a server could send it octet by octet.
        let mut replies = self.client.replies();
        let mut deadline = None;
        loop {
            let step = self.client.handle(&mut self.input);
            let output = self.client.take_output();
            if !output.is_empty() {
                self.wire.write(&output).await?;
            }
            match step? {
                Step::NeedMore => {
                    let now = Instant::now();
                    if replies != self.client.replies() {
                        (replies, deadline) = (self.client.replies(), None);
                    }
                    let deadline = deadline.get_or_insert_with(|| now + self.client.reply_timeout());
                    let left = deadline.saturating_duration_since(now);
                    if self.wire.read(&mut self.input, left).await? == 0 {
                        return Err(ConnectionError::Closed);
                    }
                }
                other => return Ok(other),
            }
        }
    }

    /// Sends one message. Before the final dot, calls `may_end` to check that this node still has the claim
    /// on the queue entry, because the dot passes responsibility for the message to the other server. The
    /// time limit in `time` applies only up to the dot. After the dot, only the reply timeout applies,
    /// because giving up early could cause the message to be sent twice.
    pub(super) async fn send_message(
        &mut self,
        transaction: OutgoingTransaction,
        content: &Content,
        may_end: &ClaimCheck,
        time: &mut TimeLimit<'_>,
    ) -> Result<client::TransactionReplies, TransactionError> {
        self.client.begin(transaction);
        let mut rest = match time.run(self.send_up_to_dot(content, may_end)).await? {
            Progress::Answered(outcome) => return Ok(outcome),
            Progress::Unsent(rest) => rest,
        };
        self.client.end_body(&mut rest);
        self.wire.write(&rest).await.map_err(ConnectionError::Io)?;
        let sent = |why| TransactionError { why, final_dot_sent: true };
        match self.step().await.map_err(sent)? {
            Step::Done(outcome) => Ok(outcome),
            _ => Err(sent(ConnectionError::Closed)),
        }
    }

    /// Sends the commands and all but the last octets of the message. After an error the connection must be
    /// closed, or the server could accept a truncated message as complete.
    async fn send_up_to_dot(
        &mut self,
        content: &Content,
        may_end: &ClaimCheck,
    ) -> Result<Progress, ConnectionError> {
        match self.step().await? {
            Step::Done(outcome) => return Ok(Progress::Answered(outcome)),
            Step::SendBody => {}
            _ => return Err(ConnectionError::Closed),
        }
        let mut pieces = content.stream();
        let mut out = Vec::new();
        while let Some(piece) = pieces.next().await {
            self.client.encode_body(&piece?, &mut out);
            if out.len() >= OUTBOUND_WRITE_OCTETS {
                self.wire.write(&out).await?;
                out.clear();
            }
        }
        if !may_end().await {
            return Err(ConnectionError::Abandoned);
        }
        Ok(Progress::Unsent(out))
    }

    /// Sends QUIT and waits for the reply, within a timeout.
    pub(super) async fn quit(mut self) {
        self.client.quit();
        let goodbye = async { while !matches!(self.step().await, Ok(Step::Closed) | Err(_)) {} };
        // On a timeout the connection is closed without a reply.
        let _ = tokio::time::timeout(OUTBOUND_QUIT_TIMEOUT, goodbye).await;
    }
}
