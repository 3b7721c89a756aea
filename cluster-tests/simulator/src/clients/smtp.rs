//! An SMTP client.

use anyhow::{Result, ensure};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;

use crate::world::Stream;

pub(crate) struct Smtp(Stream);

impl Smtp {
    /// Reads the greeting, and sends EHLO.
    pub(crate) async fn begin(stream: Stream) -> Result<Self> {
        let smtp = Self(stream);
        smtp.reply().await?;
        smtp.command("EHLO mail.remote.example").await?;
        Ok(smtp)
    }

    /// Returns the last line of a reply. A refusal is an error with that line as its text.
    async fn reply(&self) -> Result<String> {
        loop {
            let line = self.0.line().await?;
            if line.as_bytes().get(3) != Some(&b'-') {
                ensure!(line.starts_with(['2', '3']), line);
                return Ok(line);
            }
        }
    }

    pub(crate) async fn command(&self, command: &str) -> Result<String> {
        self.0.write(format!("{command}\r\n"));
        self.reply().await
    }

    pub(crate) async fn log_in(&self, address: &str, password: &str) -> Result<String> {
        self.command(&format!("AUTH PLAIN {}", BASE64_STANDARD.encode(format!("\0{address}\0{password}"))))
            .await
    }

    /// Sends a text in which no line begins with a dot, and returns the final reply.
    pub(crate) async fn data(&self, text: &str) -> Result<String> {
        self.command("DATA").await?;
        self.command(&format!("{text}.")).await
    }
}
