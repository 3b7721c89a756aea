//! Compares a member's state with that of the voters (`docs/develop/decisions.md#replica-digests`).
//!
//! Reading order: `digest` hashes a range at a version, `verdict` weighs the digests, and `member` gathers them and
//! notes the result.

mod digest;
pub(crate) mod member;
mod verdict;
