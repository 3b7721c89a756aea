//! The session: a state machine without I/O.

mod state;
mod step;

pub use state::Session;
pub(crate) use state::State;
pub use step::{ScriptRequest, ScriptResult, Step};
pub use sterna_node_driver::{ConnectionInfo, LoginRefusal};
