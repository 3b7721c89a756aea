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

/// rspamd's default thresholds for the actions `add header` and `reject`.
const SPAM_SCORE: f64 = 6.0;
const REJECT_SCORE: f64 = 15.0;

#[derive(Deserialize)]
struct Answer {
    action: String,
    score: Option<f64>,
    /// The threshold of the strictest action that has one.
    required_score: Option<f64>,
    /// The thresholds by action. Older versions do not send them.
    #[serde(default)]
    thresholds: serde_json::Value,
}

pub(super) async fn scan(address: &FilterAddress, request: ScanRequest<'_>) -> io::Result<ScanResult> {
    let ScanRequest { id, client, helo_name, login, sender, recipients, message, .. } = request;
    let mut header = format!("POST /checkv2 HTTP/1.0\r\nContent-Length: {}\r\n", message.len());
    let sender = sender.as_ref().map(ToString::to_string).unwrap_or_default();
    // Writing to a String cannot fail. None of the values contains a line end.
    let _ = write!(header, "Queue-Id: {id}\r\nIP: {client}\r\nHelo: {helo_name}\r\nFrom: <{sender}>\r\n");
    // rspamd builds the last Received field from these values. Their absence counts against the message.
    let _ = write!(header, "MTA-Name: {}\r\n", request.host);
    if let Some(name) = request.client_name {
        let _ = write!(header, "Hostname: {name}\r\n");
    }
    if let Some(tls) = request.tls {
        let _ = write!(header, "TLS-Version: {}\r\nTLS-Cipher: {}\r\n", tls.version, tls.cipher);
    }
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
    // The message exceeds rspamd's `max_message`.
    if status == b"413" {
        return Some(ScanResult::TooLarge(None));
    }
    if !reply.starts_with(b"HTTP/1.") || status != b"200" {
        return None;
    }
    let answer: Answer = sterna_gateway_net::json::from_slice(&reply[end + 4..]).ok()?;
    let score = answer.score.unwrap_or_default();
    let required_score = answer.required_score.filter(|score| *score > 0.0).unwrap_or(REJECT_SCORE);
    let spam_score = answer.thresholds["add header"].as_f64().unwrap_or(SPAM_SCORE.min(required_score));
    let spam = ScanResult::spam(score, required_score.max(REJECT_SCORE));
    Some(match answer.action.replace('_', " ").as_str() {
        "no action" | "greylist" => ScanResult::Clean,
        "add header" | "rewrite subject" | "quarantine" => spam,
        "reject" | "discard" => ScanResult::Spam(100),
        "soft reject" => ScanResult::Defer,
        // Operators can define actions of their own.
        _ if score >= spam_score => spam,
        _ => ScanResult::Clean,
    })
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
            ("add header", Some(ScanResult::Spam(10))),
            ("quarantine", Some(ScanResult::Spam(10))),
            ("reject", Some(ScanResult::Spam(100))),
            ("discard", Some(ScanResult::Spam(100))),
            ("soft reject", Some(ScanResult::Defer)),
            ("dance", Some(ScanResult::Clean)),
        ] {
            assert_eq!(parse(reply("200 OK", action).as_bytes()), expected, "{action}");
        }
        assert_eq!(parse(reply("500 Error", "no action").as_bytes()), None);
        assert_eq!(parse(b"HTTP/1.1 200 OK\r\n\r\nnonsense"), None);
    }

    #[test]
    fn unknown_action_is_judged_by_its_score() {
        for (scores, expected) in [
            (r#""score":9,"required_score":null"#, ScanResult::Spam(60)),
            (r#""score":40,"required_score":15"#, ScanResult::Spam(100)),
            (r#""score":9,"thresholds":{"add header":10}"#, ScanResult::Clean),
            (r#""score":null"#, ScanResult::Clean),
        ] {
            let reply = format!("HTTP/1.1 200 OK\r\n\r\n{{{scores},\"action\":\"phishing\"}}");
            assert_eq!(parse(reply.as_bytes()), Some(expected), "{scores}");
        }
    }
}
