//! The description of the API in OpenAPI 3.1. It is derived from the types of the handlers, so that it always
//! matches the handlers.
//!
//! Reading order: `describe` (describes one route from its handler's types), `document` (combines all
//! routes).

pub(in crate::http) mod describe;
mod document;

pub use document::document;
