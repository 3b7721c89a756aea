//! The list of this crate's tables.

use sterna_storage_kv::table::Tables;

use crate::{account_index, account_objects, mailstore, queue, submissions};

/// The tables of this crate.
pub static TABLES: Tables = Tables::Joined(&[
    &account_objects::TABLES,
    &submissions::TABLES,
    &queue::TABLES,
    &mailstore::TABLES,
    &account_index::TABLES,
]);
