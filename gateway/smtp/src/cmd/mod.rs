//! Effects of each command on a session, one file per command.

pub(crate) mod auth;
mod bdat;
mod data;
mod dispatch;
mod hello;
mod mail;
pub(crate) mod rcpt;
mod starttls;
