//! Runs the real server binary with real clients, and injects faults between the processes.
//!
//! Nothing here shares a parser with the server: the clients are external programs, or [`line_client`] if no
//! program does what a test needs. A failure panics with the source location and the server's log.

pub mod admin_api;
pub mod azurite;
pub mod background;
pub mod binary;
pub mod bind;
pub mod browser;
pub mod browser_script;
pub mod bulk_mail;
pub mod certificates;
pub mod cluster;
pub mod counts;
pub mod crash_writer;
pub mod data_copy;
pub mod dav_client;
pub mod delay_proxy;
pub mod distant_bucket;
pub mod dns;
pub mod dovecot;
pub mod exim;
pub mod fake_clock;
pub mod faulty_disk;
pub mod garage;
pub mod haproxy;
pub mod host;
pub mod identity_provider;
pub mod jmap_client;
pub mod knot;
pub mod limited_proxy;
pub mod line_client;
pub mod mail_filter;
pub mod mail_host;
pub mod many_connections;
pub mod mock_source;
pub mod needs;
pub mod network_faults;
pub mod on_foundationdb;
pub mod openldap;
pub mod pebble;
pub mod policy_host;
pub mod probe_client;
pub mod process;
pub mod programs;
pub mod relay_host;
pub mod s3;
pub mod scratch_machine;
pub mod server;
pub mod signed_dns;
pub mod smtp_sink;
pub mod sql_server;
pub mod store_clock;
pub mod test_env;
pub mod trace_collector;
pub mod transcript;
pub mod virtual_network;
pub mod webmail;
pub mod wide_cluster;
pub mod worst_cases;
pub mod xml_tree;

pub use sterna_require::{require, skips};
