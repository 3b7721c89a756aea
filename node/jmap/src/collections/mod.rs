//! What contacts and calendars have in common: collections of objects in the service `Groupware`, which checks the
//! user's rights in each call.
//!
//! In reading order: `ids`, `changes`, `items`, `undelete`; `sharing`, `get`, `set`; `copy`.

pub(crate) mod changes;
pub(crate) mod copy;
pub(crate) mod get;
pub(crate) mod ids;
pub(crate) mod items;
pub(crate) mod set;
pub(crate) mod sharing;
pub(crate) mod undelete;
