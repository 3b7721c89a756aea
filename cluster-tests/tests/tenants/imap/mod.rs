//! What a user reaches and costs through IMAP.

mod attachments;
mod costs;
mod kept_memory;
mod rights;
mod shares;
mod support;
