//! Turns accepted messages into mailbox copies and queue entries.
//!
//! Reading order: [`envelope`] (the payload of a queue entry), [`filing`] (what scripts decide), [`expand`] (resolved addresses to recipients
//! without duplicates, pure), [`forwarding`] (what the checks mean for forwards), [`Deliverer`] (takes responsibility for a message), [`AutomaticMail`] (those that this server writes), [`journal`] (copies for archives), the reservation of queue
//! ids, [`LocalDelivery`] (copies for local accounts), the first attempt for a queued message, its handoff to the worker, the end of its
//! claim, [`redirect`] (new recipients for queued mail), [`RecipientFailure`], [`signatures`] (DKIM, for submitted mail and reports) and [`storage_reply`]
//! (SMTP replies for storage errors).

mod accept;
mod automatic;
mod claim_end;
pub mod envelope;
pub mod expand;
mod failure;
pub mod filing;
mod first_attempt;
pub mod forwarding;
pub mod group_delivery;
mod handoff;
pub mod journal;
pub mod list_bounces;
mod local;
mod queue_id;
pub mod redirect;
pub mod signatures;
pub mod storage_reply;

pub use accept::{AcceptRequest, Deliverer, DelivererParts};
pub use automatic::AutomaticMail;
pub use claim_end::EndBackoff;
pub use envelope::Envelope;
pub use failure::{RecipientFailure, reply_excerpt};
pub use local::{LoadedMessage, LocalDelivery};
pub use queue_id::reserve as reserve_queue_id;
