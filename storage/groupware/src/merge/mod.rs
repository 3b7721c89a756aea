//! Merges what an account has changed in a former primary region. `gap` lists and reads those changes, `apply` decides
//! about each, and `run` goes through them.

mod apply;
mod gap;
mod run;

pub use run::MergedHome;
