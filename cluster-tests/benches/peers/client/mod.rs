//! The load generator: SMTP and IMAP clients, generated messages, and threads that run the clients.

pub(crate) mod imap;
pub(crate) mod mixed_mail;
pub(crate) mod sinks;
pub(crate) mod smtp;
pub(crate) mod text;
pub(crate) mod wire;
pub(crate) mod workers;
