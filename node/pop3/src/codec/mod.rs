//! POP3 syntax: parses lines and commands; writes replies and byte-stuffed messages.

mod command;
mod line;
mod reply;
mod stuffing;
mod top;

pub use command::{Command, CommandError};
pub use line::POP3_LINE_OCTETS;
pub use line::{Line, LineDecoder};
pub use reply::{ResponseCode, err, ok, terminate};
pub use stuffing::Stuffer;
pub use top::TopCutter;
