//! Drives one SMTP or LMTP session: socket I/O, timeouts, calls to the policy, and memory for the message.
//! The driver does not interpret commands; the session does.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::BytesMut;
use sterna_gateway_net::budget::{self, Budget, Payer, Reservation};
use sterna_gateway_net::metrics::command_ended;
use sterna_gateway_net::{CLOSE_TIMEOUT, Connection, Drain, ServerTls};
use sterna_storage_types::spans::{in_command, span};
use sterna_storage_types::{Live, Timestamp};
use tokio::io::AsyncWriteExt;
use tracing::Instrument;

use super::codec::Reply;
use super::failed_handshakes::FailedHandshakes;
use super::policy::{Peer, Policy};
use super::session::{Config, Role, Session, Step};
use crate::session::metrics;

/// Time that a received message may wait for memory.
///
/// Past the limit: `452 4.3.1`.
pub const MEMORY_TIMEOUT: Duration = Duration::from_secs(30);

/// State shared by all connections of a listener. Cheap to clone.
#[derive(Debug, Clone)]
pub struct ServerContext {
    /// Session settings; `starttls` must be false if `tls` is `None`. A session takes changes between messages.
    pub config: Live<Config>,
    /// Certificates for STARTTLS.
    pub tls: Option<ServerTls>,
    /// Clients with a recent failed TLS handshake. Port 25 does not offer STARTTLS to them.
    pub failed_handshakes: FailedHandshakes,
    /// Memory budget of the node, for messages being received.
    pub budget: Budget,
    /// Signal for graceful shutdown. Once the shutdown starts, idle clients get 421 at once, and other
    /// clients get it after their current message.
    pub drain: Drain,
}

/// Whether to continue or close the connection.
enum Flow {
    On,
    End,
}

struct ServerConnection<P: Policy> {
    context: ServerContext,
    /// The listener's settings, as the session has last taken them.
    config: Arc<Config>,
    connection: Connection,
    policy: P,
    peer: Peer,
    session: Session<P::RecipientData>,
    input: BytesMut,
    memory: Reservation,
}

/// Serves one connection until it closes.
pub async fn serve<P: Policy>(context: ServerContext, connection: Connection, policy: P) {
    let config = context.config.load();
    if config.role == Role::Lmtp {
        // One LMTP client relays the mail of many senders.
        budget::charge_to(Payer::Node);
    }
    let peer = Peer { address: connection.peer, tls: connection.stream.tls_facts() };
    let channel = config.channel(connection.stream.is_tls(), connection.peer.ip());
    let own_config = session_config(&context, &config, connection.peer.ip());
    let mut session = Session::open(own_config, channel, Instant::now());
    if let Some(mechanisms) = policy.mechanisms(&connection.stream) {
        session.offer_mechanisms(mechanisms);
    }
    session.needs_login &= !policy.knows_client(&peer);
    session.offer_future_release(Timestamp::now());
    let input = BytesMut::new();
    let memory = context.budget.empty_reservation();
    let mut dialogue = ServerConnection { context, config, connection, policy, peer, session, input, memory };
    while let Flow::On = dialogue.step().await {}
    let goodbye = dialogue.connection.stream.shutdown();
    // The peer may already be gone, so closing has a timeout and errors are ignored.
    let _ = tokio::time::timeout(CLOSE_TIMEOUT, goodbye).await;
}

/// Returns the session settings for a client. On port 25, STARTTLS is not offered to a client after a failed
/// handshake, so that the client can deliver its mail without TLS.
fn session_config(context: &ServerContext, config: &Arc<Config>, client: IpAddr) -> Arc<Config> {
    match config.role == Role::Mx && context.failed_handshakes.contains(client) {
        true => Arc::new(Config { starttls: false, ..Config::clone(config) }),
        false => Arc::clone(config),
    }
}

