//! Builds each protocol's service from its settings, and adds it to the ports of the node. `all` calls the
//! other modules.

mod all;
mod driver;
mod http;
mod imap;
mod jmap;
mod managesieve;
mod pop3;
mod smtp;

pub(crate) use all::{OpenedEarly, bind};
pub(crate) use http::{admin_options, bind_early_api};
pub(crate) use smtp::{InboundParts, bind_mx, inbound};
