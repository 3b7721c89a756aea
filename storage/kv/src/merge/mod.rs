//! What a merge of a former primary region does with records other than mail. Each record is compared in three
//! states: at the promotion, in the former region, and here (`docs/develop/decisions.md#merge`).
//!
//! Reading order: [`facts`](crate::table::facts) and `compared_range` (what is compared), `pairs`,
//! `baseline` (the state at the promotion), `position`
//! (which states are merged), `compare`, `unmerged` and `reports` (what the operator sees).

pub mod baseline;
pub mod compare;
mod compared_range;
pub mod former_pairs;
mod pairs;
pub mod position;
pub(crate) mod reports;
mod unmerged;

pub use compared_range::ComparedRange;
pub use position::{EraVersion, note_promotion};
pub use reports::{MergeReports, UnfinishedMerge};
pub use unmerged::Unmerged;
