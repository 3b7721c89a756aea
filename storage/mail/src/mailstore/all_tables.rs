//! The list of the mail store's tables. Each is declared beside its records.

use sterna_storage_kv::table::Tables;

use super::{
    activity, checkpoint, commands, email_records, quota, records, repacking, search_index, searches,
    sharing, withheld,
};

/// The tables of the mail store.
pub(crate) static TABLES: Tables = Tables::Joined(&[
    &records::mailbox::TABLES,
    &quota::TABLES,
    &records::message::TABLES,
    &records::flag_ranges::TABLES,
    &records::change_log::TABLES,
    &checkpoint::TABLES,
    &records::metadata::TABLES,
    &records::import::TABLES,
    &records::hold::TABLES,
    &records::invitation::TABLES,
    &sharing::tables::TABLES,
    &records::own_seen::TABLES,
    &activity::TABLES,
    &commands::logins::TABLES,
    &commands::maildrop_lock::TABLES,
    &commands::push::TABLES,
    &commands::recent::TABLES,
    &commands::retain::TABLES,
    &search_index::records::TABLES,
    &searches::records::TABLES,
    &email_records::tables::TABLES,
    &withheld::arrival::TABLES,
    &withheld::invitations::TABLES,
    &withheld::listing::TABLES,
    &withheld::by_account::TABLES,
    &withheld::requests::TABLES,
    &withheld::recalled::TABLES,
    &withheld::recall_marks::TABLES,
    &records::deferred_task::TABLES,
    &records::snooze::TABLES,
    &records::at_loss::TABLES,
    &repacking::records::TABLES,
]);
