//! Receives the messages of APPEND and REPLACE. The command is checked before the client sends each message.
//! Each message is read into memory, and counts against the node's memory budget. Bare LFs are replaced by CR
//! LF, except in a literal8. Finally, all messages are passed to `cmd::append`.

use std::collections::VecDeque;

use bytes::{Buf as _, Bytes};
use sterna_gateway_message::offload::OFFLOAD_FROM_OCTETS;
use sterna_gateway_message::raw_files;
use sterna_gateway_net::budget::Reservation;
use sterna_gateway_net::metrics;
use sterna_node_mailbox::line_ends::{bare_line_feeds, needs_repair, repaired};
use sterna_node_mailbox::memory::MAILBOX_MEMORY_TIMEOUT;
use sterna_node_mailbox::pacer::compute_if;
use sterna_storage_directory::Actor;
use sterna_storage_mail::mailstore::NewMessage;
use sterna_storage_types::spans::{in_command, span};
use tokio::time::Instant;
use tracing::Instrument;

use super::connection::{CloseReason, IMAP_LITERAL_IDLE_TIMEOUT, ImapConnection, bye};
use crate::cmd::{self, AppendTarget};
use crate::codec::append::next_message;
use crate::codec::command::{AppendArguments, AppendOptions, LiteralForm};
use crate::codec::frame::{LiteralHead, literal_opening};
use crate::response::{CommandError, Condition, StatusResponse};
use crate::session::State;

/// Maximum messages in one APPEND (RFC 3502). The limit is needed because some data of each message stays in
/// memory until the last message has arrived.
///
/// Past the limit: `NO [LIMIT]`, and none is stored.
pub const IMAP_APPEND_MESSAGES: usize = 1_000;
/// Minimum rate of an APPEND in octets per second. The time limit for a literal is the time that its transfer
/// would take at this rate, plus `IMAP_LITERAL_IDLE_TIMEOUT`. Without this limit, a client that sends an
/// octet a minute would hold a connection and memory for days.
///
/// Past the limit: `* BYE Too long without a command`.
const IMAP_LITERAL_RATE: u64 = 256;
/// First allocation for the message of an APPEND, in octets. It doubles as octets arrive.
const IMAP_APPEND_STEP_OCTETS: usize = 64 * 1024;

/// What follows a message in an APPEND command.
pub(super) enum Next {
    /// The command is complete.
    End,
    /// Another message (RFC 3502).
    Message(AppendOptions, Option<LiteralHead>),
    /// The command is rejected, and the rest of it has been read and dropped.
    Refused(StatusResponse),
}

/// A message that is in memory, and not in the store yet.
struct ReceivedMessage {
    options: AppendOptions,
    message: Bytes,
    held: Reservation,
}

impl ImapConnection {
    /// Runs APPEND or REPLACE. Its checks and its commit share a read version, unless the message is slow to arrive.
    pub(super) async fn append(
        &mut self,
        tag: &str,
        head: AppendArguments,
        literal: Option<LiteralHead>,
    ) -> Result<(), CloseReason> {
        let store = self.imap.store.clone();
        in_command(("imap", "append"), store.command(self.receive_and_append(tag, head, literal))).await
    }

