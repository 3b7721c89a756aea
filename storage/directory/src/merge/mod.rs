//! The directory in the merge of a former primary region.
//!
//! Reading order: `facts` (what is compared), `closed` (the records of closed accounts), `accounts`, `addresses`,
//! `credentials` and `deleted` (what is applied), `merger` (calls them, and names the records in reports).

mod accounts;
mod addresses;
mod closed;
mod credentials;
mod deleted;
mod facts;
mod merger;

pub use facts::DIRECTORY_TABLE;
pub use merger::DirectoryMerger;
