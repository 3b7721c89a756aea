//! The users and groups that an identity provider has sent by SCIM. Each domain has its own, and they are
//! deleted with it. Their attributes are opaque here.
//!
//! Reading order: `store` (resources), `members`, `suspensions`, `credential`.

mod credential;
mod members;
mod merge;
mod store;
mod suspensions;

pub(super) use merge::{apply_scim, describe_scim};
pub use store::ScimStore;
pub(super) use store::{erase_user_of, move_user};
pub use suspensions::{Departure, HeldSuspensions, Suspension};
