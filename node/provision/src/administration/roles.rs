//! Changes what an account may administer, and its binding to a user of an identity provider.

use std::collections::BTreeSet;

use sterna_gateway_login::LoginError;
use sterna_node_api::{LimitedView, RoleView};
use sterna_storage_directory::{Account, AdminRole, LimitedGrant, Precondition, RoleParts};
use sterna_storage_types::{Address, DomainId, DomainName, Timestamp, boxed};

use super::actor::Actor;
use super::error::{AdminError, AdminResult, Cause, InField as _};
use super::services::Administration;

#[boxed]
impl Administration {
    /// Replaces the role of an account, and returns it as it is stored and as it is shown. An actor cannot grant
    /// more rights than it has. A token can only keep or reduce a role, because a role outlasts the token.
    pub async fn set_role(
        &self,
        actor: Actor<'_>,
        address: &Address,
        given: &RoleView,
        precondition: Precondition,
    ) -> AdminResult<(RoleParts, RoleView)> {
        let account = self.account_to_change(actor, address).await?;
        let mut parts = self.directory.admin_role_parts(account.id).await?;
        let before = &parts.manual;
        let mail_access = given.mail_access.unwrap_or(before.is_any() && before.mail_access);
        let domains = self.role_domains(actor, &given.domains).await.in_field("domains")?;
        let role = AdminRole { server: given.server, domains, mail_access };
        let limited = match &given.limited {
            Some(view) => self.limited_grant(actor, view, &role).await.in_field("limited")?,
            None => LimitedGrant::default(),
        };
        if !actor.covers(&role) || !actor.covers(&limited.covering_role()) {
            return Err(AdminError::forbidden("you cannot grant more rights than you have"));
        }
        let had_limited = parts.limited.covers(&limited) || before.covers(&limited.covering_role());
        if !before.covers(&role) || !had_limited {
            // The account would keep the role of its groups after it has left them.
            if actor.is_account(&account) {
                return Err(AdminError::forbidden("you cannot grant a role to your own account"));
            }
            self.check_may_grant(actor).await?;
        }
        let kept = AdminRole::union(std::iter::once(&role).chain(parts.providers.values()));
        self.check_role_loss(actor, &account, &kept).await?;
        let directory = self.directory.only_if(precondition);
        match limited.is_any() {
            true => directory.set_limited_roles(account.id, &limited).await?,
            false => directory.set_admin_role(account.id, &role).await?,
        }
        let view = RoleView::with_limited(&self.directory, &role, &limited).await?;
        tracing::info!(account = %account.address, server = role.server, domains = ?view.domains, mail_access, limited = ?view.limited, "role changed");
        parts.manual = role;
        parts.limited = limited;
        Ok((parts, view))
    }

    /// Returns the ids of the domains. Fails unless the actor administers them all.
    async fn role_domains(&self, actor: Actor<'_>, names: &[DomainName]) -> AdminResult<BTreeSet<DomainId>> {
        let mut ids = BTreeSet::new();
        for name in names {
            self.check_domain(actor, name).await?;
            ids.insert(self.domain(name).await?.id);
        }
        Ok(ids)
    }

    /// Reads the limited roles of a request that also asks for `role`.
    async fn limited_grant(
        &self,
        actor: Actor<'_>,
        view: &LimitedView,
        role: &AdminRole,
    ) -> AdminResult<LimitedGrant> {
        let names: Vec<DomainName> = view.domains.iter().cloned().collect();
        let domains = self.role_domains(actor, &names).await?;
        let roles = view.roles.iter().copied().map(Into::into).collect();
        let limited = LimitedGrant { roles, server: view.server, domains };
        if role.is_any() {
            return Err(AdminError::invalid("an administrator cannot also have limited roles"));
        }
        if !limited.is_any() {
            return Err(AdminError::invalid("name at least one limited role, and the server or a domain"));
        }
        Ok(limited)
    }

    /// Fails if the actor's own access is about to end: it uses a token or a session that is not confirmed, or its user
    /// is gone from LDAP or SQL.
    async fn check_may_grant(&self, actor: Actor<'_>) -> AdminResult<()> {
        let Some(acting) = actor.acting() else { return Ok(()) };
        let Some(session) = acting.session else {
            return Err(AdminError::forbidden(
                "a token cannot grant a role: log in, or use the command line",
            ));
        };
        self.authenticator.check_external_user(acting.account, session.created).await.map_err(|error| {
            match error {
                LoginError::Unavailable => Cause::Unavailable(error.to_string()),
                _ => Cause::Forbidden(error.to_string()),
            }
        })?;
        actor.check_confirmed()
    }

    /// Removes the binding and the role of the user's groups, and so ends all sessions. The next login with a
    /// token binds the account again.
    pub async fn reset_identity(&self, actor: Actor<'_>, address: &Address) -> AdminResult<()> {
        let account = self.account_to_change(actor, address).await?;
        self.check_login_change(actor, &account).await?;
        actor.check_confirmed()?;
        let reset = |account: &mut Account| {
            account.identity = None;
            account.identity_reset = Some(Timestamp::now());
            Ok(())
        };
        self.directory.update_account(account.id, reset).await?;
        for provider in self.directory.admin_role_parts(account.id).await?.providers.into_keys() {
            self.directory.set_provider_role(account.id, &provider, &AdminRole::default()).await?;
        }
        tracing::info!(account = %account.address, "binding to a user of an identity provider removed");
        Ok(())
    }
}
