//! The command line. Most commands are clients of the admin API. Commands that must work without a running
//! server, such as `check`, `migrate`, `restored` and `cluster init`, do their work in this process.
//!
//! Reading order: [`Cli`] (arguments), `api_client`, `output` (tables, JSON, progress), `password` (reads
//! passwords, which are never passed as arguments), and [`run()`], which dispatches to the commands.

// The doc comments of arguments and subcommands are the text of `--help`.
#![allow(rustdoc::broken_intra_doc_links, rustdoc::invalid_html_tags, reason = "help texts are not Markdown")]

mod api_client;
mod api_commands;
mod command_line;
mod commands;
mod config_file;
mod consent;
mod data_owner;
mod dead_ends;
mod directory_state;
mod dispatch;

mod file_checks;
mod help;
mod hints;
mod last_administrator;
mod login;
mod mail_export;
mod mail_import;
mod node_only;
mod old_server;
mod output;
mod password;
mod progress_bar;
mod references;
mod rejected_lines;
mod saved_login;
mod setup;
mod table_layout;

pub use command_line::{Cli, Command};
pub use commands::salvage::SalvagedWithLosses;
pub(crate) use config_file::DEFAULT_CONFIG;
pub use config_file::GlobalOptions;
pub use data_owner::assume_owner;
pub use dispatch::run;
pub use hints::parse;
pub use output::{complete_json, is_closed_pipe, print_error};
