//! Starts, runs and stops a node.

mod api_state;
mod background;
mod backup_region;
pub(crate) mod cleanup;
mod client_admission;
mod closable_port;
mod configuration;
pub mod context;
mod core_dumps;
mod formerly_held;
mod groupware;
mod judge;
pub(crate) mod listeners;
mod logins;
mod mail_delivery;
mod monitoring;
pub mod node;
mod noted_losses;
mod old_copy;
pub(crate) mod open_files;
pub mod recovery;
pub mod salvage;
pub mod sendmail;
mod service_manager;
mod services;
pub mod shortened_stores;
mod tls_files;

pub mod migrate;
pub mod telemetry;
