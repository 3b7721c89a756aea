//! Tests IMAP and POP3 with transcripts and over live connections, and generates the reference pages.

mod imap;
mod pop3;
mod pop3_driver;
mod reference;
