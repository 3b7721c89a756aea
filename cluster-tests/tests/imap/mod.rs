//! Tests IMAP on the real binary, with one node and with three: transcripts, a model test, races for a
//! folder, and connection limits.

mod connections;
mod folder_races;
mod model;
mod naive_account;
mod synchronizing_client;
#[path = "../../../node/imap/tests/transcript_format.rs"]
mod transcript_format;
mod transcripts;
