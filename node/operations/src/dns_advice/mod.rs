//! Fits the records that a domain needs to those that it publishes, so that following the advice takes nothing
//! from its present provider. `sterna setup`, `domain dns`, `domain publish`, the doctor and the console all show
//! this advice.
//!
//! Reading order: `survey` finds the stage of the domain's move, `rules` decides about each kind of record, `spf`
//! merges SPF records for the addresses that `senders` finds, and [`advise`] runs them. `enforcement` adds what the
//! DMARC reports allow.

mod enforcement;
mod rules;
mod run;
mod senders;
mod spf;
mod survey;
#[cfg(test)]
mod tests;

pub use enforcement::Enforcement;
pub(crate) use rules::move_in_first;
pub use run::advise;
pub use senders::{Senders, sending_networks};
pub use spf::address_term;
pub(crate) use spf::{FOREIGN_SENDER, SPF_NETWORK_ADDRESSES, invalid_spf};
pub use survey::Situation;
