//! An installation of Sterna in the simulated world, and what its operator sees and does.
//!
//! Reading order: `machines`, `settings`, `supervisor`, `api`, `history`, `watch`, `health`.

mod api;
mod health;
mod history;
mod machines;
mod settings;
mod supervisor;
mod watch;

pub(crate) use history::{Attempt, History, Loss};
pub(crate) use machines::{Binaries, DATA, Installation, Node};
pub(crate) use settings::PASSWORD;
