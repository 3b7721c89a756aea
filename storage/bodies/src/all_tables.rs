//! The list of this crate's tables.

use sterna_storage_kv::table::Tables;

/// The tables of this crate.
pub static TABLES: Tables = Tables::Joined(&[&crate::records::tables::TABLES]);
