//! `sterna settings`

use hyper::Method;
use sterna_node_api::SettingsChange;

use crate::cli::api_commands::ApiCommands;
use crate::cli::args::SettingsCommand;

impl ApiCommands {
    pub(in crate::cli) async fn settings(&self, command: SettingsCommand) -> anyhow::Result<()> {
        match command {
            SettingsCommand::Show => Ok(self.output.value(&self.client.get("/settings").await?)?),
            SettingsCommand::Set { default_domain, postmaster } => {
                let change = SettingsChange { default_domain, postmaster: postmaster.map(Some) };
                let changed = self.client.call(Method::PATCH, "/settings", Some(&change)).await?;
                self.changed("The settings are changed.", &changed)
            }
        }
    }
}
