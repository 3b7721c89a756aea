//! Deletes unreferenced bodies and objects; repacks segments that have much garbage.

pub(crate) mod collect;
pub(crate) mod deletion;
mod lost_uploads;
pub(crate) mod objects;
pub(crate) mod repack;
pub(crate) mod unreferenced;
mod waste;
