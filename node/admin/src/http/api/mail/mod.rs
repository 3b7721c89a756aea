//! The stored mail of an account: import, export, search, recovery, holds and the spam filter.

pub(crate) mod deleted;
pub(crate) mod hold;
pub(crate) mod import;
pub(crate) mod import_steps;
pub(crate) mod mail_archive;
pub(crate) mod mail_copy;
pub(crate) mod mail_export;
pub(crate) mod mail_import;
pub(crate) mod mailbox;
pub(crate) mod search;
pub(crate) mod search_hold;
pub(crate) mod spam;
