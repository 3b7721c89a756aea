//! The HTTP port serves the admin API, the console, JMAP and the health checks. The command line sends all
//! its requests to this API. The monitoring port serves the health checks and the metrics.
//!
//! Reading order: `subjects` and `state`, `caller` (rights of the caller), `session` (logins of accounts),
//! `confirmation` (who may create credentials), `auth`, `documented_json`, `extract`, `entity_tag`, `error`,
//! `problem`, `reply` and `progress` (requests and replies), `describe` (what a handler's types say about its
//! route), `api` (handlers, one file per resource), `routes` (expands the rows of all routes), `access`, `cost`,
//! `metering`, `views` and `mail_access` (the layers that enforce the table and the budget), `openapi` (the description
//! of all routes), `health`, `metrics`, `mail_settings` (what the webmail may call), `router`, `audit` (logs each
//! change with its author), `recorded_changes` (values before and after a change), `server` (connections).

mod access;
mod admission;
mod api;
mod api_token;
mod audit;
pub mod auth;
mod author;
mod boxed_handler;
mod caller;
mod confirmation;
mod cost;
mod describe;
mod documented_json;
mod entity_tag;
mod error;
mod extract;
mod health;
mod mail_access;
mod mail_settings;
mod metering;
mod metrics;
pub mod openapi;
mod owner_notices;
mod password_page;
mod problem;
mod progress;
mod provisioning;
mod qr_code;
mod recorded_changes;
mod recovery;
mod reply;
mod router;
mod routes;
mod scim;
mod second_factor;
mod server;
mod session;
mod state;
mod subjects;
#[cfg(test)]
mod tests;
mod views;
mod write_timeout;

pub use api::flow::limit_notices::limit_notice_worker;
pub use api::installation::checks::CheckedInstallation;
pub use metering::ADMIN_REQUEST_OCTETS;
pub use provisioning::provisioner;
pub use recovery::Recovery;
pub use router::{dav_routes, jmap_routes, password_routes, public_routes, scim_routes, webmail_routes};
pub use server::serve_routes;
pub use server::{EarlyApi, handler, monitoring_handler};
pub use state::{ApiServices, ApiState, RegionState};
pub use subjects::{Logs, Maintenance, PublicEndpoints};
