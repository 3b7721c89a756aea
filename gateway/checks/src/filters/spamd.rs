//! Client for the `CHECK` command of SpamAssassin's spamd (spamd/PROTOCOL).

use std::io;

use bytes::Bytes;

use super::config::FilterAddress;
use super::exchange::{RequestEnd, exchange, invalid};
use super::request::{ScanRequest, ScanResult};

/// Spam is certain at this multiple of the required score: 15 by default, as with rspamd.
const CERTAIN_FACTOR: f64 = 3.0;

pub(super) async fn scan(address: &FilterAddress, request: ScanRequest<'_>) -> io::Result<ScanResult> {
    let ScanRequest { sender, received_field, message, .. } = request;
    let sender = sender.as_ref().map(ToString::to_string).unwrap_or_default();
    let header = format!("Return-Path: <{sender}>\r\n{received_field}");
    let command =
        format!("CHECK SPAMC/1.5\r\nContent-length: {}\r\n\r\n{header}", header.len() + message.len());
    // Close the sending side after the request, because spamd may otherwise wait for more input.
    let reply = exchange(address, &[Bytes::from(command), message.clone()], RequestEnd::Close).await?;
    parse(&reply).ok_or_else(|| invalid(&reply))
}

fn parse(reply: &[u8]) -> Option<ScanResult> {
    let text = std::str::from_utf8(reply).ok()?;
    let mut lines = text.lines();
    // The status line is `SPAMD/1.1 0 EX_OK`. A reply with any other code contains no result.
    let status = lines.next()?.strip_prefix("SPAMD/")?;
    if status.split(' ').nth(1)? != "0" {
        return None;
    }
    let result = lines.find_map(|line| line.strip_prefix("Spam:"))?.trim_start();
    match result.split([' ', ';']).next()? {
        "True" | "Yes" => {
            let mut numbers = result.split([';', '/']).filter_map(|part| part.trim().parse::<f64>().ok());
            let score = numbers.next().unwrap_or_default();
            Some(ScanResult::spam(score, CERTAIN_FACTOR * numbers.next().unwrap_or(f64::INFINITY)))
        }
        "False" | "No" => Some(ScanResult::Clean),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spamd_replies_are_understood() {
        for (reply, expected) in [
            ("SPAMD/1.1 0 EX_OK\r\nSpam: True ; 15.0 / 5.0\r\n\r\n", Some(ScanResult::Spam(100))),
            ("SPAMD/1.1 0 EX_OK\r\nSpam: True ; 9.0 / 5.0\r\n\r\n", Some(ScanResult::Spam(60))),
            (
                "SPAMD/1.1 0 EX_OK\r\nContent-length: 2\r\nSpam: False ; 0.1 / 5.0\r\n\r\n",
                Some(ScanResult::Clean),
            ),
            ("SPAMD/1.0 76 Bad header line: x\r\n", None),
            ("SPAMD/1.1 0 EX_OK\r\n\r\n", None),
            ("nonsense", None),
        ] {
            assert_eq!(parse(reply.as_bytes()), expected, "{reply}");
        }
    }
}
