//! Client for `POST /checkv2` of rspamd's `normal` worker. It uses HTTP/1.0, which avoids chunked replies.
//!
//! It does not use reqwest, whose connection task can keep the message after a timeout. The caller would then
//! have to copy the message, outside its memory reservation.

use std::fmt::Write;
use std::io;

use serde::Deserialize;

use super::config::FilterAddress;
use super::exchange::{RequestEnd, exchange, invalid};
use super::request::{ScanRequest, ScanResult};

#[derive(Deserialize)]
struct Answer {
    action: String,
}

pub(super) async fn scan(address: &FilterAddress, request: ScanRequest<'_>) -> io::Result<ScanResult> {
    let ScanRequest { id, client, helo_name, login, sender, recipients, message, .. } = request;
    let mut header = format!("POST /checkv2 HTTP/1.0\r\nContent-Length: {}\r\n", message.len());
    let sender = sender.as_ref().map(ToString::to_string).unwrap_or_default();
    // Writing to a String cannot fail. None of the values contains a line end.
    let _ = write!(header, "Queue-Id: {id}\r\nIP: {client}\r\nHelo: {helo_name}\r\nFrom: <{sender}>\r\n");
    // If the request names a user, rspamd skips the checks that apply only to mail from other servers.
    if let Some(login) = login {
        let _ = write!(header, "User: {login}\r\n");
    }
    for recipient in recipients {
        let _ = write!(header, "Rcpt: <{recipient}>\r\n");
    }
    header.push_str("\r\n");
    let reply = exchange(address, &[header.into(), message.clone()], RequestEnd::Length).await?;
    parse(&reply).ok_or_else(|| invalid(&reply))
}

fn parse(reply: &[u8]) -> Option<ScanResult> {
    let end = memchr::memmem::find(reply, b"\r\n\r\n")?;
    let status = reply.split(|octet| *octet == b' ').nth(1)?;
    if !reply.starts_with(b"HTTP/1.") || status != b"200" {
        return None;
    }
    let answer: Answer = serde_json::from_slice(&reply[end + 4..]).ok()?;
    match answer.action.as_str() {
        "no action" | "greylist" => Some(ScanResult::Clean),
        "add header" | "rewrite subject" | "reject" => Some(ScanResult::Spam),
        "soft reject" => Some(ScanResult::Defer),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_action_of_rspamd_has_one_effect() {
        let reply = |status: &str, action: &str| {
            format!("HTTP/1.1 {status}\r\nConnection: close\r\n\r\n{{\"score\":1.5,\"action\":\"{action}\"}}")
        };
        for (action, expected) in [
            ("no action", Some(ScanResult::Clean)),
            ("greylist", Some(ScanResult::Clean)),
            ("add header", Some(ScanResult::Spam)),
            ("reject", Some(ScanResult::Spam)),
            ("soft reject", Some(ScanResult::Defer)),
            ("dance", None),
        ] {
            assert_eq!(parse(reply("200 OK", action).as_bytes()), expected, "{action}");
        }
        assert_eq!(parse(reply("500 Error", "no action").as_bytes()), None);
        assert_eq!(parse(b"HTTP/1.1 200 OK\r\n\r\nnonsense"), None);
    }
}
