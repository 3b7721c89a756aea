//! JMAP for mail (RFC 8620, RFC 8621), served on the same HTTP ports as the accounts' web pages. JMAP uses
//! the same mailboxes, search and logins as IMAP, and sends mail in the same way as SMTP submission.
//!
//! - **Email:** a message in two mailboxes is one Email, whose id is the EMAILID of IMAP. All copies refer to
//!   the same body, and the Email id contains the id of that body. Each account records which of its messages
//!   refer to a body, so the copies can be found from the Email id (`store::emails`).
//! - **State:** a string with UIDNEXT and HIGHESTMODSEQ of each mailbox. Any node can parse a state, and read
//!   the changes since that state from the change logs of the mailboxes. The answer is
//!   `cannotCalculateChanges` if a log no longer reaches back to that state, a mailbox was deleted, or data
//!   was lost (`store::state`, `email::changes`).
//! - **Thread:** the id is a hash of the first message identifier in References. No table of threads is
//!   stored (`protocol::ids`).
//! - **Queries** work on one list of messages per mailbox. A list takes 64 octets per message. A node keeps
//!   the lists in a cache of limited size, and adds new messages to them (`store::message_list`). A query
//!   builds rows from the lists, and takes the memory for these rows from the node's budget (`email::rows`).
//! - **Uploads** are stored like expunged messages, which the store retains for a limited time but does not
//!   show in any mailbox (`MailStore::retain`). Only their blob ids reach them (`store::blobs`).
//! - **Costs:** a request runs beside the async workers, and charges memory before it allocates it
//!   (`protocol::request_budget`).
//!
//! In reading order, in which each module uses only earlier ones: `protocol`, `mime`, `store`, `web_push`,
//! `context`, `request`, `objects` (what all types have in common), `email`, `methods`, `push`, `api`.

mod api;
mod context;
mod email;
mod methods;
mod mime;
mod objects;
mod protocol;
mod push;
mod request;
mod store;

pub mod web_push;

pub use api::routes::routes;
pub use context::{JmapConfig, JmapContext, JmapServices};
pub use mime::header_forms;
pub use push::worker::PushWorker;
