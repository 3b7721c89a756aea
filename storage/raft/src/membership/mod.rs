//! Members of a group: changes, and recovery after the loss of a majority.

pub(crate) mod change;
mod offline_group;
pub mod promotion;
pub mod quorum_loss;
pub mod survivor_data;
