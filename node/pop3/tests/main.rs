//! Tests POP3 with transcripts and over live connections.

mod driver;
mod transcripts;
