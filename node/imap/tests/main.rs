//! Tests of IMAP.

mod compress;
mod connections;
mod costs;
mod resync;
mod round_trips;
mod sharing;
mod support;
mod transcript_format;
mod transcripts;
