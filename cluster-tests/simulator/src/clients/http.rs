//! Reads requests and responses of HTTP/1.1, and makes requests.

use anyhow::{Context, Result};
use serde_json::Value;

use crate::world::Stream;

pub(crate) struct Message {
    pub(crate) first_line: String,
    /// The names are in lower case.
    fields: Vec<(String, String)>,
    pub(crate) body: Vec<u8>,
}

impl Message {
    pub(crate) async fn read(stream: &Stream) -> Result<Self> {
        let mut message = Self { first_line: stream.line().await?, fields: Vec::new(), body: Vec::new() };
        while let Some((name, value)) = stream.line().await?.split_once(':') {
            message.fields.push((name.to_lowercase(), value.trim().to_owned()));
        }
        if let Some(length) = message.field("content-length") {
            message.body = stream.read(length.parse()?).await?;
        } else if message.field("transfer-encoding").is_some() {
            while let length @ 1.. = usize::from_str_radix(&stream.line().await?, 16)? {
                message.body.extend(stream.read(length).await?);
                stream.line().await?;
            }
            stream.line().await?;
        }
        Ok(message)
    }

    pub(crate) fn field(&self, name: &str) -> Option<&str> {
        self.fields.iter().find(|(other, _)| other == name).map(|(_, value)| value.as_str())
    }
}

/// Makes a request such as `GET /health/ready`. Returns the status and the body.
pub(crate) async fn request(
    stream: &Stream,
    request: &str,
    authorization: &str,
    body: &Value,
) -> Result<(u16, String)> {
    let body = if body.is_null() { String::new() } else { body.to_string() };
    let kind = if body.is_empty() { "" } else { "Content-Type: application/json\r\n" };
    send(stream, request, &format!("Authorization: {authorization}\r\n{kind}"), &body).await
}

/// Like [`request`], with any header lines and any body.
pub(crate) async fn send(stream: &Stream, request: &str, fields: &str, body: &str) -> Result<(u16, String)> {
    stream.write(format!(
        "{request} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n{fields}Content-Length: {}\r\n\r\n{body}",
        body.len()
    ));
    let response = Message::read(stream).await?;
    let status = response.first_line.split(' ').nth(1).context("no status")?.parse()?;
    Ok((status, String::from_utf8_lossy(&response.body).into_owned()))
}
