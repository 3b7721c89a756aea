//! Carries out the steps of one POP3 session on the shared driver: login, and streaming of messages.

use std::io;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use futures::StreamExt as _;
use futures::stream::BoxStream;
use sterna_gateway_login::Protocol;
use sterna_gateway_login::sasl::{Accepted, Credentials};
use sterna_gateway_net::Connection;
use sterna_gateway_net::budget::Budget;
use sterna_gateway_net::metrics;
use sterna_node_driver::{CloseReason, Driver, DriverContext, Flow, Handler, LoginRefusal, run};
use sterna_node_mailbox::body_stream;
use sterna_storage_directory::Account;
use sterna_storage_mail::mailstore::{Extent, MailStore, MessageReader};
use sterna_storage_mail::queue::Incarnation;
use sterna_storage_types::UidSet;
use sterna_storage_types::spans::span;
use sterna_storage_types::{Error, boxed};
use tokio::time::Instant;
use tracing::Instrument;

use super::codec::{Line, LineDecoder, ResponseCode, Stuffer, TopCutter, err};
use super::inbox::{Inbox, POP3_BUDGET_TIMEOUT};
use super::lock::{MaildropLock, MaildropLocks};
use super::maildrop::Maildrop;
use super::session::{Retrieval, Session, Step};

/// Octets that a POP3 session takes from the node's memory budget to send a message: 64 KiB each for the
/// stored, the decoded and the byte-stuffed form of one frame of the body.
pub const POP3_RETRIEVAL_OCTETS: usize = 192 * 1024;

/// Protocol names for TLS handshakes (ALPN).
pub const ALPN: &[&str] = &["pop3"];

/// The reply to a client for which the listener has no room.
pub const BUSY_REPLY: &[u8] = b"-ERR [SYS/TEMP] Too many connections, try again later\r\n";

/// State shared by the POP3 sessions of a node.
pub struct Pop3Context {
    driver: DriverContext,
    /// This server's name, for the greeting and the reply to QUIT.
    host_name: String,
    store: MailStore,
    locks: MaildropLocks,
    budget: Budget,
}

impl Pop3Context {
    /// Creates the state. `holder` identifies this process in the locks of maildrops, so a process may have
    /// only one `Pop3Context`.
    pub fn new(
        driver: DriverContext,
        host_name: String,
        store: MailStore,
        holder: Incarnation,
        budget: Budget,
    ) -> Self {
        let locks = MaildropLocks::new(store.clone(), holder, driver.drain.clone());
        Self { driver, host_name, store, locks, budget }
    }
}

/// Serves one connection until it closes.
#[boxed]
pub async fn serve(connection: Connection, context: Arc<Pop3Context>) {
    let peer = connection.peer;
    tracing::debug!(%peer, "pop3 session begins");
    let mut driver = Driver::new(connection, &context.driver);
    let session = Session::new(context.host_name.clone(), driver.info(), &mut driver.output);
    let mut handler =
        Pop3Handler { context: &context, session, decoder: LineDecoder::default(), opened: None };
    let outcome = run(&mut driver, &mut handler).await;
    handler.unlock().await;
    match outcome {
        Ok(()) => tracing::debug!(%peer, "pop3 session ends"),
        Err(error) => tracing::debug!(%peer, %error, "pop3 session failed"),
    }
}

struct Pop3Handler<'c> {
    context: &'c Pop3Context,
    session: Session,
    decoder: LineDecoder,
    opened: Option<OpenMaildrop>,
}

/// State of a session after its login.
struct OpenMaildrop {
    inbox: Inbox,
    lock: MaildropLock,
}

impl Handler for Pop3Handler<'_> {
    type Command = Line;

    fn decode(&mut self, input: &mut BytesMut) -> Option<Line> {
        self.decoder.decode(input)
    }

    async fn handle(&mut self, line: Line, driver: &mut Driver<'_>) -> io::Result<Flow> {
        let step = self.session.handle(&line, &mut driver.output);
        let flow = self.take(step, driver).await?;
        if flow == Flow::Close {
            // The maildrop is unlocked before the reply to QUIT, because the client may log in at another
            // node right after the reply.
            self.unlock().await;
        }
        Ok(flow)
    }

    /// No message is removed in any of these cases. At the deadline the session ends without a reply
    /// (RFC 1939 §3).
    fn closing(&self, reason: CloseReason, output: &mut BytesMut) {
        match reason {
            CloseReason::Timeout | CloseReason::Disconnected => {}
            CloseReason::Shutdown => err(output, Some(ResponseCode::SysTemp), "server is shutting down"),
            CloseReason::Revoked => {
                err(output, Some(ResponseCode::Auth), "the account has changed, log in again");
            }
        }
    }
}

