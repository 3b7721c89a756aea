//! The directory in the merge of a former primary region.
//!
//! Reading order: `facts` (what is compared), `accounts`, `addresses` and `credentials` (what is applied), `merger`
//! (calls them, and names the records in reports).

mod accounts;
mod addresses;
mod credentials;
mod facts;
mod merger;

pub use facts::DIRECTORY_TABLE;
pub use merger::DirectoryMerger;
