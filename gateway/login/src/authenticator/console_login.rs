//! Logins to the console at an identity provider: finds the account of the provider's user, and the role that
//! the user's groups grant.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use sterna_gateway_net::ip_network::source_networks;
use sterna_storage_directory::{AdminRole, RoleParts};
use sterna_storage_types::{Timestamp, boxed};

use super::{Authenticator, LoginError};
use crate::console_config::GroupRole;
use crate::single_sign_on::{
    AuthorizationResponse, ConsoleProvider, ProviderUser, SignOnError, SignOnFlow, SignedOn,
};

#[boxed]
impl Authenticator {
    /// Returns the providers at which users of the console can log in.
    pub fn console_providers(&self) -> Vec<Arc<ConsoleProvider>> {
        self.shared.settings().console_providers.clone()
    }

    /// Returns the provider with this id.
    pub fn console_provider(&self, id: &str) -> Option<Arc<ConsoleProvider>> {
        self.console_providers().into_iter().find(|provider| provider.id() == id)
    }

    /// Returns the role of an API token or a webhook that a session from `provider` has created. A provider tells of a
    /// withdrawn role only at a login, which need never come. So its part counts only for a while after the last one.
    pub fn unattended_role(&self, parts: &RoleParts, provider: Option<&str>) -> AdminRole {
        let is_current = |id: &str| {
            let Some(provider) = self.console_provider(id) else { return false };
            let Some(lifetime) = provider.config().role_lifetime else { return true };
            let now = Timestamp::now();
            // Clocks differ a little. A time that is further ahead would extend the role without bound.
            let tolerance = Duration::from_secs(300);
            parts.confirmed.get(id).is_some_and(|at| now.since(*at) < lifetime && at.since(now) <= tolerance)
        };
        let mut current = parts.clone();
        current.providers.retain(|id, _| is_current(id));
        current.through(provider)
    }

    /// Finishes a login that [`ConsoleProvider::begin`] has begun. A failure counts against no account,
    /// because nothing in the response can be guessed.
    pub async fn finish_sign_on(
        &self,
        flow: &SignOnFlow,
        response: &AuthorizationResponse,
        source: IpAddr,
    ) -> Result<SignedOn, SignOnError> {
        let provider = self.console_provider(flow.provider());
        let provider =
            provider.ok_or_else(|| SignOnError::Refused("unknown provider: log in again".into()))?;
        let is_shared = self.shared.settings().shared_sources.iter().any(|network| network.contains(source));
        let networks: Vec<_> = if is_shared { Vec::new() } else { source_networks(source).collect() };
        let ProviderUser { user, roles, authenticated } =
            Box::pin(provider.finish(flow, response, &networks)).await?;
        let name = user.name.clone();
        let account = self.account_of(&provider.provider, user, source).await.map_err(|error| match error {
            LoginError::Unavailable => SignOnError::Unavailable("cannot read the directory".into()),
            LoginError::Invalid => SignOnError::Refused(format!(
                "{name:.320} cannot log in here: there is no such account, it is bound to another user of the \
                 provider, or it does not allow this network"
            )),
            other => SignOnError::Refused(other.to_string()),
        })?;
        let role = match roles {
            Ok(roles) => {
                let role = self.role_of(&roles).await;
                Ok(role.map_err(|error| SignOnError::Unavailable(error.to_string()))?)
            }
            Err(reason) => Err(reason),
        };
        Ok(SignedOn { account, role, authenticated })
    }

    /// Combines the roles of groups. Domains that do not exist are skipped.
    async fn role_of(&self, of_groups: &[GroupRole]) -> sterna_storage_types::Result<AdminRole> {
        let mut roles = Vec::new();
        for GroupRole { server, domains, mail_access, .. } in of_groups {
            let mut role = AdminRole { server: *server, mail_access: *mail_access, ..AdminRole::default() };
            for name in domains {
                role.domains.extend(self.shared.directory.domain(name).await?.map(|domain| domain.id));
            }
            roles.push(role);
        }
        Ok(AdminRole::union(&roles))
    }
}
