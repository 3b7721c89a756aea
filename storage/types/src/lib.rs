//! Types and errors that all layers share, without I/O.

mod address;
mod backoff;
mod cache;
pub mod calendar;
pub mod circuit;
mod cluster_key;
mod credential;
mod flags;
mod ids;
mod live;
mod schema;
pub mod sealed;
mod secret;
mod sort;
mod task;
mod time;
mod uid_set;

pub mod error;
pub mod spans;
pub mod varint;

pub use self::time::Timestamp;
pub use address::{Address, AddressError, DomainName};
pub use backoff::Backoff;
pub use cache::{Cache, CacheBuilder};
pub use cluster_key::ClusterKey;
pub use credential::{Credential, Login};
pub use error::{Error, Result};
pub use flags::{FlagMask, Flags, Keyword, KeywordError, SystemFlag, SystemFlags};
pub use ids::{
    AccountId, BodyId, DomainId, ImportId, MailboxId, MailboxKey, ModSeq, OperationId, QueueId, Uid,
};
pub use live::Live;
#[doc(hidden)]
pub use schemars;
pub use secret::Secret;
pub use sort::CompactSort;
pub use sterna_storage_boxed::boxed;
pub use task::{BlockingTask, spawn_blocking, spawn_detached};
pub use uid_set::UidSet;
