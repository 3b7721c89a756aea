//! Changes the engine of running nodes (`docs/develop/decisions.md#migration`).
//!
//! `record` is the stored phase of a move, and `engine` obeys it. The copying is in `storage/transfer`.

mod engine;
pub(crate) mod record;

pub use engine::MovingEngine;
pub use record::{COPY_PROGRESS, DatabaseRole, MOVES, MoveRecord, Phase};
