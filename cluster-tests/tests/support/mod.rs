//! Steps that several tests share.

pub(crate) mod calendars;
pub(crate) mod https_service;
pub(crate) mod incoming;
pub(crate) mod jmap_objects;
pub(crate) mod jmap_scripts;
pub(crate) mod keys;
pub(crate) mod load;
pub(crate) mod mail;
pub(crate) mod many_accounts;
pub(crate) mod moving;
pub(crate) mod old_server;
pub(crate) mod second_factor;
pub(crate) mod signer;
pub(crate) mod snoozing;
pub(crate) mod spam;
pub(crate) mod webhooks;
