//! `sterna doctor`: compares the DNS records of domains with those that they need, and looks at the mail hosts as other
//! mail servers do.
//!
//! Reading order: [`Finding`] is one result; `domain` checks the zone of a domain, `relay` that of a domain that relays
//! its mail, `web` what it serves by HTTPS, `host` a mail host, `strict` and `tls_ports` its TLS, `blocklists` its
//! addresses, `server` what the server says of itself, `machine` its certificates, disk and clock, `caa` whether it can get
//! certificates; [`Checker`] combines them. [`Doctor`] runs all checks and stores the result, `history` compares it
//! with earlier ones, `schedule` starts it each day.

mod blocklists;
mod caa;
mod checker;
mod domain;
mod finding;
mod history;
mod host;
mod lookup;
mod machine;
mod relay;
mod schedule;
mod server;
mod service;
mod strict;
#[cfg(test)]
mod tests;
mod tls_ports;
mod web;

pub use checker::{CheckSettings, Checker};
pub use finding::{Finding, RECORDS, SERVER, State};
pub use history::Tally;
pub use lookup::mail_hosts;
pub(crate) use schedule::{describe_metrics, run_daily};
pub use server::{check_server, check_versions};
pub use service::{Doctor, Installation};
pub use strict::check_tls;
