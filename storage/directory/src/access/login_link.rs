//! Links that open one browser session without a password. They are stored like password links: an account
//! has at most one, and it ends with every change that ends all sessions of the account.

use std::time::Duration;

use sterna_storage_types::{AccountId, Result, Secret, boxed};

use super::password_link::{LinkOrigin, check_link_at};
use crate::model::Account;
use crate::store::Directory;
use crate::tables::LOGIN_LINKS;

#[boxed]
impl Directory {
    /// Replaces the login link of an account, and returns the new link's secret.
    pub async fn create_login_link(&self, account: &Account, lifetime: Duration) -> Result<Secret<[u8; 32]>> {
        self.create_link(LOGIN_LINKS.key(account.id), account, LinkOrigin::default(), lifetime).await
    }

    /// Deletes the login link of an account. Fails with `NotFound` unless the link is valid.
    pub async fn use_login_link(&self, id: AccountId, secret: &[u8; 32]) -> Result<()> {
        let key = LOGIN_LINKS.key(id);
        let take = self.shared.database.run(async |tx| {
            check_link_at(tx, &key, "login link", id, secret).await?;
            tx.clear(key.clone());
            Ok(())
        });
        take.await
    }
}
