//! Deletes unreferenced bodies and objects; repacks segments that are mostly garbage.

pub(in crate::bodies) mod collect;
pub(in crate::bodies) mod deletion;
mod lost_uploads;
pub(in crate::bodies) mod objects;
pub(in crate::bodies) mod repack;
pub(in crate::bodies) mod unreferenced;
