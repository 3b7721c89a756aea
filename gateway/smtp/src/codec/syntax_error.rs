//! Errors of the SMTP command parser.

/// Why a line is not a valid command. The texts of `Arguments`, `Path` and `Parameter` are sent to the
/// client.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SyntaxError {
    /// Unknown command name.
    #[error("command not recognized")]
    UnknownCommand,
    /// Missing or unexpected arguments.
    #[error("{0}")]
    Arguments(&'static str),
    /// Malformed path.
    #[error("bad address syntax: {0}")]
    Path(&'static str),
    /// Malformed or repeated parameter.
    #[error("bad parameter: {0}")]
    Parameter(&'static str),
    /// Unsupported parameter.
    #[error("parameter not recognized")]
    UnknownParameter,
    /// Control characters, invalid UTF-8, or non-ASCII where only ASCII is allowed.
    #[error("invalid octets in a command")]
    Octets,
}
