//! `sterna search`

use clap::Subcommand;
use sterna_node_api::MailboxIndexView;
use sterna_node_api::client::requests;
use sterna_storage_types::Address;

use super::mail_search::MailSearchCommand;
use crate::cli::api_commands::ApiCommands;
use crate::cli::output::{Column, columns};

/// `sterna search`
#[derive(Debug, Subcommand)]
pub enum SearchCommand {
    /// A search across accounts.
    #[command(flatten)]
    Mail(MailSearchCommand),
    /// Show how much of an account's mail is indexed, or how many mailboxes are waiting for indexing
    Status {
        /// Address of the account
        account: Option<Address>,
    },
    /// Rebuild the index. Searches find the same messages meanwhile
    Rebuild {
        /// Address of the account
        #[arg(required_unless_present = "all")]
        account: Option<Address>,
        /// Rebuild the index of all accounts
        #[arg(long, conflicts_with = "account")]
        all: bool,
    },
}

const COLUMNS: &[Column<MailboxIndexView>] = columns![
    "MAILBOX": mailbox,
    "MESSAGES": messages,
    "INDEXED": indexed,
    "UP TO UID": indexed_uid,
    "PARTS": parts,
    "OCTETS": octets,
];

impl ApiCommands {
    pub(in crate::cli) async fn search(&self, command: SearchCommand) -> anyhow::Result<()> {
        match command {
            SearchCommand::Mail(command) => self.mail_search(command).await,
            SearchCommand::Status { account: Some(address) } => {
                let index = self.client.send(&requests::index(&address)).await?;
                if self.output.json {
                    return Ok(self.output.value(&index)?);
                }
                Ok(self.output.table(&index.items, COLUMNS)?)
            }
            SearchCommand::Status { account: None } => self.show(&requests::indexing()).await,
            SearchCommand::Rebuild { account, .. } => {
                let request =
                    account.as_ref().map_or_else(requests::rebuild_indexes, requests::rebuild_index);
                self.client.send(&request).await?;
                Ok(self.output.say("The index will be rebuilt.")?)
            }
        }
    }
}
