//! SMTP and LMTP client as a state machine, without I/O or a clock.
//!
//! The driver creates a [`Client`] for each connection and calls [`Client::handle`], which returns the next
//! [`Step`]. At [`Step::NeedMore`] the driver sends the output and reads more input within
//! [`Client::reply_timeout`]. At [`Step::StartTls`] it does a TLS handshake. At [`Step::Ready`] the driver
//! begins a transaction ([`Client::begin`]) or quits ([`Client::quit`]). At [`Step::SendBody`] it streams the
//! message through [`Client::encode_body`] and [`Client::end_body`]. [`Step::Done`] returns the result for
//! each recipient; the connection can then be reused.

mod extensions;
mod limits;
mod login;
mod machine;
mod request;
#[cfg(test)]
mod tests;

pub use extensions::Extensions;
pub use limits::Limits;
pub use login::ClientCredentials;
pub use machine::{Client, ClientConfig, ClientError, RecipientReply, Step, TlsUse, TransactionReplies};
pub use request::{OutgoingRecipient, OutgoingTransaction};
