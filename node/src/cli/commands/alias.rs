//! `sterna alias` and `sterna resolve`

use clap::Subcommand;
use sterna_node_api::client::requests;
use sterna_node_api::{AliasDetails, AliasView, TypedAddress};
use sterna_storage_types::{Address, DomainName};

use super::list_input::ListFileArgs;
use crate::cli::api_commands::ApiCommands;
use crate::cli::output::{Column, columns, must_finish};

/// `sterna alias`
#[derive(Debug, Subcommand)]
pub enum AliasCommand {
    /// Create an alias
    Add(AliasView),
    /// Create aliases from a file. The file is a table with the columns alias and targets, a Postfix map,
    /// /etc/aliases, or JSON. Existing aliases are skipped
    Import(ListFileArgs),
    /// List the aliases of one domain, or of all
    List {
        /// Domain name
        domain: Option<DomainName>,
    },
    /// Show an alias
    Show {
        /// Address of the alias
        address: Address,
    },
    /// Replace the targets of an alias, or name those that may send as it
    Set {
        /// Address of the alias
        address: Address,
        /// Addresses that receive its mail
        #[arg(required_unless_present_any = ["send_as", "no_send_as"], value_delimiter = ',')]
        targets: Vec<TypedAddress>,
        /// Those of several targets that may send as the alias. A sole target always may
        #[arg(long, value_name = "ADDRESS", value_delimiter = ',')]
        send_as: Vec<TypedAddress>,
        /// Let none of several targets send as the alias
        #[arg(long, conflicts_with = "send_as")]
        no_send_as: bool,
    },
    /// Delete an alias
    Delete {
        /// Address of the alias
        address: Address,
    },
}

const ALIAS_COLUMNS: &[Column<AliasDetails>] = columns![
    "ALIAS": address,
    "TARGETS": targets,
];

impl ApiCommands {
    pub(in crate::cli) async fn alias(&self, command: AliasCommand) -> anyhow::Result<()> {
        match command {
            AliasCommand::Add(new) => {
                let was_relayed = self.is_relayed(&new.address).await;
                let made = self.client.send(&requests::create_alias(&new)).await?;
                if was_relayed {
                    self.warn_of_taken_lists(&[new.address.to_string().as_str()])?;
                }
                self.changed(&format!("Alias {} is created.", new.address), &made)?;
                self.warn_of_missing(&new.targets).await
            }
            AliasCommand::Import(given) => must_finish(self.import_aliases(&given).await),
            AliasCommand::List { domain } => self.list(domain, requests::aliases, ALIAS_COLUMNS).await,
            AliasCommand::Show { address } => self.show(&requests::alias(&address)).await,
            AliasCommand::Set { address, targets, send_as, no_send_as } => {
                let mut request = requests::set_alias(&address, &targets);
                if no_send_as || !send_as.is_empty() {
                    if !targets.is_empty() {
                        self.client.send(&request).await?;
                    }
                    request = requests::set_alias_senders(&address, &send_as);
                }
                self.change(&request, &format!("Alias {address} is changed.")).await?;
                self.warn_of_missing(&targets).await
            }
            AliasCommand::Delete { address } => {
                self.change(&requests::delete_alias(&address), &format!("Alias {address} is deleted.")).await
            }
        }
    }

    pub(in crate::cli) async fn resolve(&self, address: &Address) -> anyhow::Result<()> {
        self.show(&requests::resolve(&address.to_string())).await
    }
}
