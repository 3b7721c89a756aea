//! Decides whether a webhook may still send for its owner.

use sterna_gateway_login::{Authenticator, LoginError};
use sterna_storage_auxiliary::webhooks::{Ownership, Webhook};
use sterna_storage_directory::{Directory, Standing, Tenure};
use sterna_storage_types::{Result, Timestamp};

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

impl Owners {
    /// Returns why the webhook must not send now, if there is a reason.
    pub(super) async fn refusal(&self, webhook: &Webhook) -> Result<Option<&'static str>> {
        let Some(owner) = webhook.owner else { return Ok(None) };
        let of_earlier_release =
            Ownership { tenure: Tenure::at(webhook.created), grant: 0, provider: None, token: None };
        let Ownership { tenure, grant, provider, token } =
            webhook.ownership.clone().unwrap_or(of_earlier_release);
        let Some((account, domain)) = self.directory.account_with_domain(owner).await?.found else {
            return Ok(Some(ENDED));
        };
        match tenure.standing(&account, &domain) {
            Standing::Valid => {}
            Standing::Paused => return Ok(Some(PAUSED)),
            Standing::Ended => return Ok(Some(ENDED)),
        }
        if let Some(id) = token
            && self
                .directory
                .api_token(owner, id)
                .await?
                .is_none_or(|token| token.expires <= Timestamp::now())
        {
            return Ok(Some(ENDED));
        }
        let scope = webhook.id.domain();
        let parts = self.directory.admin_role_parts(owner).await?;
        if parts.grant(scope) != Some(grant) {
            return Ok(Some(ENDED));
        }
        if !self.authenticator.unattended_role(&parts, provider.as_deref()).administers(scope) {
            return Ok(Some(UNCONFIRMED));
        }
        Ok(match self.authenticator.check_external_user(&account).await {
            Ok(()) => None,
            Err(LoginError::Unavailable) => Some(UNKNOWN),
            Err(_) => Some(PAUSED),
        })
    }
}
