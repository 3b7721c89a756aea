//! Everything that a node serves over HTTP beside JMAP: the admin API, the console, the metrics and the
//! public pages. Also the services behind them: checks, certificate orders and scheduled backups.

pub mod acme;
pub mod backups;
pub mod client_setup;
pub mod console;
pub mod dkim;
pub mod doctor;
pub mod folder_access;
pub mod host_records;
pub mod http;
pub mod list_pages;
pub mod mail_imports;
pub mod metrics;
pub mod tls_policy;
pub mod webhooks;
pub mod zone;
