//! Parser for command lines (RFC 1939 §9, RFC 2449 §3). The session checks whether a command is allowed in
//! its state and whether a message exists.

/// A parsed command; borrows its arguments from the line.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Command<'a> {
    /// `AUTH` without arguments: lists the mechanisms, for clients older than RFC 2449.
    Mechanisms,
    /// `AUTH mechanism [initial-response]` (RFC 5034 §4).
    Auth {
        /// Mechanism name, as the client spelled it.
        mechanism: &'a str,
        /// Initial response in base64; `=` if empty.
        initial_response: Option<&'a str>,
    },
    /// `CAPA` (RFC 2449 §5).
    Capa,
    /// `DELE msg`.
    Dele(u32),
    /// `LIST [msg]`.
    List(Option<u32>),
    /// `NOOP`.
    Noop,
    /// `PASS string`: everything after the first space, including further spaces (RFC 1939 §7).
    Pass(&'a str),
    /// `QUIT`.
    Quit,
    /// `RETR msg`.
    Retr(u32),
    /// `RSET`.
    Rset,
    /// `STAT`.
    Stat,
    /// `STLS` (RFC 2595 §4).
    Stls,
    /// `TOP msg n`.
    Top {
        /// Message number.
        message: u32,
        /// Number of body lines.
        lines: u64,
    },
    /// `UIDL [msg]`.
    Uidl(Option<u32>),
    /// `USER name`.
    User(&'a str),
}

/// Why a line is not a valid command. The texts are sent to the client.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum CommandError {
    /// Unknown command.
    #[error("unknown command")]
    Unknown,
    /// Missing, malformed or unexpected arguments.
    #[error("invalid arguments")]
    Arguments,
    /// Control characters or invalid UTF-8.
    #[error("invalid characters")]
    Characters,
}

impl<'a> Command<'a> {
    /// Parses a line without its line ending.
    pub fn parse(line: &'a [u8]) -> Result<Self, CommandError> {
        let line = std::str::from_utf8(line).map_err(|_| CommandError::Characters)?;
        if line.chars().any(|character| character.is_control()) {
            return Err(CommandError::Characters);
        }
        let (keyword, rest) = line.split_once(' ').unwrap_or((line, ""));
        let mut upper = [0; 4];
        let keyword = upper_case(keyword, &mut upper)?;
        if keyword == b"PASS" {
            return if rest.is_empty() { Err(CommandError::Arguments) } else { Ok(Self::Pass(rest)) };
        }
        // Some old clients send a space at the end of the line.
        let mut arguments = Arguments(rest.trim_end_matches(' '));
        let command = Self::with_arguments(keyword, &mut arguments)?;
        if arguments.0.is_empty() { Ok(command) } else { Err(CommandError::Arguments) }
    }

    fn with_arguments(keyword: &[u8], arguments: &mut Arguments<'a>) -> Result<Self, CommandError> {
        Ok(match keyword {
            b"AUTH" => match arguments.next() {
                None => Self::Mechanisms,
                Some(mechanism) => Self::Auth { mechanism, initial_response: arguments.next() },
            },
            b"CAPA" => Self::Capa,
            b"DELE" => Self::Dele(arguments.message()?),
            b"LIST" => Self::List(arguments.optional_message()?),
            b"NOOP" => Self::Noop,
            b"QUIT" => Self::Quit,
            b"RETR" => Self::Retr(arguments.message()?),
            b"RSET" => Self::Rset,
            b"STAT" => Self::Stat,
            b"STLS" => Self::Stls,
            b"TOP" => Self::Top {
                message: arguments.message()?,
                lines: arguments.number()?.ok_or(CommandError::Arguments)?,
            },
            b"UIDL" => Self::Uidl(arguments.optional_message()?),
            b"USER" => Self::User(arguments.next().ok_or(CommandError::Arguments)?),
            _ => return Err(CommandError::Unknown),
        })
    }
}

/// Never prints passwords or SASL responses.
impl std::fmt::Debug for Command<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Pass(_) => f.write_str("Pass(…)"),
            Self::Auth { mechanism, .. } => write!(f, "Auth({mechanism}, …)"),
            Self::Dele(message) => write!(f, "Dele({message})"),
            Self::List(message) => write!(f, "List({message:?})"),
            Self::Retr(message) => write!(f, "Retr({message})"),
            Self::Top { message, lines } => write!(f, "Top({message}, {lines})"),
            Self::Uidl(message) => write!(f, "Uidl({message:?})"),
            Self::User(name) => write!(f, "User({name:?})"),
            Self::Mechanisms => f.write_str("Mechanisms"),
            Self::Capa => f.write_str("Capa"),
            Self::Noop => f.write_str("Noop"),
            Self::Quit => f.write_str("Quit"),
            Self::Rset => f.write_str("Rset"),
            Self::Stat => f.write_str("Stat"),
            Self::Stls => f.write_str("Stls"),
        }
    }
}

