//! JMAP for mail (RFC 8620, RFC 8621) and contacts (RFC 9610), served on the same HTTP ports as the accounts' web
//! pages. JMAP uses the same mailboxes, search and logins as IMAP, and sends mail in the same way as SMTP submission.
//!
//! - **Email:** a message in two mailboxes is one Email, whose id is the EMAILID of IMAP. The mail store keeps
//!   an index of each account's Emails, with their Threads, counts and changes (`store::emails`).
//! - **State:** a position in the account's log of changes, which any node can read (`store::email_state`,
//!   `email::changes`).
//! - **Queries** read a list of the index in order, and only as far as the response needs (`email::results`).
//! - **Uploads** are stored like expunged messages, which the store retains for a limited time but does not
//!   show in any mailbox (`MailStore::retain`). Only their blob ids reach them (`store::blobs`).
//! - **Costs:** a request runs beside the async workers, and charges memory before it allocates it
//!   (`protocol::request_budget`).
//!
//! In reading order, in which each module uses only earlier ones: `protocol`, `mime`, `store`, `web_push`,
//! `console_script`, `context`, `accounts`, `request`, `objects` (what all types have in common), `email`, `methods`,
//! `collections` (what contacts and calendars have in common), `contacts`, `calendars`, `push`, `api`.

mod accounts;
mod api;
mod calendars;
mod collections;
mod contacts;
mod context;
mod email;
mod methods;
mod mime;
mod objects;
mod protocol;
mod push;
mod request;
mod store;

pub mod console_script;
pub mod web_push;

pub use api::routes::{routes, webmail_routes};
pub use context::{JmapConfig, JmapContext, JmapServices};
pub use methods::identity::id_of as identity_id;
pub use mime::header_forms;
pub use protocol::ids::account as account_id;
pub use push::worker::push_worker;
