//! `sterna account sessions`, `logins` and `identity`, and the revocation of all credentials.

use clap::Args;
use sterna_node_api::client::requests;
use sterna_node_api::{BrowserSessionView, RecentLoginView};
use sterna_storage_types::Address;

use crate::cli::api_commands::ApiCommands;
use crate::cli::output::{Column, columns, shown};

/// `sterna account sessions`
#[derive(Debug, Args)]
pub struct SessionsArgs {
    /// Address of the account
    pub address: Address,
    /// End the session with this id
    #[arg(long, value_name = "ID", conflicts_with = "end_all")]
    pub end: Option<String>,
    /// End all sessions in browsers, and disconnect all mail programs
    #[arg(long)]
    pub end_all: bool,
}

const SESSION_COLUMNS: &[Column<BrowserSessionView>] = columns![
    "ID": id,
    "LOGGED IN": created,
    "FROM": source,
    "BROWSER": client,
];

const LOGIN_COLUMNS: &[Column<RecentLoginView>] = columns![
    "LAST LOGIN": at,
    "PROTOCOL": protocol,
    "FROM": source,
    "WITH" => |login| shown(&login.credential).replace('_', " "),
    "APP PASSWORD": app_password_name,
];

impl ApiCommands {
    pub(super) async fn sessions(&self, arguments: SessionsArgs) -> anyhow::Result<()> {
        let SessionsArgs { address, end, end_all } = arguments;
        if let Some(id) = end {
            self.change(&requests::end_session(&address, &id), "The session has ended.").await
        } else if end_all {
            let text =
                format!("All sessions of {address} have ended. Programs with a valid password log in again.");
            self.change(&requests::end_sessions(&address), &text).await
        } else {
            self.show_all(&requests::sessions(&address), SESSION_COLUMNS).await
        }
    }

    pub(super) async fn revoke_all(&self, address: &Address) -> anyhow::Result<()> {
        self.client.send(&requests::revoke_credentials(address)).await?;
        Ok(self
            .output
            .say("Its app passwords, API tokens, recovery address and temporary password are deleted.")?)
    }

    /// Names the credentials that work whatever the account's password is. The caller may lack the right to list them.
    pub(super) async fn warn_of_credentials(&self, address: &Address) -> anyhow::Result<()> {
        let passwords = self.client.list(&requests::app_passwords(address)).await.unwrap_or_default();
        let tokens = self.client.list(&requests::tokens(address)).await.unwrap_or_default();
        let names = passwords.into_iter().map(|one| one.name).chain(tokens.into_iter().map(|one| one.name));
        let names: Vec<String> = names.collect();
        if !names.is_empty() {
            self.output.warn(format!(
                "these app passwords and API tokens stay, unless you add --revoke-all: {names:?}"
            ))?;
        }
        Ok(())
    }

    pub(super) async fn identity(&self, address: &Address, reset: bool) -> anyhow::Result<()> {
        if !reset {
            return self.show(&requests::identity(address)).await;
        }
        let text = format!("The next login with a token binds {address} again.");
        self.change(&requests::reset_identity(address), &text).await
    }

    pub(super) async fn logins(&self, address: &Address) -> anyhow::Result<()> {
        self.show_all(&requests::logins(address), LOGIN_COLUMNS).await
    }
}
