//! Clients for HTTP, IMAP and SMTP, without TLS. They have no timeouts of their own.

pub(crate) mod dav;
pub(crate) mod http;
pub(crate) mod imap;
pub(crate) mod smtp;
