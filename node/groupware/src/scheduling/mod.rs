//! Meetings (RFC 6638): delivers what writes have put into an account's outbox.
//!
//! Reading order:
//! - `task`: what the outbox stores; `roster`: the accounts that addresses lead to; `guests`: those that were invited
//! - `ownership`, `decide`: the right to change a copy; `unanswered`: the allowance of strangers
//! - `collisions`, `rooms`, `inbox`, `excerpts`, `apply`: what one message does to one account
//! - `guards`: what the fate of a mail means for a calendar
//! - `courier`: the steps of one task; `report`: what has not gone out
//! - `outbox`: claims and retries; `worker`: the turns of accounts
//! - `audience`, `members`: new and former members of groups; `upkeep`: finds them, and the rooms of purged accounts
//! - `upkeep_worker`: when the upkeep visits which accounts
//! - `mail`: the messages that travel as mail
//! - `free_busy`: when attendees are busy
//! - `merge`: meetings that two regions have changed

mod apply;
mod audience;
mod collisions;
#[cfg(test)]
mod cost_tests;
mod courier;
mod decide;
#[cfg(test)]
mod decide_tests;
mod excerpts;
mod free_busy;
mod guards;
#[cfg(test)]
mod guards_tests;
mod guests;
mod inbox;
mod mail;
mod members;
#[cfg(test)]
mod members_tests;
#[cfg(test)]
mod memory_tests;
mod merge;
#[cfg(test)]
mod merge_tests;
mod outbox;
mod ownership;
mod report;
#[cfg(test)]
mod room_tests;
mod rooms;
mod roster;
#[cfg(test)]
mod shared_tests;
mod task;
#[cfg(test)]
mod tests;
mod unanswered;
mod upkeep;
mod upkeep_worker;
mod worker;

pub use apply::Verdict;
pub use free_busy::{Availability, FreeBusyResponse};
pub use mail::SubmittingMailer;
pub(crate) use ownership::{Original, with_age_of, with_imported_owner, without_invitations};
pub(crate) use task::Task;
