//! `sterna doctor`: compares the DNS records of domains with the required records, and checks the mail hosts
//! from the point of view of other mail servers.
//!
//! Reading order: [`Finding`] is one result; `domain` checks the zone of a domain, `dkim_keys` its
//! keys, `open_addresses` its groups, aliases and forwards, `journal` its archive, `old_server` the accounts that have yet to
//! move, `relay` checks a domain
//! that relays its mail, `transport_policy` its MTA-STS policy during a move, and `web` checks the pages that a
//! domain serves by HTTPS. `host` checks a mail host,
//! `strict` and `tls_ports` check the host's TLS, and `blocklists` looks up the host's addresses. `server`
//! checks the state that the server reports, `bodies` reads a few bodies, `machine` checks certificates, disk
//! and clock, and `caa` checks whether certificates can be issued. `order_states` reports their orders.
//! `tokens` checks the expiry of API tokens, `damage` the record of damage, `time_zones` their age, and `ceilings`
//! the fixed limits. `companies` points to domains that could be joined, and `protection` to filters that are missing.
//! `configuration` compares the settings of the nodes. [`Checker`] combines these checks.
//! [`Doctor`] runs all checks and stores the result, `history` compares that result with the result of the
//! previous run, and `schedule` starts a run each day.

mod backups;
mod blocklists;
mod bodies;
mod caa;
mod ceilings;
mod checker;
mod companies;
mod configuration;
mod damage;
mod dkim_keys;
mod domain;
mod domain_move;

mod history;
mod host;
mod journal;
mod lookup;
mod machine;
mod old_server;
mod open_addresses;
mod order_states;
mod phishing;
mod protection;
mod relay;
mod schedule;
mod server;
mod service;
mod strict;
mod sync;
#[cfg(test)]
mod tests;
mod time_zones;
mod tls_ports;
mod tokens;
mod transport_policy;
mod web;

pub use backups::{check_backups, check_safekeeping};
pub use bodies::{are_orphans_announced, check_bodies, check_erasure};
pub use caa::DOCTOR_PARALLEL;
pub use ceilings::Ceiling;
pub use checker::{CheckSettings, Checker};
pub use companies::check_companies;
pub use configuration::{
    certificate_summary, check_configuration, config_differences, last_readable_config, overrides_cluster,
};
pub use damage::check_damage;
pub use dkim_keys::{check_key_task, shows_pending_key};
pub use domain_move::check_domain_move;
pub use history::Tally;
pub use journal::check_journal;
pub use lookup::{addresses, mail_hosts};
pub use old_server::check_old_server;
pub use open_addresses::{check_leavers, check_open_aliases, check_open_groups};
pub use order_states::{OrderStates, order_check};
pub use phishing::without_phishing_checks;
pub use protection::{Protection, check_protection};
pub use schedule::daily_workers;
pub use schedule::describe_metrics;
pub use server::{check_digests, check_hand_over, check_hourly_limit, check_server, check_versions};
pub use service::DOCTOR_PAGE_SUBJECTS;
pub use service::{Doctor, Installation, ProblemChanges};
pub use sterna_node_api::finding::{Finding, RECORDS, SERVER, State};
pub use strict::check_tls;
pub use sync::check_sync;
pub use time_zones::check_time_zones;
pub use tokens::check_tokens;