/// Converts a keyword to upper case. A keyword has three or four letters and is case-insensitive
/// (RFC 1939 §3).
fn upper_case<'k>(keyword: &str, upper: &'k mut [u8; 4]) -> Result<&'k [u8], CommandError> {
    let upper = upper.get_mut(..keyword.len()).ok_or(CommandError::Unknown)?;
    upper.copy_from_slice(keyword.as_bytes());
    upper.make_ascii_uppercase();
    Ok(upper)
}

/// Arguments that are not parsed yet, separated by single spaces.
struct Arguments<'a>(&'a str);

impl<'a> Arguments<'a> {
    fn next(&mut self) -> Option<&'a str> {
        if self.0.is_empty() {
            return None;
        }
        let (argument, rest) = self.0.split_once(' ').unwrap_or((self.0, ""));
        self.0 = rest;
        Some(argument)
    }

    /// Parses decimal digits; a number too large for `u64` becomes `u64::MAX`.
    fn number(&mut self) -> Result<Option<u64>, CommandError> {
        let Some(text) = self.next() else { return Ok(None) };
        if text.is_empty() || !text.bytes().all(|octet| octet.is_ascii_digit()) {
            return Err(CommandError::Arguments);
        }
        Ok(Some(text.parse().unwrap_or(u64::MAX)))
    }

    /// Parses a message number. A number too large for `u32` becomes `u32::MAX`. No maildrop has that many
    /// messages, so the client gets "no such message" instead of a syntax error.
    fn optional_message(&mut self) -> Result<Option<u32>, CommandError> {
        Ok(self.number()?.map(|number| u32::try_from(number).unwrap_or(u32::MAX)))
    }

    fn message(&mut self) -> Result<u32, CommandError> {
        self.optional_message()?.ok_or(CommandError::Arguments)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn every_command_parses() {
        use Command::*;
        let auth = Auth { mechanism: "PLAIN", initial_response: Some("AGEAYg==") };
        for (line, command) in [
            ("AUTH", Mechanisms),
            ("auth PLAIN AGEAYg==", auth),
            ("AUTH LOGIN", Auth { mechanism: "LOGIN", initial_response: None }),
            ("capa", Capa),
            ("DELE 2", Dele(2)),
            ("LIST", List(None)),
            ("LIST ", List(None)),
            ("list 007", List(Some(7))),
            ("RETR 99999999999999999999999", Retr(u32::MAX)),
            ("PASS  two  words ", Pass(" two  words ")),
            ("top 1 0", Top { message: 1, lines: 0 }),
            ("UIDL 4", Uidl(Some(4))),
            ("USER ann@example.org", User("ann@example.org")),
            ("sTlS", Stls),
        ] {
            assert_eq!(Command::parse(line.as_bytes()), Ok(command), "{line}");
        }
    }

    #[test]
    fn malformed_commands_are_rejected() {
        use CommandError::*;
        for (line, error) in [
            (&b""[..], Unknown),
            (b"XTND XMIT", Unknown),
            (b"NOOPS", Unknown),
            (b"RETR", Arguments),
            (b"RETR -1", Arguments),
            (b"RETR +1", Arguments),
            (b"RETR 1 2", Arguments),
            (b"RETR  1", Arguments),
            (b"STAT 1", Arguments),
            (b"TOP 1", Arguments),
            (b"USER", Arguments),
            (b"USER a b", Arguments),
            (b"PASS", Arguments),
            (b"USER a\0b", Characters),
            (b"USER a\rb", Characters),
            (b"USER \xff", Characters),
        ] {
            assert_eq!(Command::parse(line), Err(error), "{}", line.escape_ascii());
        }
    }

    #[test]
    fn passwords_do_not_print() {
        let shown =
            format!("{:?} {:?}", Command::parse(b"PASS geheim"), Command::parse(b"AUTH PLAIN geheim"));
        assert!(!shown.contains("geheim"), "{shown}");
    }

    proptest! {
        #[test]
        fn arbitrary_line_never_panics(line in prop::collection::vec(any::<u8>(), 0..300)) {
            let _ = Command::parse(&line);
        }

        #[test]
        fn numeric_arguments_round_trip(message: u32, lines: u64) {
            let line = format!("ToP {message} {lines}");
            prop_assert_eq!(Command::parse(line.as_bytes()), Ok(Command::Top { message, lines }));
        }
    }
}
