//! Quoting of lines in a message that look like the separator before the next message.

use clap::ValueEnum;

/// How lines that begin with `From ` are written within a message. Where a message has a correct
/// Content-Length, none is quoted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Quoting {
    /// mboxrd: `>From `, and one more `>` where there are some already
    Rd,
    /// mboxo: `>From `
    O,
    /// They are not changed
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
