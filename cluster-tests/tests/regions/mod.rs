//! Backup regions: mail held for the primary region, the standby, its promotion, and the later merge.

pub(crate) mod backup_mx;
mod configuration;
mod equal_mx;
mod erasure;
mod faults;
mod key_rotation;
mod loss;
mod majority;
mod merge;
pub(crate) mod merge_directory;
mod merge_report;
mod merged_changes;
mod merged_mail;
pub(crate) mod pair;
pub(crate) mod promotion;
mod restore;
mod snooze;
mod spam_learning;
mod standby_changes;
mod switch;
mod two_regions;
mod witness;
