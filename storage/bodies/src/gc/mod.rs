//! Deletes unreferenced bodies and objects; repacks segments that have garbage.

pub(crate) mod collect;
pub(crate) mod deletion;
mod lost_uploads;
pub(crate) mod objects;
pub(crate) mod orphans;
pub(crate) mod repack;
mod space;
pub(crate) mod sweep;
pub(crate) mod unreferenced;
