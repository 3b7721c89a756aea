//! Tests of IMAP.

mod compress;
mod connections;
mod resync;
mod support;
mod transcript_format;
mod transcripts;
