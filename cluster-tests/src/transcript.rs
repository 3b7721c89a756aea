//! Plays recorded dialogues of real clients over a real socket.
//!
//! The syntax of a dialogue file:
//!
//! - `@connect <service> [tls]` opens a connection. `@tls` starts TLS on an open connection.
//! - A `C:` line is sent to the server. Consecutive `C:` lines are sent in one piece.
//! - An `S:` line is a pattern for the server's next line. In a pattern, `*` matches any text.
//! - `S: ...` skips the server's lines until one of them matches the next `S:` pattern.
//! - `{plain:a:b}` stands for `NUL a NUL b` in base64, and `{base64:a}` for `a` in base64.
//! - A line that begins with `#` is a comment.

use std::fs;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use crate::line_client::LineClient;
use crate::server::{Service, TestServer};

/// Plays the file against `server`.
pub fn play(server: &TestServer, file: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("dialogues").join(file);
    let script = fs::read_to_string(&path).expect("a dialogue");
    let mut player = Player { server, wire: None, to_send: Vec::new(), skip: false };
    for (number, line) in script.lines().enumerate() {
        let place = format!("{file}:{}", number + 1);
        if let Some(text) = line.strip_prefix("C:") {
            player.to_send.extend_from_slice(expanded(text.strip_prefix(' ').unwrap_or(text)).as_bytes());
            player.to_send.extend_from_slice(b"\r\n");
        } else if let Some(pattern) = line.strip_prefix("S:") {
            player.flush();
            player.match_line(pattern.strip_prefix(' ').unwrap_or(pattern), &place);
        } else if let Some(instruction) = line.strip_prefix('@') {
            player.flush();
            player.instruct(instruction, &place);
        } else {
            assert!(line.is_empty() || line.starts_with('#'), "{place}: invalid dialogue line");
        }
    }
    player.flush();
}

struct Player<'s> {
    server: &'s TestServer,
    wire: Option<LineClient>,
    to_send: Vec<u8>,
    // Whether the last pattern was `...`.
    skip: bool,
}

impl Player<'_> {
    fn flush(&mut self) {
        if !self.to_send.is_empty() {
            let wire = self.wire.as_mut().expect("@connect comes first");
            wire.send(&self.to_send);
            self.to_send.clear();
        }
    }

    fn match_line(&mut self, pattern: &str, place: &str) {
        if pattern == "..." {
            self.skip = true;
            return;
        }
        let skip = std::mem::take(&mut self.skip);
        let wire = self.wire.as_mut().expect("@connect comes first");
        wire.await_now(format!("at {place}"));
        loop {
            let line = wire.line().unwrap_or_else(|| panic!("{place}: closed instead of {pattern:?}"));
            if matches(&line, pattern) {
                return;
            }
            assert!(skip, "{place}: {line:?} instead of {pattern:?}");
        }
    }

    fn instruct(&mut self, instruction: &str, place: &str) {
        let words: Vec<&str> = instruction.split(' ').collect();
        let authority = self.server.authority();
        self.wire = match words.as_slice() {
            ["connect", service] => Some(LineClient::connect(self.server.port(service_named(service)))),
            ["connect", service, "tls"] => {
                Some(LineClient::connect_tls(self.server.port(service_named(service)), authority))
            }
            ["tls"] => self.wire.take().map(|wire| wire.start_tls(authority)),
            other => panic!("{place}: unknown instruction {other:?}"),
        };
    }
}

fn service_named(name: &str) -> Service {
    match name {
        "mx" => Service::Mx,
        "submission" => Service::Submission,
        "submissions" => Service::Submissions,
        "imap" => Service::Imap,
        "imaps" => Service::Imaps,
        "pop3" => Service::Pop3,
        "pop3s" => Service::Pop3s,
        other => panic!("unknown service {other}"),
    }
}

/// Expands `{plain:…}` and `{base64:…}`. Other text in braces, such as an IMAP literal's length, is kept.
fn expanded(text: &str) -> String {
    let Some((before, rest)) = text.split_once('{') else { return text.to_owned() };
    let Some((inside, after)) = rest.split_once('}') else { return text.to_owned() };
    let replaced = match inside.split_once(':') {
        Some(("plain", pair)) => {
            let (login, password) = pair.split_once(':').expect("login and password");
            STANDARD.encode(format!("\0{login}\0{password}"))
        }
        Some(("base64", text)) => STANDARD.encode(text),
        _ => format!("{{{inside}}}"),
    };
    format!("{before}{replaced}{}", expanded(after))
}

/// Whether the line matches the pattern, where `*` matches any text.
fn matches(line: &str, pattern: &str) -> bool {
    match pattern.split_once('*') {
        None => line == pattern,
        Some((start, rest)) => line.strip_prefix(start).is_some_and(|line| {
            (0..=line.len()).any(|at| line.is_char_boundary(at) && matches(&line[at..], rest))
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transcript_patterns_match_and_braces_expand() {
        assert!(matches("250-SIZE 1000", "250-SIZE *") && matches("a OK [X] done", "a OK*done"));
        assert!(!matches("250 SIZE", "250-*") && !matches("a", "a b*"));
        assert_eq!(expanded("AUTH PLAIN {plain:tim:x} {12+}"), "AUTH PLAIN AHRpbQB4 {12+}");
        assert_eq!(expanded("{base64:ann}"), "YW5u");
    }
}
