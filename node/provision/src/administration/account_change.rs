//! Changes the settings and passwords of an account, and suspends it.

use std::sync::Arc;
use std::time::Duration;

use sterna_gateway_delivery::inbound::outgoing_filter;
use sterna_node_api::{AccountChange, into_addresses};
use sterna_storage_directory::{
    Account, AdminRole, PasswordOrigin, Precondition, ScramKeys, TemporaryPassword, check_targets,
};
use sterna_storage_types::{Address, Result, Secret, Timestamp, boxed};

use super::actor::Actor;
use super::changed_fields::changed_fields;
use super::error::{AdminResult, InField as _};
use super::rights::check_setting_of_server;
use super::services::Administration;

/// How long a temporary password is valid.
///
/// Past the limit: a temporary password fails like any wrong one, and its sessions end.
const TEMPORARY_PASSWORD_LIFETIME: Duration = Duration::from_secs(24 * 60 * 60);

#[boxed]
impl Administration {
    /// Changes an account. A suspension ends its sessions and keeps its credentials. A change of a password by
    /// someone else lifts a block for spam.
    pub async fn change_account(
        &self,
        actor: Actor<'_>,
        address: &Address,
        mut change: AccountChange,
        precondition: Precondition,
    ) -> AdminResult<Arc<Account>> {
        let account = self.account_to_change(actor, address).await?;
        let fields = changed_fields(&change);
        self.check_change(actor, &account, &change).await?;
        let targets = into_addresses(change.forward.clone().unwrap_or_default());
        check_targets(&account.address, &targets).in_field("forward")?;
        self.check_targets(actor, &targets, &account.forward).await.in_field("forward")?;
        let networks = change.login_networks.take();
        change.login_networks = self.account_login_networks(actor, &account, networks.as_deref()).await?;
        let mut scram = Vec::new();
        let password_hash =
            self.hash_change(&account, change.password.take(), &mut scram).await.in_field("password")?;
        let temporary_hash = self
            .hash_change(&account, change.temporary_password.take(), &mut scram)
            .await
            .in_field("temporary_password")?;
        let expires = Timestamp::now().plus(TEMPORARY_PASSWORD_LIFETIME);
        let temporary_password =
            temporary_hash.map(|hash| hash.map(|hash| TemporaryPassword { hash, expires }));
        let apply = |account: &mut Account| -> Result<()> {
            if let Some(hash) = &password_hash {
                account.password_hash.clone_from(hash);
                account.password_origin = PasswordOrigin::Administrator;
            }
            if let Some(password) = &temporary_password {
                account.temporary_password.clone_from(password);
            }
            account.scram.extend(scram.iter().cloned());
            if change.shared == Some(true) && !account.shared && password_hash.is_none() {
                account.password_hash = None;
                account.password_origin = PasswordOrigin::Unknown;
            }
            account.room &= change.shared != Some(false);
            let forward = account.forward.clone();
            change.apply(account)?;
            // A list that comes with the suspension, as from a file or an import, is the former user's.
            if account.forward != forward {
                account.is_forward_chosen = !account.enabled && change.enabled.is_none();
            }
            Ok(())
        };
        let directory = self.directory.only_if(precondition);
        if change.dry_run == Some(true) {
            return Ok(directory.preview_account(account.id, &apply).await?);
        }
        let before = account.clone();
        let account = directory.update_account(account.id, apply).await?;
        tracing::info!(account = %account.address, fields, "account changed");
        // With the recovery address, a former user or an intruder would undo this change.
        if password_hash.is_some() || change.shared == Some(true) {
            self.directory.remove_recovery_address(account.id).await?;
            self.finish_password_change(&before).await;
        }
        if (password_hash.is_some() || temporary_password.is_some())
            && !actor.is_account(&account)
            && let Err(error) = outgoing_filter::lift_block(&self.queue, account.id).await
        {
            // Meaning: the storage did not answer.
            // Remedy: set the password again, or wait two hours.
            tracing::warn!(account = %account.address, %error, "cannot reset the account's spam counter");
        }
        if matches!(temporary_password, Some(Some(_))) {
            tracing::info!(account = %account.address, "temporary password created");
        }
        Ok(account)
    }

    /// Checks the values in a change, and the actor's right to change limits and logins.
    async fn check_change(
        &self,
        actor: Actor<'_>,
        account: &Account,
        change: &AccountChange,
    ) -> AdminResult<()> {
        check_setting_of_server(actor, change.setting_of_server())?;
        if change.password.is_some() || matches!(change.temporary_password, Some(Some(_))) {
            let field = if change.password.is_some() { "password" } else { "temporary_password" };
            self.check_password_reset(actor, account).await.in_field(field)?;
        }
        for (field, password) in
            [("password", &change.password), ("temporary_password", &change.temporary_password)]
        {
            if actor.is_person()
                && let Some(Some(password)) = password
            {
                self.check_chosen_password(password, &account.address, &account.name).in_field(field)?;
            }
        }
        // A shared mailbox loses its password. Made personal again, it would take the one in LDAP or SQL.
        if change.shared.is_some_and(|shared| shared != account.shared) {
            self.check_login_change(actor, account).await.in_field("shared")?;
        }
        if change.enabled == Some(false) || change.shared == Some(true) {
            self.check_role_loss(actor, account, &AdminRole::default()).await?;
        }
        Ok(change.apply(&mut account.clone())?)
    }

    /// Replaces a new password by its hash, and adds its keys to `scram`. `Some(None)` removes the password.
    async fn hash_change(
        &self,
        account: &Account,
        change: Option<Option<String>>,
        scram: &mut Vec<ScramKeys>,
    ) -> AdminResult<Option<Option<Secret<String>>>> {
        let Some(new) = change else { return Ok(None) };
        let Some(password) = new else { return Ok(Some(None)) };
        let stored = self.hash_password(&account.address, Secret::new(password)).await?;
        scram.extend(stored.scram);
        Ok(Some(Some(stored.hash)))
    }
}
