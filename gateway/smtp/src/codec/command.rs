//! Parser for SMTP command lines (RFC 5321 §4.1.1).

use super::parameter::{MailParameters, RcptParameters, mail_parameters, rcpt_parameters};
use super::path::{ForwardPath, ReversePath, forward_path, reverse_path};
use super::syntax_error::SyntaxError;

/// Maximum length of the client's name in EHLO, HELO and LHLO, in octets (RFC 5321 §4.5.3.1.2 for domains).
const CLIENT_NAME_OCTETS: usize = 255;

/// A parsed command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Command {
    /// `HELO name`
    Helo(String),
    /// `EHLO name`
    Ehlo(String),
    /// `LHLO name` (RFC 2033 §4.1)
    Lhlo(String),
    /// `MAIL FROM:<…> …`
    Mail(ReversePath, MailParameters),
    /// `RCPT TO:<…> …`
    Rcpt(ForwardPath, RcptParameters),
    /// `DATA`
    Data,
    /// `BDAT size [LAST]` (RFC 3030 §2)
    Bdat {
        /// Length of the chunk that follows the line.
        size_octets: u64,
        /// Whether this is the last chunk of the message.
        last: bool,
    },
    /// `RSET`
    Rset,
    /// `NOOP [text]`
    Noop,
    /// `QUIT`
    Quit,
    /// `VRFY text`
    Vrfy,
    /// `EXPN text`
    Expn,
    /// `HELP [text]`
    Help,
    /// `STARTTLS` (RFC 3207)
    StartTls,
    /// `AUTH mechanism [initial response]` (RFC 4954 §4)
    Auth {
        /// Mechanism name, in the client's spelling.
        mechanism: String,
        /// Initial response in base64; `=` if empty.
        initial: Option<String>,
    },
}

impl Command {
    /// Parses a line without its CRLF.
    pub fn parse(line: &[u8]) -> Result<Self, SyntaxError> {
        if let Some(greeting) = greeting(line) {
            return greeting;
        }
        let text = std::str::from_utf8(line).map_err(|_| SyntaxError::Octets)?;
        if text.chars().any(char::is_control) {
            return Err(SyntaxError::Octets);
        }
        let text = text.trim_end_matches(' ');
        let (verb, arguments) = text.split_once(' ').unwrap_or((text, ""));
        let arguments = arguments.trim_start_matches(' ');
        let verb = verb.to_ascii_uppercase();
        // RFC 6531 §3: only addresses may contain non-ASCII characters.
        if !text.is_ascii() && !matches!(verb.as_str(), "MAIL" | "RCPT" | "VRFY" | "EXPN") {
            return Err(SyntaxError::Octets);
        }
        match verb.as_str() {
            "MAIL" => mail(arguments),
            "RCPT" => rcpt(arguments),
            "BDAT" => bdat(arguments),
            "AUTH" => auth(arguments),
            "DATA" => without_arguments(arguments, Self::Data),
            "RSET" => without_arguments(arguments, Self::Rset),
            "QUIT" => without_arguments(arguments, Self::Quit),
            "STARTTLS" => without_arguments(arguments, Self::StartTls),
            "NOOP" => Ok(Self::Noop),
            "HELP" => Ok(Self::Help),
            "VRFY" => Ok(Self::Vrfy),
            "EXPN" => Ok(Self::Expn),
            _ => Err(SyntaxError::UnknownCommand),
        }
    }
}

fn without_arguments(arguments: &str, command: Command) -> Result<Command, SyntaxError> {
    if arguments.is_empty() { Ok(command) } else { Err(SyntaxError::Arguments("no arguments expected")) }
}

/// Parses HELO, EHLO and LHLO; `None` for other commands. Accepts any name without control characters. The
/// name need not be a domain or address literal, because Windows sends the computer's name, such as
/// `MÜLLER-PC`, in the computer's charset. The session itself makes no decision based on the name; only later
/// checks such as SPF use it. Characters that are not allowed in a Received field become `?`.
fn greeting(line: &[u8]) -> Option<Result<Command, SyntaxError>> {
    let (verb, name) = line.split_at_checked(4)?;
    let command = match verb.to_ascii_uppercase().as_slice() {
        b"HELO" => Command::Helo,
        b"EHLO" => Command::Ehlo,
        b"LHLO" => Command::Lhlo,
        _ => return None,
    };
    let name = match name {
        [] => name,
        [b' ', name @ ..] => name.trim_ascii(),
        _ => return None,
    };
    if name.iter().any(u8::is_ascii_control) {
        return Some(Err(SyntaxError::Octets));
    }
    if !(1..=CLIENT_NAME_OCTETS).contains(&name.len()) {
        return Some(Err(SyntaxError::Arguments("a domain or address literal expected")));
    }
    let plain = |one: char| if one.is_ascii_graphic() && !"<>()\\\"".contains(one) { one } else { '?' };
    Some(Ok(command(String::from_utf8_lossy(name).chars().map(plain).collect())))
}

fn after_keyword<'a>(arguments: &'a str, tag: &str, missing: &'static str) -> Result<&'a str, SyntaxError> {
    match arguments.split_at_checked(tag.len()) {
        Some((head, rest)) if head.eq_ignore_ascii_case(tag) => Ok(rest),
        _ => Err(SyntaxError::Arguments(missing)),
    }
}

