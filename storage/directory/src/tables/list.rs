//! The list of the directory's tables.

use sterna_storage_kv::table::Tables;

use super::{accounts, addresses, credentials, domains, installation, links, scim, scripts};

/// The tables of this crate.
pub static TABLES: Tables = Tables::Joined(&[
    &domains::TABLES,
    &accounts::TABLES,
    &addresses::TABLES,
    &credentials::TABLES,
    &scripts::TABLES,
    &links::TABLES,
    &scim::TABLES,
    &installation::TABLES,
]);
