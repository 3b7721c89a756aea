//! The mail store as JMAP sees it.
//!
//! In reading order: `folders` (the tree of mailboxes), `state` (state strings), `emails` (the copies that
//! form an Email), `blobs` (files), `message_list` (the cached values that queries need).

pub(crate) mod blobs;
pub(crate) mod emails;
pub(crate) mod folders;
pub(crate) mod message_list;
pub(crate) mod state;
