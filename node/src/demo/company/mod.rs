//! The company that fills the demo: its people, mail, calendars and contacts.
//!
//! Reading order: `texts` reads the files of this folder, `fill` stores them, and `outside` stands in for other
//! companies' servers.

mod fill;
mod name_server;
mod outside;
mod texts;

pub(super) use fill::fill;
pub(super) use outside::Outside;
