//! Quoting of message lines that could be mistaken for the separator between two messages.

use clap::ValueEnum;

/// How an mbox file quotes message lines that begin with `From `. In a message with a correct Content-Length,
/// no line is quoted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Quoting {
    /// mboxrd: such lines get a `>`, also if they already begin with `>From ` or `>>From `
    Rd,
    /// mboxo: such lines become `>From `
    O,
    /// Such lines are not quoted
    None,
}

impl Quoting {
    pub(super) fn unquote(self, line: &[u8]) -> &[u8] {
        let quotes = line.iter().take_while(|octet| **octet == b'>').count();
        let most = match self {
            Self::Rd => usize::MAX,
            Self::O => 1,
            Self::None => 0,
        };
        let is_quoted = (1..=most).contains(&quotes) && line[quotes..].starts_with(b"From ");
        if is_quoted { &line[1..] } else { line }
    }
}
