//! Access to mailboxes: client setup, JMAP, search, sharing, and the memory of idle clients. The tests of
//! IMAP's commands are in `imap`.

mod client_setup;
mod idle_memory;
mod inbox_keywords;
mod jmap;
mod jmap_composing;
mod jmap_endpoints;
mod jmap_events;
mod jmap_files;
mod jmap_identities;
mod jmap_index;
mod jmap_model;
mod jmap_push;
mod jmap_reading;
mod jmap_set;
mod jmap_sharing;
mod jmap_sieve;
mod jmap_submissions;
mod mute;
pub(crate) mod search_index;
mod searchable_text;
mod sharing;
mod snooze;
mod tnef_search;
