//! The load generator: SMTP, IMAP and JMAP clients, generated messages, and threads that run the clients.

pub(crate) mod any_certificate;
pub(crate) mod imap;
pub(crate) mod jmap;
pub(crate) mod mixed_mail;
pub(crate) mod office_mail;
pub(crate) mod sinks;
pub(crate) mod smtp;
pub(crate) mod text;
pub(crate) mod wire;
pub(crate) mod workers;
