//! The method, path and types of each route of the admin API. The server's route table and the client both
//! use these declarations.
//!
//! Reading order: `declaration` (one route), `request`, `table` (all routes).

mod declaration;
pub(crate) mod request;
mod table;

pub use declaration::{Declaration, RouteId};
pub use table::*;
