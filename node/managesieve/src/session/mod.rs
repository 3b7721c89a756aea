//! The session: a state machine without I/O.

mod state;
mod step;

pub(crate) use state::State;
pub use state::{ConnectionInfo, Session};
pub use step::{LoginRefusal, ScriptRequest, ScriptResult, Step};
