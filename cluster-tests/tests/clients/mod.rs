//! Real mail programs against a server.

pub(crate) mod curl;
pub(crate) mod fetchmail;
pub(crate) mod getmail;
pub(crate) mod gsasl;
pub(crate) mod mbsync;
pub(crate) mod neomutt;
pub(crate) mod node;
pub(crate) mod offlineimap;
pub(crate) mod python;
pub(crate) mod radicale;
pub(crate) mod roundcube;
pub(crate) mod roundcube_filters;
pub(crate) mod sieve_connect;
pub(crate) mod smtp_source;
pub(crate) mod swaks;
pub(crate) mod transcripts;
pub(crate) mod vdirsyncer;
