//! The list of the tables from which backups and migrations take their key ranges.

use sterna_storage_kv::table::Tables;

/// The tables of all crates below this one.
pub(crate) static STORE_TABLES: Tables = Tables::Joined(&[
    &sterna_storage_kv::TABLES,
    &sterna_storage_raft::cluster::TABLES,
    &sterna_storage_directory::TABLES,
    &sterna_storage_bodies::TABLES,
    &sterna_storage_auxiliary::TABLES,
    &sterna_storage_mail::TABLES,
    &sterna_storage_groupware::TABLES,
]);
