//! The revision of an account, which the mail store and the submissions raise, and the stored forms of the account's
//! identities and known states. Their keys share the subspace `m` with those of the submissions.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use sterna_storage_directory::Maker;
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::{Counter, presets};
use sterna_storage_kv::{Transaction, key_part, tables};
use sterna_storage_types::AccountId;

tables! {
    /// Rises with every change of an account's mailboxes, messages, identities or submissions.
    pub(crate) ACCOUNT_REVISIONS: Counter {
        key: [b"m", account: AccountId, b"\0"],
        database: Mail, stripe: Part("account"), owner: Account,
        restore: By("account_changed"), merge: By("account_changed"), deletion: Cleared,
        rename: By("account_changed"),
        ..presets::INTERNAL
    }
    /// Rises with every change of an account's identities.
    pub(crate) IDENTITY_REVISIONS: Counter {
        key: [b"m", account: AccountId, b"\x01"],
        database: Mail, stripe: Part("account"), owner: Account,
        deletion: Cleared,
        ..presets::follows("IDENTITIES")
    }
    /// What users have set for their identities.
    pub(crate) IDENTITIES: StoredIdentity {
        key: [b"m", account: AccountId, b"\x02", id: IdentityId],
        database: Mail, stripe: Part("account"), owner: Account,
        backup: Copied, migration: Copied, restore: By("restore_identities"), merge: By("IdentityMerge::merge_identities"),
        deletion: Cleared, undelete: Kept, rename: Kept, export: Mail,
        rotation: Plain,
    }
    /// The recent states of an account's lists.
    pub(crate) KNOWN_LIST_STATES: KnownStates {
        key: [b"m", account: AccountId, b"\x03", list: ObjectList],
        database: Mail, stripe: Part("account"), owner: Account,
        restore: Dropped("a client with an unknown state loads the list again"),
        merge: Dropped("a client with an unknown state loads the list again"), deletion: Cleared,
        ..presets::INTERNAL
    }
}

/// Identifies an identity within its account.
pub type IdentityId = [u8; 8];

/// An address with its display name. This struct is stored inside a record, so its fields must not change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedAddress {
    /// The display name.
    pub name: Option<String>,
    /// The address, as the user has written it.
    pub email: String,
}

/// What a user has set for an identity. This record is stored, so new fields must be added at the end.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredIdentity {
    /// The address of an identity that the user has created. `None` if the record only has the settings for an
    /// address that the directory lists.
    pub email: Option<String>,
    /// The display name; `None` for the name in the directory.
    pub name: Option<String>,
    /// The addresses for Reply-To.
    pub reply_to: Option<Vec<NamedAddress>>,
    /// The addresses that get a blind copy.
    pub bcc: Option<Vec<NamedAddress>>,
    /// The signature for plain text.
    pub text_signature: String,
    /// The signature for HTML.
    pub html_signature: String,
    /// Who has set `reply_to` and `bcc`.
    #[serde(default)]
    pub maker: Maker,
    /// The former `reply_to` and `bcc`, while they wait for the owner's confirmation.
    #[serde(default)]
    pub unconfirmed: [Option<Vec<NamedAddress>>; 2],
}

impl StoredIdentity {
    /// Returns the identity with its Reply-To and Bcc out of force.
    #[must_use]
    pub fn paused(self) -> Self {
        let [reply_to, bcc] = self.unconfirmed;
        let unconfirmed = [self.reply_to.or(reply_to), self.bcc.or(bcc)];
        Self { reply_to: None, bcc: None, unconfirmed, ..self }
    }

    /// Reverses [`Self::paused`].
    #[must_use]
    pub fn confirmed(self) -> Self {
        let [reply_to, bcc] = self.unconfirmed;
        Self {
            reply_to: self.reply_to.or(reply_to),
            bcc: self.bcc.or(bcc),
            unconfirmed: [None, None],
            ..self
        }
    }
}

impl Record for StoredIdentity {
    const VERSION: u8 = 1;
}

/// A list of an account. The number is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ObjectList {
    /// Its identities.
    Identities = 0,
    /// Its mail filter scripts.
    Scripts = 1,
}

key_part!(ObjectList { Identities, Scripts });

/// The hash of each object's content, by the object's id.
pub type ListState = BTreeMap<[u8; 8], [u8; 8]>;

/// The remembered states of a list.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct KnownStates {
    /// Newest first.
    pub(crate) states: Vec<ListState>,
}

impl Record for KnownStates {
    const VERSION: u8 = 1;
}

/// Raises the revision of the account, which wakes its watches. Conflicts with no other transaction.
pub(crate) fn account_changed(tx: &mut Transaction, account: AccountId) {
    ACCOUNT_REVISIONS.at(account).add(tx, 1);
}

#[cfg(test)]
mod tests {
    use sterna_storage_kv::testing::tables::assert_keys;

    use super::*;

    #[test]
    fn keys_are_those_of_released_versions() {
        let ann = AccountId(u64::from_be_bytes(*b"account1"));
        let keys: &[(_, &[u8])] = &[
            (ACCOUNT_REVISIONS.key(ann), b"maccount1\0"),
            (IDENTITY_REVISIONS.key(ann), b"maccount1\x01"),
            (IDENTITIES.key(ann, *b"identity"), b"maccount1\x02identity"),
            (KNOWN_LIST_STATES.key(ann, ObjectList::Identities), b"maccount1\x03\0"),
            (KNOWN_LIST_STATES.key(ann, ObjectList::Scripts), b"maccount1\x03\x01"),
        ];
        assert_keys(&TABLES, keys);
    }
}