impl Pop3Handler<'_> {
    async fn unlock(&mut self) {
        if let Some(lock) = self.opened.take().map(|opened| opened.lock) {
            Box::pin(lock.release()).await;
        }
    }

    /// Runs a step. The futures of the steps are boxed to save memory. Otherwise each session's task would
    /// always be as large as the largest of these futures, although most sessions only wait for their client.
    async fn take(&mut self, step: Step, driver: &mut Driver<'_>) -> io::Result<Flow> {
        match step {
            Step::Continue => {}
            Step::Close => return Ok(Flow::Close),
            Step::StartTls => {
                let mechanisms = Box::pin(driver.start_tls()).await?;
                self.decoder = LineDecoder::default();
                self.session.tls_started();
                self.session.offer_mechanisms(mechanisms);
            }
            Step::LogIn(credentials) => {
                driver.flush().await?;
                return Ok(Box::pin(self.log_in(&credentials, driver)).await);
            }
            Step::List(mut listing) => {
                while self.session.list(&mut listing, &mut driver.output) {
                    driver.flush().await?;
                }
            }
            Step::Retrieve(retrieval) => {
                let started = Instant::now();
                Box::pin(self.retrieve(&retrieval, driver).instrument(span("pop3", "retrieve"))).await?;
                metrics::command_ended("pop3", "retrieve", started.elapsed());
            }
            Step::Update(messages) => {
                driver.flush().await?;
                Box::pin(self.update(&messages, driver)).await;
                return Ok(Flow::Close);
            }
        }
        Ok(Flow::Continue)
    }

    async fn log_in(&mut self, credentials: &Credentials, driver: &mut Driver<'_>) -> Flow {
        let opened = match driver.authenticate(credentials, Protocol::Pop3).await {
            Ok(Accepted::Continue(next)) => {
                self.session.login_continues(next, &mut driver.output);
                return Flow::Continue;
            }
            Ok(Accepted::Account(account, _)) => self.open(account, driver).await,
            Err(error) => {
                let peer = driver.peer();
                // Meaning: `login` is the name that was tried.
                tracing::info!(%peer, login = credentials.logged_login(), %error, "pop3 login refused");
                Err(error.into())
            }
        };
        match opened {
            Ok(maildrop) => {
                self.session.login_succeeded(maildrop, &mut driver.output);
                Flow::Continue
            }
            Err(refusal) => match self.session.login_failed(refusal, &mut driver.output) {
                Step::Close => Flow::Close,
                _ => Flow::Continue,
            },
        }
    }

    /// Locks and opens the maildrop, and completes the login.
    async fn open(
        &mut self,
        account: Arc<Account>,
        driver: &mut Driver<'_>,
    ) -> Result<Maildrop, LoginRefusal> {
        let peer = driver.peer();
        let unavailable = |error: Error| {
            // Meaning: storage or bucket did not answer.
            // Remedy: see `error`.
            tracing::warn!(%peer, account = %account.address, %error, "cannot open the maildrop");
            LoginRefusal::Unavailable
        };
        let lock = self.context.locks.acquire(account.id).await.map_err(unavailable)?;
        let lock = lock.ok_or(LoginRefusal::InUse)?;
        let (inbox, maildrop) = Inbox::open(&self.context.store, &account).await.map_err(unavailable)?;
        driver.log_in(Arc::clone(&account))?;
        tracing::info!(%peer, account = %account.address, messages = maildrop.remaining(), "pop3 login");
        self.opened = Some(OpenMaildrop { inbox, lock });
        Ok(maildrop)
    }

    /// Streams a message for RETR or TOP. If reading fails midway, the connection is closed: the protocol
    /// cannot report the error, and a truncated message must not look complete.
    async fn retrieve(&mut self, retrieval: &Retrieval, driver: &mut Driver<'_>) -> io::Result<()> {
        let (Some(opened), Some(maildrop)) = (&mut self.opened, self.session.maildrop()) else {
            return Ok(());
        };
        let budget = self.context.budget.clone();
        let reserved = budget.reserve(POP3_RETRIEVAL_OCTETS, POP3_BUDGET_TIMEOUT).await;
        let message = match &reserved {
            Ok(_) => opened.inbox.message(maildrop, retrieval, &budget).await,
            Err(error) => Err(Error::Overloaded(error.to_string().into())),
        };
        let begun = match message {
            Ok((message, sending)) => {
                begin(&message, retrieval, &budget).await.map(|chunks| (chunks, sending))
            }
            Err(error) => Err(error),
        };
        let (mut chunks, _sending) = match begun {
            Ok(begun) => begun,
            Err(error) => {
                // Meaning: storage or bucket did not answer.
                // Remedy: see `error`.
                tracing::warn!(uid = %retrieval.uid, %error, "cannot read a message");
                self.session.retrieval_failed(&error, &mut driver.output);
                return Ok(());
            }
        };
        self.session.message_follows(retrieval, &mut driver.output);
        let mut cutter = retrieval.body_lines.map(TopCutter::new);
        let mut stuffer = Stuffer::default();
        while let Some(chunk) = chunks.next().await {
            let chunk = chunk.map_err(io::Error::other)?;
            let taken = cutter.as_mut().map_or(chunk.len(), |cutter| cutter.take(&chunk));
            stuffer.push(&chunk[..taken], &mut driver.output);
            driver.flush_if_full().await?;
            if cutter.as_ref().is_some_and(TopCutter::is_done) {
                break;
            }
        }
        stuffer.finish(&mut driver.output);
        Ok(())
    }

    /// Removes the messages marked by DELE, in the UPDATE state (RFC 1939 §6).
    async fn update(&mut self, messages: &[UidSet; 2], driver: &mut Driver<'_>) {
        let Some(opened) = &mut self.opened else { return };
        let removed = opened.inbox.remove(messages).await;
        if let Err(error) = &removed {
            // Meaning: storage or bucket did not answer.
            // Remedy: see `error`.
            tracing::warn!(peer = %driver.peer(), %error, "cannot remove deleted messages");
        }
        self.session.updated(&removed, &mut driver.output);
    }
}

/// Starts to stream a message. For a few lines of it, only one frame is read at a time.
async fn begin(
    message: &MessageReader,
    retrieval: &Retrieval,
    budget: &Budget,
) -> Result<BoxStream<'static, Result<Bytes, Error>>, Error> {
    match retrieval.extent() {
        Extent::Start => message.read_prefetched(0..message.len(), 0).await,
        Extent::Whole => body_stream::begin(message, 0..message.len(), budget).await,
    }
}
