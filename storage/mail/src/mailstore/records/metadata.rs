//! Annotations of mailboxes (RFC 5464): values that clients attach to a mailbox, either for one user or for
//! all users.

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::{Prefix, Text, presets};
use sterna_storage_kv::tables;
use sterna_storage_types::{AccountId, MailboxKey};

tables! {
    /// An entry; see [`entries`]. Those of the account have the mailbox `WHOLE_ACCOUNT`. Those of a deleted user stay
    /// until their mailbox is deleted.
    pub(in crate::mailstore) ANNOTATIONS: MetadataRecord {
        key: [b"G", mailbox: MailboxKey, b"\x04", user: AccountId, name: Text],
        database: Mail, stripe: Offset(8), owner: Account,
        restore: By("SettingsRestore::add_annotations"),
        merge: By("SettingsMerger::copy_setting"), deletion: Cleared,
        export: Mail,
        ..presets::INTERNAL
    }
}

/// The value of an entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::mailstore) struct MetadataRecord {
    pub(in crate::mailstore) value: Vec<u8>,
}

impl Record for MetadataRecord {
    const VERSION: u8 = 1;
}

/// Takes the place of a user in the keys of shared entries.
const EVERYONE: AccountId = AccountId(0);

/// Begins the keys of the entries of one user, or of the entries that all users share.
pub(in crate::mailstore) fn entries(
    mailbox: MailboxKey,
    user: Option<AccountId>,
) -> Prefix<(Text,), MetadataRecord> {
    ANNOTATIONS.of(mailbox).and(user.unwrap_or(EVERYONE))
}
