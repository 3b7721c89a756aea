//! The SCIM service of each domain, below `/scim/v2/{domain}`. An identity provider sends users and groups, and
//! the planner of `sterna_node_provision` makes accounts and mail groups follow them.
//!
//! A change is made in the directory first, and stored as a resource afterwards. So a request that fails half-way
//! can be repeated. If another request has stored the resource meanwhile, the change starts again.
//!
//! Reading order: `failure`, `endpoint` (the service of one domain), `provision` (plans, rights, audit
//! log), `status` (the page Directory, the guard against mass suspensions), `groups`, `users`, `change`, `search`,
//! `routes`, `approval`.

mod approval;
mod change;
mod endpoint;
mod failure;
mod groups;
mod provision;
mod routes;
mod search;
mod status;
mod users;

pub(super) use approval::decide;
pub(super) use routes::{routes, translate_errors};
pub(super) use status::forget_domain;
