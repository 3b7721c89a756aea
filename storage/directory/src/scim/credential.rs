//! Tells whether a provider can still report leavers. Some providers send nothing for months, so that depends on their
//! token, and not on their last request.

use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::Value;
use sterna_storage_types::{AccountId, DomainId, Result, Timestamp, boxed};

use super::store::{check_writable, endpoint_in};
use crate::records::{Endpoint, ScimCredential, ScimUser};
use crate::store::Directory;
use crate::tables::{SCIM_ENDPOINTS, SCIM_USERS_OF_ACCOUNTS};

#[boxed]
impl Directory {
    /// Records the credential of a request to a domain's service, unless the recorded one lasts longer.
    pub async fn record_scim_credential(&self, domain: DomainId, credential: ScimCredential) -> Result<()> {
        if let Some(recorded) = self.scim_credential(domain).await? {
            // A trial with the admin token must not hide that the provider's own token ends.
            let rank = async |credential| match credential {
                ScimCredential::AdminToken => Ok(None),
                ScimCredential::Token(account, id) => self.token_expiry(AccountId(account), id).await,
            };
            if recorded == credential || rank(recorded).await? > rank(credential).await? {
                return Ok(());
            }
        }
        let record = self.shared.database.run_idempotent(async |tx| {
            check_writable(tx, domain).await?;
            let endpoint = Endpoint { credential: Some(credential), ..endpoint_in(tx, domain).await? };
            SCIM_ENDPOINTS.at(domain).set(tx, &endpoint);
            Ok(())
        });
        record.await
    }

    /// Returns whether the provider of the account's user has a credential that works; `None` if that is unknown.
    /// While the directory database is unavailable, this is read from the local replica.
    pub async fn has_scim_credential(&self, account: AccountId) -> Result<Option<bool>> {
        let user = self.uncached_source().value(&SCIM_USERS_OF_ACCOUNTS.key(account)).await?;
        let Some(user) = user else { return Ok(None) };
        Ok(match self.scim_credential(ScimUser::from_value(&user)?.domain).await? {
            None => None,
            Some(ScimCredential::AdminToken) => Some(true),
            Some(ScimCredential::Token(owner, id)) => {
                Some(self.token_expiry(AccountId(owner), id).await?.is_some())
            }
        })
    }

    async fn scim_credential(&self, domain: DomainId) -> Result<Option<ScimCredential>> {
        let Some(value) = self.uncached_source().value(&SCIM_ENDPOINTS.key(domain)).await? else {
            return Ok(None);
        };
        Ok(Endpoint::decode(&value)?.credential)
    }

    /// Returns when a token expires, or `None` if it does not work.
    async fn token_expiry(&self, owner: AccountId, id: [u8; 16]) -> Result<Option<Timestamp>> {
        let may_log_in =
            self.account_of_enabled_domain(owner).await?.found.is_some_and(|owner| owner.may_log_in());
        let token = self.api_token(owner, id).await?;
        Ok(token.filter(|token| may_log_in && token.is_valid(Timestamp::now())).map(|token| token.expires))
    }
}
