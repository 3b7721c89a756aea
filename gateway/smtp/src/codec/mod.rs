//! SMTP syntax (RFC 5321 §2.3, §4; RFC 1870, 2033, 3030, 3461, 4954, 6531): parses and writes commands,
//! replies and message data. Has no session state.

pub mod command;
mod data;
pub mod hold;
pub mod parameter;
pub mod path;
mod reply;
mod reply_parser;
mod syntax_error;

pub use command::Command;
pub use data::{DataDecoder, DataEncoder, LineEndings};
pub use path::{ForwardPath, MailDomain, ReversePath, SmtpAddress};
pub use reply::{EnhancedCode, Reply};
pub use reply_parser::PEER_REPLY_LINE_OCTETS;
pub use reply_parser::{PeerReply, ReplyError, ReplyParser};
pub use syntax_error::SyntaxError;
