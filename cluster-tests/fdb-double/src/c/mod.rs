//! The C functions of FoundationDB that the Rust bindings call. Read [`types`] (conversions) first; the other
//! files each cover one kind of handle. All `unsafe` code of the double is here.

mod database;
mod future;
mod network;
mod transaction;
pub(crate) mod types;
