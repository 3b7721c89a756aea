//! The POP3 commands, one per file. Each module's documentation gives the command's RFC grammar.

mod auth;
mod capa;
mod dele;
mod dispatch;
pub(crate) mod list;
mod noop;
mod pass;
mod quit;
mod retr;
mod rset;
mod stat;
mod stls;
mod user;

pub(super) use auth::{challenge, respond};
pub(super) use dispatch::run;
pub(super) use list::next_part;
pub(super) use pass::{opened, refusal};
pub(super) use quit::updated;
pub(super) use retr::{failed, follows};
