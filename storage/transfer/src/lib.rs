//! Copies an installation's data elsewhere: to backups, to a standby region, and to other engines or buckets.

mod all_tables;
pub mod backup;
pub mod consistency;
#[cfg(any(test, fuzzing, feature = "testing"))]
pub mod fuzzing;
pub mod migrate;
mod owner_names;
pub mod salvage;
pub mod standby;
mod store_tables;
mod table_sizes;
mod upload_records;

pub use all_tables::ALL_TABLES;
pub use owner_names::OwnerNames;
pub use table_sizes::{TableSize, TableSizes};
