//! `sterna account sessions`, `logins`, `identity` and `paused`, and the reset of a stolen account.

use clap::Args;
use serde_json::{Value, json};
use sterna_node_api::client::requests;
use sterna_node_api::{BrowserSessionView, PauseDecision, PausedView, RecentLoginView, SecureRequest};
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

/// `sterna account paused`
#[derive(Debug, Args)]
pub struct PausedArgs {
    /// Address of the account
    pub address: Address,
    /// Put the item with this id in force again
    #[arg(long, value_name = "ID", conflicts_with = "delete")]
    pub confirm: Option<String>,
    /// Delete the item with this id
    #[arg(long, value_name = "ID")]
    pub delete: Option<String>,
}

const PAUSED_COLUMNS: &[Column<PausedView>] = columns![
    "ID": id,
    "KIND": kind,
    "NAME": name,
    "TO": to,
];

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

    /// Secures a stolen account, and returns the response and lines with what it has found. Without `password`, the
    /// account keeps its second factor.
    pub(super) async fn secure(
        &self,
        address: &Address,
        password: Option<String>,
    ) -> anyhow::Result<(Value, Vec<String>)> {
        let request = match password {
            Some(password) => requests::secure_account(address, &SecureRequest { password }),
            None => requests::revoke_credentials(address),
        };
        let response = self.client.send(&request).await?;
        let found = &response.what;
        let mut lines = vec![
            "Its sessions have ended. Its app passwords, API tokens, recovery address and temporary password are deleted."
                .to_owned(),
        ];
        lines.extend(found.app_passwords.iter().map(|name| format!("Deleted: app password {name:?}")));
        lines.extend(found.tokens.iter().map(|name| format!("Deleted: API token {name:?}")));
        lines.extend(found.recovery_address.iter().map(|to| format!("Deleted: recovery address {to}")));
        lines.extend(found.second_factor.then(|| "Deleted: second factor".to_owned()));
        for PausedView { kind, name, to, .. } in &found.paused {
            let name = if name.is_empty() { String::new() } else { format!(" {name:?}") };
            let to =
                if to.is_empty() { String::new() } else { format!(" to {}", to.join(", ").escape_debug()) };
            lines.push(format!("Paused until the owner confirms it: {}{name}{to}", shown(kind)));
        }
        lines.push(format!("Queued and scheduled messages on hold: {}", found.held_messages));
        if found.held_messages > 0 {
            lines.push(
                "Review them with `sterna queue list --state held`, and release or cancel them. `--sender ADDRESS` selects \
                 what the account has sent, also through lists. A held forward may be the only copy of its message."
                    .to_owned(),
            );
        }
        Ok((json!(response), lines))
    }

    pub(super) async fn paused(&self, arguments: PausedArgs) -> anyhow::Result<()> {
        let PausedArgs { address, confirm, delete } = arguments;
        let text = if confirm.is_some() { "It is in force again." } else { "It is deleted." };
        let Some(id) = confirm.clone().or(delete) else {
            return self.show_all(&requests::paused(&address), PAUSED_COLUMNS).await;
        };
        let decision = PauseDecision { id, confirm: confirm.is_some(), password: None, code: None };
        self.change(&requests::decide_paused(&address, &decision), text).await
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
