//! IMAP4rev2 and IMAP4rev1 (RFC 9051, RFC 3501) with the extensions listed in `session::capability`.
//!
//! In reading order: `codec` (octets to commands and back), `session` (which commands are allowed, what the
//! client knows), `response` (results of commands), `output` (buffers responses), `cmd` (what each command
//! does), `driver` (the socket). Messages are read, searched, sorted and threaded by `sterna_node_mailbox`.

mod cmd;
pub mod codec;
mod config;
mod context;
mod driver;
mod output;
pub mod response;
pub mod session;

pub use config::ImapConfig;
pub use context::ImapContext;
pub use driver::append::IMAP_APPEND_MESSAGES;
pub use driver::connection::{IMAP_COMMAND_OCTETS, IMAP_COMMAND_OCTETS_BEFORE_LOGIN};
pub use driver::serve;
pub use sterna_node_mailbox::columns::ColumnCache;
