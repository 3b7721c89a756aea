//! Members of a group: changes, history, and recovery after the loss of a majority.

pub(crate) mod change;
pub(crate) mod history;
mod offline_group;
pub mod quorum_loss;
pub mod survivor_data;
pub(crate) mod voters;
