//! SMTP and LMTP server session as a state machine, without I/O or a clock (RFC 5321 §4.1.4).
//!
//! [`Session::handle`] processes input and returns a [`Step`]: the driver reads more input, asks the policy,
//! or closes the connection. The driver then reports the result through the method that the step's
//! documentation names. Replies are buffered until the driver fetches them with [`Session::take_output`]. The
//! driver sends them as late as pipelining allows (RFC 2920 §3.2), but always before it waits for input.

mod config;
mod line;
mod machine;
pub(crate) mod message_receiver;
pub mod metrics;
pub mod replies;
#[cfg(test)]
mod tests;
mod transaction;

pub use config::COMMAND_TIMEOUT;
pub use config::{ChannelSecurity, Config, Role};
pub(super) use machine::State;
pub use machine::{CLIENT_ERRORS, LOGIN_LINE_OCTETS, REFUSED_RECIPIENTS};
pub use machine::{Session, Step};
pub use message_receiver::MESSAGE_MEMORY_SLACK_OCTETS;
pub use transaction::{AcceptedRcpt, Helo, RcptCommand, ReceivedMessage, RefusedMessage, Transaction};
