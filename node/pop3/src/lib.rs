//! POP3 (RFC 1939) with CAPA and response codes (RFC 2449), STLS (RFC 2595), AUTH-RESP-CODE (RFC 3206) and
//! AUTH (RFC 5034). It serves INBOX, and Junk if the account has `pop3_junk`.
//! The only change that a session makes is to remove deleted messages at QUIT.

pub mod codec;
mod driver;
mod inbox;
mod lock;
pub mod maildrop;
pub mod session;

mod cmd;

pub use cmd::POP3_FAILED_LOGINS;
pub use driver::{ALPN, BUSY_REPLY, POP3_RETRIEVAL_OCTETS, Pop3Context, serve};
