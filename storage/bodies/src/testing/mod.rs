//! Test support: a body store with its parts, and an object store that can be made to fail.

#![allow(missing_docs, reason = "only tests use these items")]

pub mod faults;
mod fixture;

pub use fixture::{DOMAIN, Fixture, config, noise, owner, read, read_many, read_whole, wanted};
