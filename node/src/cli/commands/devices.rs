//! `sterna account sessions`, `logins` and `identity`, and the revocation of all credentials.

use sterna_storage_types::Address;

use super::account::at_account;
use crate::cli::api_client::percent_encode;
use crate::cli::api_commands::ApiCommands;
use crate::cli::args::SessionsArgs;
use crate::cli::output::{Column, cell};

const SESSION_COLUMNS: &[Column] = &[
    ("ID", |session| cell(session, "id")),
    ("LOGGED IN", |session| cell(session, "created")),
    ("FROM", |session| cell(session, "source")),
    ("BROWSER", |session| cell(session, "client")),
];

const LOGIN_COLUMNS: &[Column] = &[
    ("LAST LOGIN", |login| cell(login, "at")),
    ("PROTOCOL", |login| cell(login, "protocol")),
    ("FROM", |login| cell(login, "source")),
    ("WITH", |login| cell(login, "credential").replace('_', " ")),
    ("APP PASSWORD", |login| cell(login, "app_password_name")),
];

impl ApiCommands {
    pub(super) async fn sessions(&self, arguments: SessionsArgs) -> anyhow::Result<()> {
        let SessionsArgs { address, end, end_all } = arguments;
        let path = format!("{}/sessions", at_account(&address));
        if let Some(id) = end {
            let result = self.client.delete(&format!("{path}/{}", percent_encode(id))).await?;
            self.changed("The session has ended.", &result)
        } else if end_all {
            let text =
                format!("All sessions of {address} have ended. Programs with a valid password log in again.");
            self.changed(&text, &self.client.delete(&path).await?)
        } else {
            Ok(self.output.table(&self.client.list_all(&path).await?, SESSION_COLUMNS)?)
        }
    }

    pub(super) async fn revoke_all(&self, address: &Address) -> anyhow::Result<()> {
        self.client.delete(&format!("{}/credentials", at_account(address))).await?;
        Ok(self.output.say("Its app passwords, API tokens and temporary password are deleted.")?)
    }

    pub(super) async fn identity(&self, address: &Address, reset: bool) -> anyhow::Result<()> {
        let path = format!("{}/identity", at_account(address));
        if !reset {
            return Ok(self.output.value(&self.client.get(&path).await?)?);
        }
        let text = format!("The next login with a token binds {address} again.");
        self.changed(&text, &self.client.delete(&path).await?)
    }

    pub(super) async fn logins(&self, address: &Address) -> anyhow::Result<()> {
        let path = format!("{}/logins", at_account(address));
        Ok(self.output.table(&self.client.list_all(&path).await?, LOGIN_COLUMNS)?)
    }
}
