//! Judges mail: facts are gathered in parallel, then a pure function decides.
//!
//! Reading order: `arrival` (which checks apply), [`judge`], `gather` (all lookups), [`facts`], [`rules`] (the rules of a domain),
//! `ruling` (whose rules apply), [`decision`], [`verdict`]. The individual checks are in [`spf`], [`signatures`] (DKIM, ARC) and [`dmarc`].
//! [`filters`] has the clients of the programs that scan mail, and [`spam`] the built-in filter. [`gateways`] finds
//! the client of mail that another server has passed on.

mod account_verdicts;
mod arrival;
mod blocked_senders;
pub mod blocklist;
pub mod decision;
pub mod devices;
pub mod dmarc;
mod domain_names;
mod domain_verdicts;
pub mod facts;
#[cfg(any(test, fuzzing, feature = "testing"))]
pub mod fuzzing;
mod gateway_facts;
pub mod gateways;
mod gather;
pub mod greylist;
mod header_fields;
pub mod judge;
pub mod list_copy;
pub mod metrics;
pub mod observation;
pub mod phishing;
pub mod policy;
pub mod rules;
mod ruling;
mod sign_codes;
pub mod signatures;
pub mod spam;
pub mod spam_fields;
pub mod spf;
mod tag_list;
pub mod verdict;

pub mod filters;

pub use arrival::{Arrival, Check, Login};
pub use blocked_senders::BlockedSenders;
pub use domain_names::is_same_or_below;
pub use domain_verdicts::DOMAIN_VERDICTS;
pub use gather::{Earlier, Leg, MessageToCheck};
pub use header_fields::remove_forged as remove_forged_results;
pub use judge::{Judge, Judged};
pub use observation::{Disposition, Observation, ObservedMessage};
pub use policy::{FailureAction, ListedAction, PolicyConfig, ResentAction};
pub use ruling::RuleMatch;
pub use verdict::{AccountVerdict, Action, DomainVerdict, Verdict, VirusScan};
