//! The socket side of IMAP: reads commands, runs them one after another and writes the responses. Also
//! handles STARTTLS, logins, IDLE, the message of APPEND, timeouts and graceful shutdown.

pub(crate) mod append;
mod catenate;
pub(crate) mod connection;
mod discard;
mod idle;
mod login;
mod notify;
mod revoked;
mod watches;

pub use connection::serve;
