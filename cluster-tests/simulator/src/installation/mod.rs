//! An installation of Sterna in the simulated world, and what its operator sees and does.
//!
//! Reading order: `machines`, `settings`, `supervisor`, `api`, `history`, `watch`, `health`, `objects`.

mod api;
mod health;
mod history;
mod machines;
mod objects;
mod settings;
mod supervisor;
mod watch;

pub(crate) use history::{Attempt, History, Loss};
pub(crate) use machines::{Binaries, DATA, Installation, Node};
pub(crate) use objects::{DamagedObject, Place, Replica, is_body};
pub(crate) use settings::PASSWORD;
