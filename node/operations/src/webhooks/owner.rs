//! Decides whether a webhook, or another object that outlasts its request, may still act for its owner.

use sterna_gateway_login::{Authenticator, LoginError};
use sterna_storage_auxiliary::webhooks::{Ownership, Webhook};
use sterna_storage_directory::{AdminRole, Directory, Standing, Tenure};
use sterna_storage_types::{AccountId, DomainId, Result, Timestamp, boxed};

const ENDED: &str = "its owner is deleted, or has lost the role, the token or all credentials: check the URL, then resume or retry it to become its owner";
const PAUSED: &str = "its owner cannot log in: check the URL, then resume or retry it to become its owner";
const UNCONFIRMED: &str = "its owner has the role from an identity provider, and must log in there again";
const UNKNOWN: &str = "its owner cannot be looked up in LDAP or SQL";

/// What knows the present rights of owners. Cheap to clone.
#[derive(Clone)]
pub struct Owners {
    /// Has the accounts with their roles and tokens.
    pub directory: Directory,
    /// Knows the identity providers, and the users in LDAP and SQL.
    pub authenticator: Authenticator,
}

#[boxed]
impl Owners {
    /// Returns why the webhook must not send now, if there is a reason.
    pub(super) async fn refusal(&self, webhook: &Webhook) -> Result<Option<&'static str>> {
        let Some(owner) = webhook.owner else { return Ok(None) };
        let of_earlier_release =
            Ownership { tenure: Tenure::at(webhook.created), grant: 0, provider: None, token: None };
        let ownership = webhook.ownership.as_ref().unwrap_or(&of_earlier_release);
        Ok(self.role(owner, ownership, webhook.id.domain(), webhook.created).await?.err())
    }

    /// Returns the present role of an owner, or why its right to `scope` has paused or ended. `created` is when the
    /// object was created, or any earlier time.
    pub async fn role(
        &self,
        owner: AccountId,
        ownership: &Ownership,
        scope: Option<DomainId>,
        mut created: Timestamp,
    ) -> Result<Result<AdminRole, &'static str>> {
        let Ownership { tenure, grant, provider, token } = ownership;
        let Some((account, domain)) = self.directory.account_with_domain(owner).await?.found else {
            return Ok(Err(ENDED));
        };
        match tenure.standing(&account, &domain) {
            Standing::Valid => {}
            Standing::Paused => return Ok(Err(PAUSED)),
            Standing::Ended => return Ok(Err(ENDED)),
        }
        if let Some(id) = *token {
            match self.directory.api_token(owner, id).await? {
                Some(token) if token.expires > Timestamp::now() => created = token.created,
                _ => return Ok(Err(ENDED)),
            }
        }
        let parts = self.directory.admin_role_parts(owner).await?;
        if parts.grant(scope) != Some(*grant) {
            return Ok(Err(ENDED));
        }
        let role = self.authenticator.unattended_role(&parts, provider.as_deref());
        if !role.administers(scope) {
            return Ok(Err(UNCONFIRMED));
        }
        Ok(match self.authenticator.check_external_user(&account, created).await {
            Ok(()) => Ok(role),
            Err(LoginError::Unavailable) => Err(UNKNOWN),
            Err(_) => Err(PAUSED),
        })
    }
}
