//! Delivers the messages that the writes of meetings leave in an account's outbox.

mod outbox;
mod task;

pub(crate) use task::Task;
