//! The directory in the merge of a former primary region. The fates of its tables say what is compared.
//!
//! Reading order: `closed` (the records of closed accounts), `accounts`, `addresses`,
//! `credentials` and `deleted` (what is applied), `merger` (calls them, and names the records in reports),
//! `scripts` (the mail filters of accounts).

mod accounts;
mod addresses;
mod credentials;
mod deleted;
mod merger;
mod scripts;

pub use merger::{DIRECTORY_RANGE, DirectoryMerger};
pub use scripts::{SCRIPT_RANGES, ScriptsMerger};
