//! `sterna metadata`

use clap::Subcommand;
use serde_json::json;
use sterna_node_api::TableSizeView;
use sterna_node_api::client::requests;

use crate::cli::api_commands::ApiCommands;
use crate::cli::output::{Column, columns};

/// `sterna metadata`
#[derive(Debug, Clone, Copy, Subcommand)]
pub enum MetadataCommand {
    /// Read all metadata, and show the size of each table before compression
    Size,
}

const TABLE_COLUMNS: &[Column<TableSizeView>] = columns![
    "TABLE": name,
    "KEYS": keys,
    "SIZE": octets,
    "IN KEYS": key_octets,
];

impl ApiCommands {
    pub(in crate::cli) async fn metadata_size(&self) -> anyhow::Result<()> {
        let size = self.follow(&requests::metadata_size(), "keys").await?;
        if self.output.json {
            return Ok(self.output.value(&size)?);
        }
        self.output.value(&json!({ "octets": size.octets }))?;
        self.output.say("")?;
        Ok(self.output.table(&size.tables, TABLE_COLUMNS)?)
    }
}
