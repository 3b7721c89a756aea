//! Reads the messages that the admin API streams. Each message is a line of JSON, followed by the message's
//! text.

use anyhow::{Context as _, bail};
use bytes::{Bytes, BytesMut};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use sterna_node_api::ExportedMessageView;

use crate::cli::api_client::ADMIN_ANSWER_OCTETS;

/// The messages of a mailbox.
pub(super) struct MessageStream {
    body: Incoming,
    pending: BytesMut,
    /// Number of octets of the current message's text that have not been returned yet.
    left: u64,
}

impl MessageStream {
    pub(super) fn new(body: Incoming) -> Self {
        Self { body, pending: BytesMut::new(), left: 0 }
    }

    /// Returns the next message, or `None` after the last message. Read its text with [`Self::text`].
    pub(super) async fn next(&mut self) -> anyhow::Result<Option<ExportedMessageView>> {
        while self.text().await?.is_some() {}
        loop {
            if let Some(end) = memchr::memchr(b'\n', &self.pending) {
                let line = self.pending.split_to(end + 1);
                let message: ExportedMessageView =
                    serde_json::from_slice(&line).context("unexpected line in the response")?;
                self.left = message.octets;
                return Ok(Some(message));
            }
            if self.pending.len() > ADMIN_ANSWER_OCTETS {
                bail!("a line of the response is too long");
            }
            if !self.fill().await? {
                return match self.pending.is_empty() {
                    true => Ok(None),
                    false => bail!("the server closed the connection before the end"),
                };
            }
        }
    }

    /// Returns the next part of the current text; `None` at its end.
    pub(super) async fn text(&mut self) -> anyhow::Result<Option<Bytes>> {
        if self.left == 0 {
            return Ok(None);
        }
        if self.pending.is_empty() && !self.fill().await? {
            bail!("the server closed the connection within a message");
        }
        let here = self.pending.len().min(usize::try_from(self.left).unwrap_or(usize::MAX));
        self.left -= here as u64;
        Ok(Some(self.pending.split_to(here).freeze()))
    }

    /// Reads more of the response. Returns false at its end.
    async fn fill(&mut self) -> anyhow::Result<bool> {
        while let Some(frame) = self.body.frame().await {
            let frame = frame.context("reading the response")?;
            if let Some(octets) = frame.data_ref().filter(|octets| !octets.is_empty()) {
                self.pending.extend_from_slice(octets);
                return Ok(true);
            }
        }
        Ok(false)
    }
}
