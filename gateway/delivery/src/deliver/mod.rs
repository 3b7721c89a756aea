//! Turns accepted messages into mailbox copies and queue entries.
//!
//! Reading order: [`paths`] (the right and the limits of each path of delivery), [`routes`] (the path of each
//! recipient), [`group_senders`] (who may write to a group), [`sending_limits`] (daily and hourly limits),
//! [`submission`] (scheduled and tracked mail),
//! [`envelope`] (the payload of a queue entry), [`filing`] (what scripts decide), [`expand`]
//! (turns resolved addresses into distinct recipients), [`forwarding`] (restricts forwards after the checks),
//! `ruling` (asks the judge about accepted mail) with `rule_actions` and `later_forwards`,
//! `sent_only` (the recipient for the copy in Sent),
//! `submission_status` (what senders see of their deliveries), [`parties`] (in whose statistics they count),
//! [`Deliverer`] (takes responsibility for a message), [`AutomaticMail`] (messages that this server
//! generates), `reach` (the final recipients of addresses), [`journal`] (copies for archives),
//! `journal_customers` (what each of them may name),
//! `queue_id` (reserves queue ids), [`LocalDelivery`] (copies
//! for local accounts), `muting` (muted conversations), `quarantine` (the header of a copy in quarantine), `served_targets` (where its message has gone),
//! [`invitations`] (which copies may change a calendar), `first_attempt` (the first delivery of a queued message), `handoff` (passes entries
//! to the worker), `claim_end` (retries the commit that ends a claim on a queue entry), [`redirect`] (new
//! recipients for queued mail), `relay_marks` (recognizes relayed mail that comes back),
//! [`RecipientFailure`], [`signatures`] (DKIM, for submitted mail and reports)
//! and [`storage_reply`] (SMTP replies for storage errors).

mod accept;
pub mod added_members;
mod automatic;
pub(crate) mod blocked_senders;
mod claim_end;
pub mod envelope;
pub mod expand;
mod failure;
pub mod filing;
mod first_attempt;
pub mod forwarding;
pub mod group_delivery;
pub mod group_senders;
mod handoff;
pub mod invitations;
pub mod journal;
mod journal_customers;
pub(crate) mod later_forwards;
pub mod list_bounces;
mod local;
pub(crate) mod marking;
pub mod marks;
pub mod metrics;
mod muting;
pub mod parties;
pub mod paths;
pub(crate) mod quarantine;
mod queue_id;
pub(crate) mod reach;
pub mod redirect;
pub(crate) mod relay_marks;
pub mod routes;
pub(crate) mod rule_actions;
pub(crate) mod ruling;
pub mod sending_limits;
pub(crate) mod sent_only;
pub(crate) mod served_targets;
pub mod signatures;
pub mod storage_reply;
pub mod submission;
pub(crate) mod submission_status;

pub use accept::{Deliverer, DelivererParts, PreparedMessage};
pub use automatic::AutomaticMail;
pub use claim_end::EndBackoff;
pub use envelope::Envelope;
pub use failure::{RecipientFailure, reply_excerpt};
pub use local::{DueCopies, LocalDelivery, LocalMessage};
pub(crate) use queue_id::reservation as queue_id_reservation;
pub use queue_id::reserve as reserve_queue_id;
