//! Mail that is recalled or in quarantine: its release, and the notices to users and administrators.
//!
//! Reading order: `release` (hands copies to the queue), `forwards` (where a released copy goes), `own` (what a user
//! sees and may do), `digests` (the worker that sends digests and notices of requests), `unseen` (the held mail that
//! no user's digest shows), `readers` (that of which no digest is read), `texts` (their wording),
//! `restored` (the outgoing mail after a restore).

mod digests;
mod forwards;
mod own;
mod readers;
mod release;
pub(crate) mod restored;
mod texts;
mod unseen;

pub use digests::Digests;
pub use own::{OwnMessage, UserAction, describe};
pub use readers::{has_unread_quarantine, unread_holds};
pub use release::{MessageRelease, ReleaseStores};
pub use restored::{hold_outgoing, release_queued};
