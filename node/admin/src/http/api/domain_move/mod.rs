//! Handlers that start, show and control the move of a domain.

pub(crate) mod control;
mod ownership;
mod passwords;
pub(crate) mod start;
pub(crate) mod status;
pub(crate) mod switch;
