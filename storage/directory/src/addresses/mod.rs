//! Aliases, the resolution of addresses, and searches for addresses and for what refers to them.

pub(crate) mod addressees;
pub(crate) mod alias;
pub(crate) mod alias_index;
pub(crate) mod former_places;
pub(crate) mod occupants;
pub(crate) mod personal_alias;
pub(crate) mod prefix_search;
pub(crate) mod references;
pub(crate) mod resolve;
pub(crate) mod sending_addresses;