impl<P: Policy> ServerConnection<P> {
    /// Runs one step of the session. The policy's futures are boxed to save memory. Without boxing, every
    /// connection's task would be as large as the largest future, even while it only waits for its client.
    async fn step(&mut self) -> Flow {
        // With pipelined input, this task might never wait for I/O and would starve other tasks. So it yields
        // here from time to time.
        tokio::task::consume_budget().await;
        if !self.session.has_transaction() {
            self.follow_config();
        }
        let step = self.session.handle(&mut self.input, Instant::now());
        if let Some(refused) = self.session.take_refused() {
            self.policy.message_refused(&self.peer, &refused);
        }
        match step {
            Step::NeedMore => return self.wait_for_input().await,
            Step::StartTls => return self.start_tls().await,
            Step::Close => {
                self.flush().await;
                return Flow::End;
            }
            Step::ReserveMemory(octets) => {
                let granted = self.memory.grow_to(octets, MEMORY_TIMEOUT).await;
                self.session.memory_granted(granted.ok().map(|()| octets));
            }
            Step::Authenticate(credentials) => {
                let started = Instant::now();
                let check = Box::pin(
                    self.policy.authenticate(&self.peer, &credentials).instrument(span("smtp", "login")),
                );
                let Some(verdict) = Box::pin(self.connection.unless_closed(check)).await else {
                    return Flow::End;
                };
                command_ended("smtp", "login", started.elapsed());
                match verdict {
                    Ok(Some(next)) => self.session.challenge(next),
                    verdict => self.session.authenticated(verdict.map(drop)),
                }
            }
            Step::CheckSender(transaction) => {
                let verdict = Box::pin(self.policy.check_sender(&self.peer, &transaction)).await;
                self.session.sender_checked(transaction, verdict);
            }
            Step::CheckRecipient(candidate) => {
                let started = Instant::now();
                let verdict = match self.session.transaction() {
                    Some(transaction) => {
                        let check = self.policy.check_recipient(&self.peer, transaction, &candidate);
                        Box::pin(in_command(("smtp", "recipient"), check))
                            .instrument(span("smtp", "recipient"))
                            .await
                    }
                    None => return Flow::End,
                };
                command_ended("smtp", "recipient", started.elapsed());
                let verdict = verdict.map(|data| (self.policy.recipient_octets(&data), data));
                self.session.recipient_checked(candidate, verdict);
            }
            Step::AcceptMessage(message) => {
                let started = Instant::now();
                let next = self.context.budget.empty_reservation();
                let memory = std::mem::replace(&mut self.memory, next);
                let accepted = self.policy.accept_message(&self.peer, *message, memory);
                let accepted = in_command(("smtp", "message"), accepted);
                let replies = Box::pin(accepted).instrument(span("smtp", "message")).await;
                command_ended("smtp", "message", started.elapsed());
                if replies.iter().any(Reply::is_positive) {
                    metrics::message_accepted(self.config.role);
                }
                self.session.message_answered(&replies);
                // Flush the reply before processing more input, because a client that misses the reply sends
                // the message again.
                return self.flush().await;
            }
        }
        Flow::On
    }

    fn follow_config(&mut self) {
        let config = self.context.config.load();
        if !Arc::ptr_eq(&config, &self.config) {
            self.session.config = session_config(&self.context, &config, self.peer.address.ip());
            self.config = config;
        }
    }

    /// Sends the output, then waits for input until the deadline. On shutdown the session ends here, unless a
    /// mail transaction is in progress.
    async fn wait_for_input(&mut self) -> Flow {
        self.memory.shrink_to(self.session.granted_octets());
        if let Flow::End = self.flush().await {
            return Flow::End;
        }
        let between_messages = !self.session.has_transaction();
        self.connection.set_protected(!between_messages || self.session.logged_in);
        let deadline = tokio::time::Instant::from_std(self.session.deadline());
        tokio::select! {
            read = self.connection.read(&mut self.input) => match read {
                Ok(1..) => {}
                Ok(0) | Err(_) => return Flow::End, // no reply was sent, so the client still owns the message
            },
            () = tokio::time::sleep_until(deadline) => self.session.timed_out(),
            () = self.context.drain.started(), if between_messages => self.session.shut_down(),
        }
        Flow::On
    }

    async fn start_tls(&mut self) -> Flow {
        let Some(tls) = &self.context.tls else { return Flow::End };
        let output = self.session.take_output();
        if self.connection.write(&output, self.config.reply_timeout).await.is_err() {
            return Flow::End;
        }
        if let Err(error) = self.connection.start_tls(tls, &mut self.input).await {
            tracing::debug!(peer = %self.peer.address, %error, "TLS handshake failed");
            // A timeout is not recorded as a failed handshake, because it may be a network problem.
            if error.kind() != std::io::ErrorKind::TimedOut {
                self.context.failed_handshakes.record_failure(self.peer.address.ip());
            }
            return Flow::End;
        }
        self.context.failed_handshakes.record_success(self.peer.address.ip());
        self.peer.tls = self.connection.stream.tls_facts();
        self.session.tls_started(Instant::now());
        if let Some(mechanisms) = self.policy.mechanisms(&self.connection.stream) {
            self.session.offer_mechanisms(mechanisms);
        }
        Flow::On
    }

    async fn flush(&mut self) -> Flow {
        let output = self.session.take_output();
        match output.is_empty() || self.connection.write(&output, self.config.reply_timeout).await.is_ok() {
            true => Flow::On,
            false => Flow::End,
        }
    }
}
