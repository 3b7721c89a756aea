//! Handlers of the admin API, one file per resource.

pub(crate) mod access;
pub(crate) mod account;
pub(crate) mod account_settings;
pub(crate) mod collections;
pub(crate) mod domain;
pub(crate) mod domain_move;
pub(crate) mod domains;
pub(crate) mod file_import;
pub(crate) mod flow;
pub(crate) mod installation;
mod list_search;
pub(crate) mod log_page;
pub(crate) mod mail;
pub(crate) mod mail_search;
pub(crate) mod people;
mod references;
