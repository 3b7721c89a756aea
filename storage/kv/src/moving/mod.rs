//! Changes the engine of running nodes (`docs/develop/decisions/0028`).
//!
//! `record` is the stored phase of a move, and `engine` obeys it. The copying is in `storage/transfer`.

mod engine;
mod record;

pub use engine::MovingEngine;
pub use record::{DatabaseRole, MoveRecord, Phase};
