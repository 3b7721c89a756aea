//! The POP3 commands, one per file. Each module's documentation gives the command's RFC grammar.

mod auth;
mod capa;
mod dele;
mod dispatch;
mod list;
mod noop;
mod pass;
mod quit;
mod retr;
mod rset;
mod stat;
mod stls;
mod user;

pub use auth::POP3_FAILED_LOGINS;
