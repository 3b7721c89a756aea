//! Receives a message that a client composes from literal texts and from parts of stored messages (CATENATE,
//! RFC 4469).

use bytes::Bytes;
use sterna_gateway_net::budget::Reservation;
use sterna_node_mailbox::line_ends::needs_repair;
use sterna_node_mailbox::memory::MAILBOX_MEMORY_TIMEOUT;

use super::append::{Next, encode_nul, repair};
use super::connection::{CloseReason, ImapConnection};
use crate::cmd;
use crate::codec::append::{PartsEnd, next_parts};
use crate::codec::command::AppendOptions;
use crate::codec::frame::{LiteralHead, literal_opening};
use crate::response::{CommandError, StatusResponse};

/// The composed message, its memory reservation, and what follows the message in the command.
pub(super) type Composed = (Bytes, Reservation, Next);

/// Why the message was refused. The rest of the command has been read.
pub(super) type Refusal = CommandError;

/// What the texts of a message have shown to be necessary.
#[derive(Default)]
struct Repairs {
    has_binary_nul: bool,
    is_damaged: bool,
}

impl Repairs {
    fn note(&mut self, literal: LiteralHead, text: &[u8]) {
        self.has_binary_nul |= literal.binary && text.contains(&0);
        self.is_damaged |= !literal.binary && needs_repair(text);
    }

    async fn apply(
        &self,
        mut message: Vec<u8>,
        mut held: Reservation,
    ) -> Result<(Bytes, Reservation), StatusResponse> {
        if self.has_binary_nul {
            (message, held) = encode_nul(message, held).await?;
        }
        if self.is_damaged { repair(message, held).await } else { Ok((message.into(), held)) }
    }
}

impl ImapConnection {
    /// Receives the parts of the message. `options` contains the URLs that precede the first TEXT part; this
    /// function removes them from `options`. `literal` is the announcement of that TEXT part, or `None` if
    /// the message has no TEXT part. If the message has no TEXT part, `next` is what follows the message in
    /// the command. Otherwise `next` must be `Next::End`.
    pub(super) async fn compose(
        &mut self,
        tag: &str,
        options: &mut AppendOptions,
        mut literal: Option<LiteralHead>,
        mut next: Next,
    ) -> Result<Result<Composed, Refusal>, CloseReason> {
        let mut held = self.imap.budget.empty_reservation();
        let mut urls = options.urls.take().unwrap_or_default();
        let mut form = options.literal_form;
        let mut message = Vec::new();
        let mut repairs = Repairs::default();
        let limit = self.imap.config.load().append_limit_octets;
        loop {
            for url in std::mem::take(&mut urls) {
                // A part that is in memory is added without a wait.
                tokio::task::yield_now().await;
                self.check_account().await?;
                let added = self.add_part(tag, &url, &mut message, &mut held).await;
                if let Err(error) = added {
                    let rest = if let Next::Message(_, after) = &next { *after } else { literal };
                    self.skip_parts(rest).await?;
                    return Ok(Err(error));
                }
            }
            let Some(text) = literal else {
                // Only the whole message shows which texts are parts of attached files.
                let whole = repairs.apply(message, held).await;
                if let (Err(_), Next::Message(_, after)) = (&whole, &next) {
                    self.skip_parts(*after).await?;
                }
                return Ok(whole.map(|(message, held)| (message, held, next)).map_err(CommandError::from));
            };
            let octets = (message.len() as u64).saturating_add(text.octets);
            if octets > limit {
                self.skip_parts(literal).await?;
                return Ok(Err(StatusResponse::too_big().into()));
            }
            if text.synchronizing {
                self.output.extend_from_slice(b"+ Ready for the text\r\n");
            }
            self.flush().await?;
            let added = match self.receive(text).await? {
                Ok((received, _held)) => {
                    repairs.note(text, &received);
                    let room = make_room(&mut message, &mut held, octets, limit).await;
                    room.map(|()| message.extend_from_slice(&received))
                }
                Err(status) => Err(status),
            };
            if let Err(status) = added {
                self.skip_command().await?;
                return Ok(Err(status.into()));
            }
            let line = self.line().await?;
            let opening = literal_opening(&line);
            let before = opening.map_or(&line[..], |(start, _)| &line[..start]);
            literal = opening.map(|(_, literal)| literal);
            match next_parts(form, before, literal.is_some()) {
                Ok(parts) => {
                    urls = parts.urls;
                    match parts.end {
                        PartsEnd::Text(next_form) => form = next_form,
                        // The literal belongs to the next message.
                        PartsEnd::Message(options) => next = Next::Message(options, literal.take()),
                        PartsEnd::Command => {}
                    }
                }
                Err(error) => {
                    self.skip_parts(literal).await?;
                    return Ok(Err(StatusResponse::bad(error.0).into()));
                }
            }
        }
    }

    async fn add_part(
        &mut self,
        tag: &str,
        url: &str,
        message: &mut Vec<u8>,
        held: &mut Reservation,
    ) -> Result<(), CommandError> {
        let part = cmd::find_part(&mut self.command_context(tag), url).await?;
        let octets = message.len() as u64 + part.octets();
        make_room(message, held, octets, self.imap.config.load().append_limit_octets).await?;
        part.read(message, &self.imap.budget).await
    }

    /// Reads and drops the rest of the command, starting at a literal that was not accepted. If the literal
    /// is synchronizing, there is nothing to read: the client sends the rest of the command only after a
    /// continuation request (`+`).
    pub(super) async fn skip_parts(&mut self, literal: Option<LiteralHead>) -> Result<(), CloseReason> {
        match literal.filter(|literal| !literal.synchronizing) {
            Some(literal) => {
                self.flush().await?;
                self.drop_literal(literal.octets).await?;
                self.skip_command().await
            }
            None => Ok(()),
        }
    }
}

/// Reserves and allocates memory for a message of `octets`. The capacity doubles, up to `limit`.
async fn make_room(
    message: &mut Vec<u8>,
    held: &mut Reservation,
    octets: u64,
    limit: u64,
) -> Result<(), StatusResponse> {
    if octets > limit {
        return Err(StatusResponse::too_big());
    }
    if octets > message.capacity() as u64 {
        let capacity = (message.capacity() as u64 * 2).clamp(octets, limit) as usize;
        held.grow_to(capacity, MAILBOX_MEMORY_TIMEOUT)
            .await
            .map_err(StatusResponse::message_without_memory)?;
        message.reserve_exact(capacity - message.len());
    }
    Ok(())
}
