//! Reads, searches, sorts and threads a mailbox, for all protocols. Memory and processor time are charged to
//! the budget here; rights are checked by the protocol, before it names a mailbox.
//!
//! In reading order: `context`, `error`; `memory`, `pacer` and `progress` (what long work must observe);
//! `message_loader` (records and summaries); `read_ahead`, `download` and `export` (the bodies of many messages);
//! `object_id`; `body_lists`, `topic` and `email_facts` (what the index of
//! Emails needs); `columns` and `column_loader` (the values that are compared);
//! `query`, `sort`, `thread`; `search` (the text of messages, and the task that writes the search
//! index); `body_stream`, `line_ends`, `mailbox_name`, `printable` (forms in which protocols send mail and
//! names).

pub mod body_lists;
pub mod body_stream;
mod column_loader;
pub mod columns;
pub mod context;
pub mod download;
pub mod email_facts;
pub mod error;
pub mod export;
pub mod line_ends;
pub mod mailbox_name;
pub mod memory;
pub mod message_loader;
pub mod object_id;
pub mod pacer;
pub mod printable;
pub mod progress;
pub mod query;
pub mod read_ahead;
pub mod search;
pub mod sort;
pub mod thread;
mod topic;
