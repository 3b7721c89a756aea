//! IMAP of the real binary, as one node and as three: transcripts, a model test, races for a folder, connection limits.

mod connections;
mod folder_races;
mod model;
mod naive_account;
mod synchronizing_client;
#[path = "../../../node/tests/imap/transcript_format.rs"]
mod transcript_format;
mod transcripts;
