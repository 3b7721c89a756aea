//! The index of accounts, which sorts, filters, counts and searches them without reading all of them
//! (`docs/develop/decisions.md#account-index`). It is in the mail database, and is derived from the directory and
//! the mail store.
//!
//! Reading order: `model`, `words`, `keys`, `entry`, `store`, `refresh`, `build`, `worker`, `merge`, `list`, `consistency`.

mod all_tables;
mod build;
pub(crate) mod consistency;
mod entry;
#[cfg(any(test, fuzzing, feature = "testing"))]
pub mod fuzzing;
mod keys;
mod list;
mod merge;
mod model;
mod refresh;
mod store;
#[cfg(test)]
mod tests;
mod words;
mod worker;

pub(crate) use all_tables::TABLES;
pub use entry::{IndexedAccount, UNUSED_AFTER};
pub use list::{AccountSelection, IndexPage};
pub use model::{AccountCounts, AccountOrder, AccountState};
pub use store::AccountIndex;