/// Checks that a space separates the path from its parameters.
fn separated(rest: &str) -> Result<&str, SyntaxError> {
    let separated = rest.is_empty() || rest.starts_with(' ');
    if separated { Ok(rest) } else { Err(SyntaxError::Path("text behind the address")) }
}

/// `"MAIL FROM:" Reverse-path [SP Mail-parameters]`
fn mail(arguments: &str) -> Result<Command, SyntaxError> {
    let (path, rest) = reverse_path(after_keyword(arguments, "FROM:", "MAIL FROM:<address> expected")?)?;
    Ok(Command::Mail(path, mail_parameters(separated(rest)?)?))
}

/// `"RCPT TO:" Forward-path [SP Rcpt-parameters]`
fn rcpt(arguments: &str) -> Result<Command, SyntaxError> {
    let (path, rest) = forward_path(after_keyword(arguments, "TO:", "RCPT TO:<address> expected")?)?;
    Ok(Command::Rcpt(path, rcpt_parameters(separated(rest)?)?))
}

/// `"BDAT" SP chunk-size [ SP "LAST" ]`
fn bdat(arguments: &str) -> Result<Command, SyntaxError> {
    let wrong = SyntaxError::Arguments("BDAT size [LAST] expected");
    let (size, last) = match arguments.split_once(' ') {
        Some((size, word)) if word.trim_start_matches(' ').eq_ignore_ascii_case("LAST") => (size, true),
        Some(_) => return Err(wrong),
        None => (arguments, false),
    };
    if size.is_empty() || !size.bytes().all(|octet| octet.is_ascii_digit()) {
        return Err(wrong);
    }
    Ok(Command::Bdat { size_octets: size.parse().map_err(|_| wrong)?, last })
}

/// `"AUTH" SP mechanism [SP initial-response]`
fn auth(arguments: &str) -> Result<Command, SyntaxError> {
    let mut words = arguments.split(' ').filter(|word| !word.is_empty());
    let wrong = SyntaxError::Arguments("AUTH mechanism [initial-response] expected");
    let mechanism = words.next().ok_or(wrong)?.to_owned();
    let initial = words.next().map(str::to_owned);
    if words.next().is_some() { Err(wrong) } else { Ok(Command::Auth { mechanism, initial }) }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn commands_parse_in_any_case() {
        assert_eq!(Command::parse(b"ehlo [192.0.2.1]"), Ok(Command::Ehlo("[192.0.2.1]".into())));
        assert_eq!(Command::parse(b"HELO host_name  "), Ok(Command::Helo("host_name".into())));
        for name in [&b"EHLO M\xdcLLER PC"[..], "EHLO MÜLLER(PC".as_bytes()] {
            assert_eq!(Command::parse(name), Ok(Command::Ehlo("M?LLER?PC".into())));
        }
        assert_eq!(Command::parse(b"Data"), Ok(Command::Data));
        assert_eq!(Command::parse(b"NOOP anything"), Ok(Command::Noop));
        let chunk = Command::Bdat { size_octets: 86, last: true };
        assert_eq!(Command::parse(b"BDAT 86 last"), Ok(chunk));
        let plain = Command::Auth { mechanism: "PLAIN".into(), initial: Some("=".into()) };
        assert_eq!(Command::parse(b"AUTH PLAIN ="), Ok(plain));
        assert!(matches!(Command::parse(b"mail from: <> SIZE=1"), Ok(Command::Mail(None, _))));
    }

    #[test]
    fn malformed_smtp_commands_are_rejected() {
        use SyntaxError as E;
        type Case = (&'static [u8], fn(&E) -> bool);
        let cases: [Case; 12] = [
            (b"", |e| matches!(e, E::UnknownCommand)),
            (b"GET / HTTP/1.1", |e| matches!(e, E::UnknownCommand)),
            (b"EHLO", |e| matches!(e, E::Arguments(_))),
            (b"EHLO a\tb", |e| matches!(e, E::Octets)),
            (b"DATA now", |e| matches!(e, E::Arguments(_))),
            (b"MAIL <a@b.org>", |e| matches!(e, E::Arguments(_))),
            (b"MAIL FROM:<a@b.org>SIZE=1", |e| matches!(e, E::Path(_))),
            (b"RCPT TO:<a@b.org> X=1", |e| matches!(e, E::UnknownParameter)),
            (b"BDAT -1", |e| matches!(e, E::Arguments(_))),
            (b"BDAT 99999999999999999999999", |e| matches!(e, E::Arguments(_))),
            (b"NOOP \0", |e| matches!(e, E::Octets)),
            ("NOOP gr\u{fc}n".as_bytes(), |e| matches!(e, E::Octets)),
        ];
        for (line, expected) in cases {
            let error = Command::parse(line).expect_err("the line is invalid");
            assert!(expected(&error), "{line:?}: {error:?}");
        }
        assert_eq!(Command::parse(b"RCPT TO:<\xff@b.org>"), Err(E::Octets));
        assert_eq!(Command::parse(b"NOOP a\rb"), Err(E::Octets));
    }

    proptest! {
        #[test]
        fn arbitrary_command_line_never_panics(line in proptest::collection::vec(any::<u8>(), 0..100)) {
            let _ = Command::parse(&line);
        }
    }
}
