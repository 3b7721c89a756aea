//! Creates, renames, deletes and restores accounts.

use std::sync::Arc;

use sterna_gateway_login::LoginError;
use sterna_node_api::NewAccountView;
use sterna_storage_directory::{
    Account, AdminRole, NewAccount, PasswordOrigin, Placement, Precondition, Reference, ReferenceKind,
    check_display_name, held_error,
};
use sterna_storage_mail::mailstore::AccountAfterLoss;
use sterna_storage_types::{AccountId, Address, DomainName, Error, Result, Secret, boxed};

use super::actor::Actor;
use super::error::{AdminError, AdminResult, Cause, InField as _};
use super::passwords::check_hash;
use super::services::Administration;
use crate::account_mail::{exceeds_domain_quota, settle};

/// An account that has got or given up an address.
pub struct ReferencedAccount {
    /// The account after the change, or before its deletion.
    pub account: Arc<Account>,
    /// What refers to that address, in all domains. The change is made even if this search has failed.
    pub references: Result<Vec<Reference>>,
}

#[boxed]
impl Administration {
    /// Creates an account with its mailboxes.
    pub async fn create_account(
        &self,
        actor: Actor<'_>,
        given: NewAccountView,
    ) -> AdminResult<ReferencedAccount> {
        let NewAccountView { address, name, password, password_hash, quota_octets, shared, on_old_server } =
            given;
        let address = address.into_inner();
        self.check_domain(actor, address.domain()).await.in_field("address")?;
        check_display_name(&name).in_field("name")?;
        // It would add a recipient to the relay domain.
        if on_old_server == Some(true) && !actor.has_mail_access() {
            return Err(AdminError::forbidden("on_old_server needs the right mail_access"));
        }
        let password_origin = match (&password, &password_hash) {
            (None, None) => PasswordOrigin::Unknown,
            _ if !actor.has_mail_access() => PasswordOrigin::Helpdesk,
            (Some(_), _) => PasswordOrigin::Administrator,
            // A hash usually comes from the user's former server.
            (None, Some(_)) => PasswordOrigin::Unknown,
        };
        let (password_hash, scram) = match (password, password_hash) {
            (Some(_), Some(_)) => {
                return Err(AdminError::invalid("give either password or password_hash, not both")
                    .in_field("password_hash"));
            }
            (Some(password), None) => {
                if actor.is_person() {
                    self.check_chosen_password(&password, &address, &name).in_field("password")?;
                }
                let stored =
                    self.hash_password(&address, Secret::new(password)).await.in_field("password")?;
                (Some(stored.hash), stored.scram.into_iter().collect())
            }
            (None, hash) => (check_hash(hash)?, Vec::new()),
        };
        let new = NewAccount {
            name,
            password_hash,
            password_origin,
            quota_octets,
            shared,
            scram,
            placement: Placement::ByDomain.or_chosen(on_old_server),
            ..NewAccount::at(address)
        };
        let mailboxes = |id, domain| self.mail.init_account(id, domain);
        let field = if shared && new.password_hash.is_some() { "shared" } else { "address" };
        let account = self.directory.create_account(new, mailboxes).await.in_field(field)?;
        tracing::info!(account = %account.address, "account created");
        // The console shows the sorted list next. Programs do not wait for the index.
        if actor.session().is_some() {
            self.mail.account_index().add_now(account.id).await;
        }
        let references = self.directory.references_to(account.domain, &account.address).await;
        Ok(ReferencedAccount { account, references })
    }

    /// Gives an account a new address. Finds the references to the old one only if the account leaves its domain.
    /// Those in groups are the places that it has lost.
    pub async fn rename_account(
        &self,
        actor: Actor<'_>,
        old: &Address,
        new: &Address,
        precondition: Precondition,
    ) -> AdminResult<ReferencedAccount> {
        self.check_domain(actor, new.domain()).await.in_field("address")?;
        self.check_domain(actor, old.domain()).await?;
        let mut lost = Vec::new();
        let mut must_revoke = false;
        // The directory reports an account that does not exist.
        if self.directory.account_by_address(old).await?.is_some() {
            let account = self.account_to_change(actor, old).await?;
            // In LDAP or SQL, the address decides whose password applies.
            self.check_login_change(actor, &account).await?;
            if new.domain() != account.address.domain() {
                // Another customer would see the hold, and the first one would lose the mail that it keeps.
                if let Some(to) = self.directory.domain(new.domain()).await?
                    && self.directory.separates(account.domain, to.id)
                {
                    self.check_not_held(&account).await?;
                }
                self.check_move_loss(actor, &account, new.domain()).await?;
                self.check_domain_quota(account.id, new.domain()).await?;
                lost = self.places_lost_by_move(&account, new.domain()).await?;
                must_revoke = self.would_revive_credentials(&account, new.domain()).await?;
            }
        }
        let directory = self.directory.only_if(precondition);
        let account = directory.rename_account(old, new).await.in_field("address")?;
        tracing::info!(account = %account.address, %old, "account renamed");
        if must_revoke {
            self.directory.revoke_credentials(account.id, None).await?;
        }
        let references = match self.directory.domain(old.domain()).await? {
            Some(left) if left.id != account.domain => {
                settle(&self.directory, &self.mail, account.id, &account.address).await;
                self.directory.references_to(left.id, old).await.map(|kept| [lost, kept].concat())
            }
            _ => Ok(Vec::new()),
        };
        Ok(ReferencedAccount { account, references })
    }

