//! Users of one server that do not trust each other (invariant I9).

mod admin_rights;
mod command_line;
mod delivery;
mod fairness;
mod imap;
mod imports;
mod jmap;
mod jmap_costs;
mod jmap_sharing;
mod nested_json;
mod scripts;
mod sessions;