    async fn receive_and_append(
        &mut self,
        tag: &str,
        head: AppendArguments,
        mut literal: Option<LiteralHead>,
    ) -> Result<(), CloseReason> {
        self.check_account().await?;
        let mut options = head.options.clone();
        // `held` has one reservation per message, for the memory that the message still uses after `stage`
        // has stored its body.
        let mut messages = Vec::new();
        let mut held = Vec::new();
        let mut octets = 0;
        let mut queued = VecDeque::new();
        loop {
            queued.extend(std::mem::take(&mut options.following));
            // One line can contain several messages that consist only of URLs. A literal at the end of the
            // line belongs to the last message on that line.
            let own_literal = literal.filter(|_| queued.is_empty());
            let admitted = match self.session.state() {
                State::NotAuthenticated => Err(StatusResponse::bad("Log in first").into()),
                _ => {
                    cmd::admit_append(&mut self.command_context(tag), &head, &options, own_literal, octets)
                        .await
                }
            };
            let target = match admitted {
                Ok(target) => target,
                Err(CommandError::Refused(status)) => {
                    let Some(literal) = literal else {
                        return self.finish_command(tag, Err(status.into()));
                    };
                    let is_bad = status.kind == Condition::Bad;
                    self.refuse_literal(Some(tag), status, literal).await?;
                    return if is_bad { self.count_error() } else { Ok(()) };
                }
                Err(error) => return self.finish_command(tag, Err(error)),
            };
            let form = options.literal_form;
            let after = queued.pop_front().map_or(Next::End, |more| Next::Message(more, literal));
            let (received, composed_next) = match own_literal {
                Some(literal) if options.urls.is_none() => (self.receive_whole(literal).await?, None),
                _ => match self.compose(tag, &mut options, own_literal, after).await? {
                    Ok((message, reservation, next)) => (Ok((message, reservation)), Some(next)),
                    Err(error) => return self.finish_command(tag, Err(error)),
                },
            };
            let received = match received {
                Ok((message, _)) if message.is_empty() => {
                    Err(StatusResponse::no("CANNOT", "A message cannot be empty").into())
                }
                Ok((message, held)) => {
                    self.stage(tag, target, ReceivedMessage { options, message, held }).await
                }
                Err(status) => Err(status.into()),
            };
            let (message, reservation) = match received {
                Ok(staged) => staged,
                Err(error) => {
                    match composed_next {
                        Some(Next::Message(_, literal)) => self.skip_parts(literal).await?,
                        Some(_) => {}
                        None => self.skip_command().await?,
                    }
                    return self.finish_command(tag, Err(error));
                }
            };
            octets += message.size_octets();
            messages.push(message);
            held.push(reservation);
            let next = match composed_next {
                Some(next) => self.check_next(next, &head, messages.len()).await?,
                None => self.next_message(&head, messages.len(), form).await?,
            };
            match next {
                Next::End => {
                    let started = Instant::now();
                    let outcome = Actor::scope(
                        self.actor(),
                        cmd::append(&mut self.command_context(tag), &head, target, messages),
                    )
                    .instrument(span("imap", "append"))
                    .await;
                    metrics::command_ended("imap", "append", started.elapsed());
                    return self.finish_command(tag, outcome);
                }
                Next::Message(more, next) => (options, literal) = (more, next),
                Next::Refused(status) => return self.finish_command(tag, Ok(status)),
            }
        }
    }

    /// Receives a message that the client sends as a single literal.
    async fn receive_whole(
        &mut self,
        literal: LiteralHead,
    ) -> Result<Result<(Bytes, Reservation), StatusResponse>, CloseReason> {
        if literal.synchronizing {
            self.output.extend_from_slice(b"+ Ready for the message\r\n");
        }
        self.flush().await?;
        Ok(match self.receive(literal).await? {
            Ok((message, held)) if !literal.binary => repair(message, held).await,
            Ok((message, held)) => {
                encode_nul(message, held).await.map(|(message, held)| (message.into(), held))
            }
            Err(status) => Err(status),
        })
    }

    /// Writes the message's body to the store, and shrinks the reservation to what the message still keeps in
    /// memory.
    async fn stage(
        &mut self,
        tag: &str,
        target: AppendTarget,
        received: ReceivedMessage,
    ) -> Result<(NewMessage, Reservation), CommandError> {
        let ReceivedMessage { options, message, mut held } = received;
        let staged = cmd::stage_append(&mut self.command_context(tag), target, options, message).await?;
        held.shrink_to(staged.held_octets());
        Ok((staged, held))
    }

    /// Continues reading after a message, up to the end of the command or the next message.
    async fn next_message(
        &mut self,
        head: &AppendArguments,
        count: usize,
        form: LiteralForm,
    ) -> Result<Next, CloseReason> {
        let line = self.line().await?;
        let (before, literal) = match literal_opening(&line) {
            Some((start, literal)) => (&line[..start], Some(literal)),
            None => (&line[..], None),
        };
        match next_message(form, before, literal.is_some()) {
            Ok(None) => Ok(Next::End),
            Ok(Some(options)) => self.check_next(Next::Message(options, literal), head, count).await,
            Err(error) => {
                self.skip_parts(literal).await?;
                Ok(Next::Refused(StatusResponse::bad(error.0)))
            }
        }
    }

    /// Refuses the next message if the command already has the maximum number of messages.
    async fn check_next(
        &mut self,
        next: Next,
        head: &AppendArguments,
        count: usize,
    ) -> Result<Next, CloseReason> {
        let Next::Message(_, literal) = next else { return Ok(next) };
        let status = match () {
            () if head.replaces.is_some() => StatusResponse::bad("REPLACE takes one message"),
            () if count >= IMAP_APPEND_MESSAGES => {
                StatusResponse::no("LIMIT", "Too many messages in one APPEND")
            }
            () => return Ok(next),
        };
        self.skip_parts(literal).await?;
        Ok(Next::Refused(status))
    }

