//! Tests of the directory on the in-memory engine. They cover address resolution and the change log, and
//! compare the directory with a naive model.

mod administration;
mod change;
mod configuration;
mod dkim_keys;
mod fixture;
mod group_deletion;
mod groups;
mod keys;
mod listing;
mod local_replica;
mod logos;
mod manage;
mod many;
mod model;
mod old_server;
mod personal_aliases;
mod recovery;
mod referrers;
mod rename;
mod resolve;
mod restored_rights;
mod revisions;
mod scripts;
mod settings;
