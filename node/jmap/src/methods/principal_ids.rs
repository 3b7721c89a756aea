//! The ids of Principals (RFC 9670 §2): `A` and the number of an account, `G` and that of a group, or `D` and that
//! of a domain, for everyone in it.
//!
//! The numbers are easy to guess. If users may not list their domain, the id of another account or of a group
//! therefore ends with a keyed hash, which a user gets only by a share or by the whole address.

use sterna_storage_directory::Account;
use sterna_storage_mail::mailstore::Grantee;
use sterna_storage_types::{AccountId, Result};

use crate::context::JmapContext;
use crate::protocol::ids;
use crate::protocol::rights::parse_account;

/// Hexadecimal digits of the hash in an id.
const HASH_DIGITS: usize = 24;

/// Writes and reads the ids as one user sees them.
pub(crate) struct PrincipalIds {
    user: AccountId,
    key: Option<[u8; 32]>,
}

impl PrincipalIds {
    pub(crate) async fn of(context: &JmapContext, user: AccountId) -> Result<Self> {
        if context.config.load().list_principals {
            return Ok(Self { user, key: None });
        }
        let secret = context.services.directory.mail_secret().await?;
        Ok(Self { user, key: Some(blake3::derive_key("sterna JMAP principal ids", secret.expose())) })
    }

    /// Returns the id of a grantee in the lists of `owner`.
    pub(crate) fn id(&self, owner: &Account, grantee: Grantee) -> String {
        let plain = match grantee {
            Grantee::Domain => return format!("D{}", owner.domain.0),
            Grantee::Account(id) => ids::account(id),
            Grantee::Group(id) => format!("G{id}"),
        };
        let Some(key) = self.key.filter(|_| grantee != Grantee::Account(self.user)) else { return plain };
        let hash = blake3::keyed_hash(&key, format!("{} {plain}", self.user).as_bytes());
        format!("{plain}-{}", &hash.to_hex()[..HASH_DIGITS])
    }

    pub(crate) fn of_account(&self, account: &Account) -> String {
        self.id(account, Grantee::Account(account.id))
    }

    /// Parses the output of [`Self::id`].
    pub(crate) fn grantee(&self, owner: &Account, id: &str) -> Option<Grantee> {
        let plain = id.split_once('-').map_or(id, |(plain, _)| plain);
        let group = || plain.strip_prefix('G')?.parse().ok().map(Grantee::Group);
        let grantee = parse_account(plain).map(Grantee::Account).or_else(group).unwrap_or(Grantee::Domain);
        // Hashes are compared in constant time.
        (blake3::hash(self.id(owner, grantee).as_bytes()) == blake3::hash(id.as_bytes())).then_some(grantee)
    }
}
