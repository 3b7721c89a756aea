//! Keeps a newcomer out of a leaver's account. An account that is not yet bound to a user of an identity provider opens
//! for whoever has its address there. If a source manages the account, that source must not tell of another person.
//! Otherwise the account must be new, or the login must come from where its user has logged in.

use std::net::IpAddr;

use sterna_storage_directory::Account;
use sterna_storage_types::Timestamp;

use super::{Authenticator, LOGIN_HISTORY_TIMEOUT, LoginError, unavailable};
use crate::recent_logins::{SOURCE_KNOWN, has_source};
use crate::subject::is_okta_id;

impl Authenticator {
    /// Fails if the user whom the account follows has left, or is not the token's user. `ids` are the token's
    /// candidates for its id in the source. `will_bind` says whether this login binds the account for good.
    pub(super) async fn check_first_sign_on(
        &self,
        account: &Account,
        ids: &[String],
        will_bind: bool,
        peer: IpAddr,
    ) -> Result<(), LoginError> {
        let directory = &self.shared.directory;
        let refuse = |reason: &str| {
            tracing::info!(account = %account.address, reason, "token refused: the account may be a leaver's");
            Err(LoginError::Invalid)
        };
        let Some(link) = directory.link_for_login(account.id).await.map_err(unavailable)? else {
            if will_bind && account.identity.is_none() && !self.may_be_claimed(account, peer).await? {
                return refuse(
                    "it is not new, and has had no login from this address: see `account identity --reset`",
                );
            }
            return Ok(());
        };
        if !link.is_active || directory.is_suspension_held(account.id).await.map_err(unavailable)? {
            return refuse("its source says that its user has left");
        }
        if is_other_user(&String::from_utf8_lossy(&link.data), ids) {
            return refuse("its externalId is not the id in the token");
        }
        let settings = self.shared.settings();
        let source = settings.external.source_of(account.address.domain());
        let Some(source) = source.filter(|_| settings.external.is_source(&link.source)) else {
            return Ok(());
        };
        if will_bind {
            source.forget_user(account);
        }
        match Box::pin(source.has_user(directory, account)).await {
            Some(true) => Ok(()),
            Some(false) => refuse("its LDAP entry is missing or disabled, or has another name"),
            None => Err(LoginError::Unavailable),
        }
    }

    /// Returns whether a first sign-on from `peer` may open an account that no source manages.
    async fn may_be_claimed(&self, account: &Account, peer: IpAddr) -> Result<bool, LoginError> {
        let is_recent = |time: Timestamp| Timestamp::now().since(time) < SOURCE_KNOWN;
        if account.identity_reset.is_some_and(is_recent) {
            return Ok(true);
        }
        let history = self.shared.recent_logins.history(account.id, LOGIN_HISTORY_TIMEOUT).await;
        let history = history.ok_or(LoginError::Unavailable)?;
        Ok(has_source(&history, peer) || (history.logins.is_empty() && is_recent(account.created)))
    }
}

/// Returns whether the token has ids of the same form as the source's, and none of them is the source's. Ids of
/// different forms come from different systems, and so show nothing.
fn is_other_user(in_source: &str, in_token: &[String]) -> bool {
    let mut comparable =
        in_token.iter().filter(|id| is_generated(id) && id.len() == in_source.len()).peekable();
    is_generated(in_source)
        && comparable.peek().is_some()
        && !comparable.any(|id| id.eq_ignore_ascii_case(in_source))
}

/// Returns whether an id is a UUID, a hash, or one of Okta's.
fn is_generated(id: &str) -> bool {
    let is_hexadecimal = id.len() >= 32 && id.bytes().all(|octet| octet.is_ascii_hexdigit() || octet == b'-');
    is_hexadecimal || is_okta_id(id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ids_of_same_form_are_compared() {
        const ONE: &str = "6f1c1f0e-0000-4000-8000-00000000000a";
        const OTHER: &str = "6f1c1f0e-0000-4000-8000-00000000000b";
        for (in_source, in_token, expected) in [
            (ONE, &[OTHER][..], true),
            (ONE, &[OTHER, "6F1C1F0E-0000-4000-8000-00000000000A"][..], false),
            (ONE, &["1234"][..], false),
            (ONE, &[][..], false),
            ("ann", &["bob", OTHER][..], false),
            ("00u1a2b3c4D5e6F7g8h9", &["00u9a2b3c4D5e6F7g8h9"][..], true),
        ] {
            let in_token: Vec<_> = in_token.iter().map(|id| (*id).to_owned()).collect();
            assert_eq!(is_other_user(in_source, &in_token), expected, "{in_source} {in_token:?}");
        }
    }
}