    /// Returns whether LDAP or SQL, or its removal, keeps credentials of the account from working, and would not in
    /// the domain `to`. Fails if its directory does not answer.
    async fn would_revive_credentials(&self, account: &Account, to: &DomainName) -> AdminResult<bool> {
        if account.password_hash.is_some() || self.authenticator.has_external_passwords(to) {
            return Ok(false);
        }
        if self.authenticator.has_external_password(account) {
            return match self.authenticator.check_external_user(account, account.created).await {
                Err(error @ LoginError::Unavailable) => Err(Cause::Unavailable(error.to_string()).into()),
                checked => Ok(checked.is_err()),
            };
        }
        Ok(self.directory.was_external_since(account.address.domain(), account.created).await?)
    }

    /// Returns the places in groups that end if the account moves to this domain.
    async fn places_lost_by_move(&self, account: &Account, to: &DomainName) -> Result<Vec<Reference>> {
        let to = self.directory.domain(to).await?.map(|domain| domain.id);
        if to.is_none_or(|to| !self.directory.separates(account.domain, to)) {
            return Ok(Vec::new());
        }
        let mut places = self.directory.references_to(account.domain, &account.address).await?;
        places.retain(|place| {
            matches!(place.kind, ReferenceKind::Owner | ReferenceKind::Sender | ReferenceKind::Member)
                && place.domain != to
        });
        Ok(places)
    }

    /// Deletes an account, and ends its places in groups. It can be restored with its mail for a time.
    pub async fn delete_account(
        &self,
        actor: Actor<'_>,
        address: &Address,
        precondition: Precondition,
    ) -> AdminResult<ReferencedAccount> {
        let account = self.account_to_change(actor, address).await?;
        self.check_not_held(&account).await?;
        self.check_role_loss(actor, &account, &AdminRole::default()).await?;
        self.directory.only_if(precondition).close_account(account.id).await?;
        tracing::info!(account = %account.address, "account deleted");
        let references = self.directory.end_references(&account).await;
        settle(&self.directory, &self.mail, account.id, &account.address).await;
        Ok(ReferencedAccount { account, references })
    }

    /// Restores a deleted account: that with `id`, or else the last one that had the address. With `is_suspended`
    /// it comes back only for its mail.
    pub async fn restore_account(
        &self,
        actor: Actor<'_>,
        address: &Address,
        id: Option<AccountId>,
        is_suspended: bool,
    ) -> AdminResult<Arc<Account>> {
        self.check_domain(actor, address.domain()).await?;
        let closed = self.directory.restorable_account(address, id).await?;
        if !matches!(self.mail.remains_of(closed.id).await?, AccountAfterLoss::Intact) {
            return Err(AdminError::invalid("the account's mail is gone: restore the account from a backup"));
        }
        self.check_domain_quota(closed.id, closed.address.domain()).await?;
        // Its shares must have ended first, also if the deletion was interrupted or made by an earlier release.
        self.mail.settle_account(&self.directory, closed.id).await?;
        let account = match is_suspended {
            true => self.directory.reopen_suspended(&closed).await?,
            false => self.directory.reopen_account(&closed).await?,
        };
        tracing::info!(account = %account.address, "deleted account restored");
        settle(&self.directory, &self.mail, account.id, &account.address).await;
        self.mail.account_index().add_now(account.id).await;
        if !is_suspended && let Err(error) = self.directory.restore_places(&account, actor.domains()).await {
            // Meaning: the account is restored without them.
            // Remedy: add them again.
            tracing::warn!(account = %account.address, %error, "cannot restore the account's groups and aliases");
        }
        Ok(account)
    }

    /// Removes a deleted account for good: that with `id`, or else the last one that had the address.
    pub async fn purge_account(
        &self,
        actor: Actor<'_>,
        address: &Address,
        id: Option<AccountId>,
    ) -> AdminResult<()> {
        self.check_domain(actor, address.domain()).await?;
        let closed = self.directory.restorable_account(address, id).await?;
        self.directory.purge_account(&closed).await?;
        tracing::info!(account = %closed.address, "deleted account purged");
        Ok(())
    }

    /// Fails if the account is under a legal hold. The directory also marks held accounts and refuses to delete
    /// them. This function is still needed, because older releases set holds without marking the account.
    pub async fn check_not_held(&self, account: &Account) -> Result<()> {
        match self.mail.holds(account.id).await?.is_held() {
            true => Err(held_error(&account.address)),
            false => Ok(()),
        }
    }

    async fn check_domain_quota(&self, account: AccountId, name: &DomainName) -> Result<()> {
        match exceeds_domain_quota(&self.directory, &self.mail, account, name).await? {
            true => Err(Error::OverQuota(format!("domain {name}").into())),
            false => Ok(()),
        }
    }
}
