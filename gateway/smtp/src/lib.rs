//! SMTP and LMTP: codec, server session, client session, driver.
//!
//! Reading order: [`codec`] (parses and writes commands, replies and message data), [`session`] (the server's
//! state machine), `cmd` (effects of each command on the session), [`policy`] (decisions of the MX and
//! submission roles), [`driver`] (I/O and calls to the policy), [`client`] (the client's state machine).

pub mod client;
mod cmd;
pub mod codec;
pub mod driver;
mod failed_handshakes;
pub mod policy;
pub mod session;

pub use cmd::auth::CONNECTION_LOGIN_FAILURES;
pub use failed_handshakes::FailedHandshakes;
pub use failed_handshakes::HOSTS_TRACKED;
pub use policy::{Peer, Policy};
pub use session::Session;
