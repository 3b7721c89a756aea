//! An IMAP client.

use anyhow::{Result, ensure};

use crate::world::Stream;

pub(crate) struct Imap(Stream);

/// A response line, with the content of its literals taken out.
#[derive(Debug, Default)]
pub(crate) struct Response {
    pub(crate) line: String,
    pub(crate) literal: String,
}

/// Returns the word after `name` and a space, without the bracket at its end.
pub(crate) fn word_after<'a>(line: &'a str, name: &str) -> Option<&'a str> {
    line.split_once(&format!("{name} "))?.1.split([' ', ')', ']']).next()
}

/// Returns the number after `name` in the last response that has one.
pub(crate) fn number_after(responses: &[Response], name: &str) -> Option<u64> {
    responses.iter().rev().find_map(|response| word_after(&response.line, name)?.parse().ok())
}

impl Imap {
    pub(crate) async fn log_in(stream: Stream, address: &str, password: &str) -> Result<Self> {
        let greeting = stream.line().await?;
        ensure!(greeting.starts_with("* OK"), greeting);
        let imap = Self(stream);
        imap.command(&format!("LOGIN \"{address}\" \"{password}\"")).await?;
        Ok(imap)
    }

    /// Returns all responses; the tagged one is the last. `NO` and `BAD` are errors with the line as their text.
    pub(crate) async fn command(&self, command: &str) -> Result<Vec<Response>> {
        self.0.write(format!("a {command}\r\n"));
        let mut responses = Vec::new();
        loop {
            let response = self.response().await?;
            let Some(status) = response.line.strip_prefix("a ") else {
                responses.push(response);
                continue;
            };
            ensure!(status.starts_with("OK"), status.to_owned());
            responses.push(response);
            return Ok(responses);
        }
    }

    async fn response(&self) -> Result<Response> {
        let mut response = Response::default();
        loop {
            let line = self.0.line().await?;
            response.line += &line;
            let length = line.strip_suffix('}').and_then(|line| line.rsplit_once('{')?.1.parse().ok());
            let Some(length) = length else { return Ok(response) };
            response.literal += &String::from_utf8_lossy(&self.0.read(length).await?);
        }
    }

    pub(crate) async fn append(&self, mailbox: &str, text: &str) -> Result<Vec<Response>> {
        self.command(&format!("APPEND {mailbox} {{{}+}}\r\n{text}", text.len())).await
    }
}
