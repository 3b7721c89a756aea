//! Disk faults, full disks and power losses.

mod damage;
pub(crate) mod disks;
pub(crate) mod faults;
pub(crate) mod first_start;
pub(crate) mod full;
mod full_voter;
mod metadata_scrub;
mod missing_volume;
pub(crate) mod power_loss;
mod removal;
mod replica_comparison;
mod salvage;
mod scrub;
mod small_files;
mod unmounting;
