//! The users and groups that an identity provider has sent by SCIM. Each domain has its own, and they are
//! deleted with it. Their attributes are opaque here.
//!
//! Reading order: `model`, `layout` (keys), `store` (resources), `members`, `suspensions`.

mod layout;
mod members;
mod merge;
mod model;
mod store;
mod suspensions;

pub(super) use merge::{apply_scim, describe_scim, scim_facts};
#[cfg(any(test, fuzzing, feature = "testing"))]
pub(super) use model::Endpoint;
pub use model::{ScimId, ScimKind, ScimResource};
pub use store::ScimStore;
pub(super) use store::{erase_user_of, move_user};
pub use suspensions::{Departure, HeldSuspensions, Suspension};
