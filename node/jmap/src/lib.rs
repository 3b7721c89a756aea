//! JMAP for mail (RFC 8620, RFC 8621), served on the same HTTP ports as the accounts' web pages. JMAP uses
//! the same mailboxes, search and logins as IMAP, and sends mail in the same way as SMTP submission.
//!
//! - **Email:** a message in two mailboxes is one Email, whose id is the EMAILID of IMAP. All copies refer to
//!   the same body, and the Email id contains the id of that body. Each account records which of its messages
//!   refer to a body, so the copies can be found from the Email id (`emails`).
//! - **State:** a string with UIDNEXT and HIGHESTMODSEQ of each mailbox. Any node can parse a state, and read
//!   the changes since that state from the change logs of the mailboxes. The answer is
//!   `cannotCalculateChanges` if a log no longer reaches back to that state, a mailbox was deleted, or data
//!   was lost (`state`, `email_changes`).
//! - **Thread:** the id is a hash of the first message identifier in References. No table of threads is
//!   stored (`ids`).
//! - **Queries** work on one list of messages per mailbox. A list takes 64 octets per message. A node keeps
//!   the lists in a cache of limited size, and adds new messages to them (`message_list`). A query builds
//!   rows from the lists, and takes the memory for these rows from the node's budget (`email_rows`).
//! - **Uploads** are stored like expunged messages, which the store retains for a limited time but does not
//!   show in any mailbox (`MailStore::retain`). Only their blob ids reach them (`blobs`).
//! - **Costs:** a request runs beside the async workers, and charges memory before it allocates it
//!   (`request_budget`).
//!
//! Reading order: `permits`, `context`, `ids`, `state`, `error`; `json_size`, `request_budget`, `rights`; `routes`
//! (HTTP), `cross_site`, `session` and `capabilities`, `api` (a request with its calls), `references`, `request`,
//! `dispatch`; `objects` (what all types have in common), `collation`; `folders` and `mailbox_*`; `emails`,
//! `message_list`, `email_rows`, `email_*`, `new_email`, `header_forms`, `body_parts`, `keywords`, `dates`; `blobs`,
//! `blob_methods`, `snippet`, `identity`, `submission`, `vacation`, `quota`; `push_states`, `push` (event streams),
//! `websocket`; `push_subscription`, `push_notifier`, `push_worker`.

mod api;
mod blob_methods;
mod blobs;
mod body_parts;
mod capabilities;
mod collation;
mod context;
mod cross_site;
mod dates;
mod dispatch;
mod email_builder;
mod email_changes;
mod email_filter;
mod email_get;
mod email_import;
mod email_properties;
mod email_query;
mod email_rows;
mod email_set;
mod email_sort;
mod emails;
mod error;
mod error_type;
mod folders;
pub mod header_forms;
mod identity;
mod ids;
mod json_size;
mod keywords;
mod mailbox_get;
mod mailbox_set;
mod message_list;
mod new_email;
mod objects;
mod permits;
mod push;
mod push_notifier;
mod push_states;
mod push_subscription;
mod push_worker;
mod query_changes;
mod quota;
mod references;
mod request;
mod request_budget;
mod rights;
pub mod routes;
mod session;
mod snippet;
mod state;
mod submission;
mod vacation;
mod websocket;

pub mod web_push;

pub use context::{JmapConfig, JmapContext, JmapServices};
pub use identity::ADMIN_SEARCHED_RECORDS;
pub use push_worker::PushWorker;
pub use routes::routes;
