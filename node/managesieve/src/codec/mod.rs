//! Decodes commands from octets, and encodes replies.

mod command;
mod decoder;
mod reply;

pub use command::Command;
pub use decoder::{Argument, CommandDecoder, DecodeError};
pub use reply::{ResponseCode, bye, capability, literal, no, ok, quoted};
