//! The company that fills the demo: its people, mail, calendars and contacts.
//!
//! Reading order: `texts` reads the files of this folder, `fill` stores them, and `name_server` answers for their
//! senders.

mod fill;
mod name_server;
mod texts;

pub(super) use fill::fill;
pub(super) use name_server::NameServer;