    /// Reads the literal. Memory is reserved step by step as the octets arrive, not in advance for the
    /// announced size. If there is not enough memory, the rest of the literal is read and dropped.
    pub(super) async fn receive(
        &mut self,
        literal: LiteralHead,
    ) -> Result<Result<(Vec<u8>, Reservation), StatusResponse>, CloseReason> {
        let total = usize::try_from(literal.octets).map_err(|_| bye("[TOOBIG] Literal too large"))?;
        let deadline = literal_deadline(literal.octets);
        let mut held = self.imap.budget.empty_reservation();
        let mut message: Vec<u8> = Vec::new();
        while message.len() < total {
            if message.len() == message.capacity() {
                let capacity = (message.capacity() * 2).max(IMAP_APPEND_STEP_OCTETS).min(total);
                if let Err(error) = held.grow_to(capacity, MAILBOX_MEMORY_TIMEOUT).await {
                    self.discard((total - message.len()) as u64, deadline).await?;
                    return Ok(Err(StatusResponse::message_without_memory(error)));
                }
                message.reserve_exact(capacity - message.len());
            }
            if self.input.is_empty() {
                let pause = Instant::now() + IMAP_LITERAL_IDLE_TIMEOUT;
                self.read_more(deadline.min(pause), false).await?;
            }
            let room = (message.capacity() - message.len()).min(total - message.len());
            let here = room.min(self.input.len());
            message.extend_from_slice(&self.input[..here]);
            self.input.advance(here);
        }
        Ok(Ok((message, held)))
    }
}

/// Memory for encoding the attached files of a message, as a multiple of its size.
const ENCODING_COPIES: usize = 5;

/// Encodes the attached files of a literal8 that contains NUL, which FETCH `BODY[]` cannot return
/// (RFC 9051 §9, `CHAR8`). Fails if a NUL is elsewhere, because no data may be lost (RFC 3516 §4.4).
pub(super) async fn encode_nul(
    message: Vec<u8>,
    mut held: Reservation,
) -> Result<(Vec<u8>, Reservation), StatusResponse> {
    if memchr::memchr(0, &message).is_none() {
        return Ok((message, held));
    }
    held.grow_to(message.len() * ENCODING_COPIES, MAILBOX_MEMORY_TIMEOUT)
        .await
        .map_err(StatusResponse::message_without_memory)?;
    let is_long = message.len() >= OFFLOAD_FROM_OCTETS;
    let message = compute_if(is_long, move || raw_files::encode(&message)).await;
    if memchr::memchr(0, &message).is_some() {
        let why = "Messages with NUL are not kept: encode them in base64";
        return Err(StatusResponse::no("UNKNOWN-CTE", why));
    }
    held.shrink_to(message.len());
    Ok((message, held))
}

/// Removes NUL, and replaces bare LF by CR LF. In text, a NUL has no meaning (RFC 7103 §7.6), and removing it
/// allows old messages to be migrated to this server. Attached files keep their octets.
pub(super) async fn repair(
    message: Vec<u8>,
    mut held: Reservation,
) -> Result<(Bytes, Reservation), StatusResponse> {
    let is_long = message.len() >= OFFLOAD_FROM_OCTETS;
    let peak_octets = || {
        let copies = if raw_files::has_any(&message) { ENCODING_COPIES } else { 2 };
        message.len() * copies + bare_line_feeds(&message)
    };
    let Some(octets) = compute_if(is_long, || needs_repair(&message).then(peak_octets)).await else {
        return Ok((message.into(), held));
    };
    held.grow_to(octets, MAILBOX_MEMORY_TIMEOUT).await.map_err(StatusResponse::message_without_memory)?;
    let message = compute_if(is_long, move || repaired(&message)).await;
    held.shrink_to(message.len());
    Ok((message.into(), held))
}

/// Returns the deadline for receiving a literal of this size.
pub(super) fn literal_deadline(octets: u64) -> Instant {
    let slowest = std::time::Duration::from_secs(octets / IMAP_LITERAL_RATE);
    Instant::now() + IMAP_LITERAL_IDLE_TIMEOUT + slowest
}
