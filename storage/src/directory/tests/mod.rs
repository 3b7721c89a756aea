//! Tests of the directory on the in-memory engine: tables of resolutions, the change log, and a model.

mod administration;
mod change;
mod dkim_keys;
mod fixture;
mod groups;
mod local_replica;
mod manage;
mod many;
mod model;
mod personal_aliases;
mod rename;
mod resolve;
mod revisions;
mod scripts;
