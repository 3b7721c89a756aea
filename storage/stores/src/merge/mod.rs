//! What a merge of a former primary region does with records other than mail.

mod unmerged;

pub use unmerged::Unmerged;
