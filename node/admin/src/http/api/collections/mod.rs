//! The calendars and address books of an account. The handlers act as that account.

pub(crate) mod create;
pub(crate) mod deleted;
pub(crate) mod export;
pub(crate) mod export_deleted;
pub(crate) mod import;
pub(crate) mod list;
pub(crate) mod view;
