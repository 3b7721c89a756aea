//! The company's senders, users and administrators. They record in the ledger what the servers have confirmed, and
//! check each answer against it.
//!
//! Reading order: `ledger`, `agenda`, `company`, `numbers`, then `senders`, `users`, `calendars`, `administrator` and
//! `features`.

mod administrator;
mod agenda;
mod calendars;
mod company;
mod features;
mod ledger;
mod numbers;
mod senders;
mod start;
mod users;

pub(crate) use agenda::{Change, Item, Sort};
pub(crate) use company::{ACCOUNTS, Company};
pub(crate) use features::FEATURES;
pub(crate) use ledger::{Edit, Ledger, Message, Route, number_in};
