//! Records what happens to each message, so that administrators can look it up (`sterna trace`).
//!
//! Reading order: [`steps`] and `origin` (what is recorded), [`Trace`] (collects steps in memory), `writer`
//! (stores them in batches), `refusal_limit` (limits how much refused mail is recorded).

pub(crate) mod origin;
mod recorder;
mod refusal_limit;
pub mod steps;
mod writer;

pub use recorder::Trace;
