//! Warns when a command has left the server without an administrator. The server refuses that to accounts, but not to
//! the admin token. Also foresees that refusal in a dry run of `sterna apply`.

use sterna_node_api::client::requests;
use sterna_node_api::{AdministratorView, RoleView};
use sterna_node_provision::plan::{Action, Kind, Step};
use sterna_storage_types::Address;

use super::api_commands::ApiCommands;
use super::command_line::Command;
use super::commands::account::AccountCommand;
use super::commands::domain::DomainCommand;

/// Administrators, oldest first, among which one of the whole server is looked for before a command.
const FIRST_ADMINISTRATORS: usize = 100;

impl ApiCommands {
    /// Returns whether the command can remove an administrator of the server, and there is one.
    pub(super) async fn endangers_administrator(&self, command: &Command) -> bool {
        let can_remove = matches!(
            command,
            Command::Apply(_)
                | Command::Domain(DomainCommand::Set(_) | DomainCommand::Delete { .. })
                | Command::Account(
                    AccountCommand::Set { .. }
                        | AccountCommand::Role(_)
                        | AccountCommand::Rename { .. }
                        | AccountCommand::Delete { .. }
                )
        );
        can_remove && self.has_administrator(FIRST_ADMINISTRATORS).await == Some(true)
    }

    /// Warns if no administrator of the server can log in.
    pub(super) async fn warn_without_administrator(&self) -> anyhow::Result<()> {
        for limit in [FIRST_ADMINISTRATORS, usize::MAX] {
            if self.has_administrator(limit).await != Some(false) {
                return Ok(());
            }
        }
        Ok(self.output.warn(
            "Warning: no administrator of the server can log in now. `sterna account role ADDRESS --whole-server \
             --mail-access` appoints one.",
        )?)
    }

    /// Warns if the steps take the caller's rights, and leave them to no other account.
    pub(super) async fn warn_of_own_lockout(&self, steps: &[Step]) -> anyhow::Result<()> {
        // The admin token has no session.
        let Ok(own) = self.client.send(&requests::session()).await else { return Ok(()) };
        let loses = |address: &Address| steps.iter().any(|step| takes_rights(step, address));
        let is_whole = |role: &RoleView| role.server && role.mail_access != Some(false);
        let remains = |one: &AdministratorView| {
            one.active
                && (is_whole(&one.role) || one.provider_role.iter().any(is_whole))
                && !loses(&one.address)
        };
        if loses(&own.address) && !self.client.list(&requests::administrators()).await?.iter().any(remains) {
            self.output.warn(
                "Warning: you are the last administrator with these rights, so the server will refuse to take them: \
                 grant them to another account first.",
            )?;
        }
        Ok(())
    }

    /// Returns `None` if the list cannot be read, as with the token of a domain's administrator.
    async fn has_administrator(&self, limit: usize) -> Option<bool> {
        let listed = self.client.list_first(&requests::administrators(), limit).await.ok()?;
        let is_of_server = |one: &AdministratorView| {
            one.role.server || one.provider_role.as_ref().is_some_and(|role| role.server)
        };
        Some(listed.iter().any(|one| one.active && is_of_server(one)))
    }
}

/// Returns whether a step keeps an account from administering the server with `mail_access`.
fn takes_rights(step: &Step, address: &Address) -> bool {
    let is_meant = match step.kind {
        Kind::Account => step.name.eq_ignore_ascii_case(&address.to_string()),
        Kind::Domain => step.name == address.domain().as_str(),
        _ => false,
    };
    is_meant
        && (step.action == Action::Delete
            || step.fields.iter().any(|field| match field.name.as_str() {
                "enabled" => field.new == false,
                "shared" => field.new == true,
                "role" => field.new["server"] != true || field.new["mail_access"] == false,
                _ => false,
            }))
}
