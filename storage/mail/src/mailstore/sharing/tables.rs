//! The tables of access control lists, of their index by grantee, and of what users keep about shares.

use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::facts::Facts;
use sterna_storage_kv::table::{Counter, presets};
use sterna_storage_kv::tables;
use sterna_storage_types::{AccountId, DomainId, MailboxId, MailboxKey, Result};

use super::acl::{Acl, AclEntry, AclRecord, Grantee, LastAcl};
use super::notifications::ShareNotification;
use crate::mailstore::fates::beside;

tables! {
    /// The list of a mailbox or a collection, or with `WHOLE_ACCOUNT` that of the account. An account that is deleted
    /// keeps its lists until it is purged, but at once loses the rights that those of others grant to it.
    pub(in crate::mailstore) ACLS: AclRecord {
        key: [b"L", account: AccountId, b"\0", mailbox: MailboxId],
        database: Mail, stripe: Part("account"), owner: Account,
        restore: By("ShareRestore::give"), merge: Applied(facts),
        deletion: By("erase_grants"), rename: By("end_domain_shares"), export: Mail,
        ..presets::INTERNAL
    }
    /// A number that changes with the lists of an account.
    pub(in crate::mailstore) ACL_REVISIONS: Counter {
        key: [b"L", account: AccountId, b"\x01"],
        database: Mail, stripe: Part("account"), owner: Account,
        deletion: By("erase_grants"),
        ..presets::follows("ACLS")
    }
    /// The number of a user's newest notification.
    pub(in crate::mailstore) LAST_SHARE_NOTIFICATIONS: Counter {
        key: [b"L", account: AccountId, b"\x02"],
        database: Mail, stripe: Part("account"), owner: Account,
        ..presets::follows("SHARE_NOTIFICATION_LOG")
    }
    /// The newest notifications of a user.
    pub(in crate::mailstore) SHARE_NOTIFICATION_LOG: ShareNotification {
        key: [b"L", account: AccountId, b"\x03", number: u64],
        database: Mail, stripe: Part("account"), owner: Account,
        restore: Dropped("they only announce the changes of lists"), merge: Dropped("they only announce the changes of lists"),
        deletion: By("erase_grants"),
        ..presets::INTERNAL
    }
    /// The lists that name an account.
    pub(in crate::mailstore) ACCOUNT_GRANTS: () {
        key: [b"h\0", grantee: AccountId, mailbox: MailboxKey],
        database: Mail, stripe: Subspace, owner: Account,
        deletion: By("withdraw_grants"), undelete: Dropped("the owners must share their mailboxes again"),
        ..presets::follows("ACLS")
    }
    /// The lists that name everyone in a domain.
    pub(in crate::mailstore) DOMAIN_GRANTS: () {
        key: [b"h\x01", domain: DomainId, mailbox: MailboxKey],
        database: Mail, stripe: Subspace, owner: Account,
        ..presets::follows("ACLS")
    }
    /// The mailboxes of other accounts from which a user has unsubscribed.
    pub(in crate::mailstore) UNSUBSCRIBED: () {
        key: [b"h\x02", user: AccountId, mailbox: MailboxKey],
        database: Mail, stripe: Subspace, owner: Account,
        restore: Copied, merge: By("SettingsMerger::copy_setting"),
        deletion: Cleared, export: Reported("the mailboxes belong to other accounts"),
        ..presets::INTERNAL
    }
    /// The lists that name a group of a domain.
    pub(in crate::mailstore) GROUP_GRANTS: () {
        key: [b"h\x03", domain: DomainId, mailbox: MailboxKey, group: u64],
        database: Mail, stripe: Subspace, owner: Account,
        ..presets::follows("ACLS")
    }
    /// A number that changes whenever a domain gets a key in [`DOMAIN_GRANTS`] or [`GROUP_GRANTS`].
    pub(in crate::mailstore) GRANTS_REVISIONS: Counter {
        key: [b"h\x04", domain: DomainId],
        database: Mail, stripe: Subspace, owner: Domain,
        ..beside("ACLS")
    }
    /// What a deleted account had last: its own lists from its purge on, and those of others that named it.
    pub(in crate::mailstore) LAST_ACLS: LastAcl {
        key: [b"h\x05", account: AccountId, list: MailboxKey],
        database: Mail, stripe: Subspace, owner: Account,
        restore: Dropped("only a deleted account has them"), merge: Dropped("without them, no share returns"),
        deletion: Kept("they restrict a restore from any backup, and have only ids"), undelete: By("forget_last_acls"),
        ..presets::INTERNAL
    }
    /// When a merge last found a list of the account changed, in milliseconds of the store clock. What [`LAST_ACLS`]
    /// has from before may have been withdrawn in the gap.
    pub(in crate::mailstore) MERGED_ACLS: u64 {
        key: [b"h\x06", account: AccountId],
        database: Mail, stripe: Subspace, owner: Account,
        restore: Dropped("it describes the account with the old id"),
        deletion: Kept("it restricts a restore from any backup, and has only a time"),
        ..presets::INTERNAL
    }
}

/// Name of the fact that a list has a [`Right`].
pub(in crate::mailstore) const RIGHTS: &str = "rights";

/// One right of an entry: its grantee, whether the entry is negative, and the right's bit.
pub(in crate::mailstore) type Right = (Grantee, bool, u16);

pub(in crate::mailstore) fn rights_in(acl: &Acl) -> Vec<Right> {
    let split = |entry: &AclEntry| {
        let AclEntry { grantee, is_negative, rights } = *entry;
        let bits = (0..u16::BITS).map(|bit| 1_u16 << bit).filter(move |bit| rights.bits() & bit != 0);
        bits.map(move |bit| (grantee, is_negative, bit))
    };
    acl.entries().iter().flat_map(split).collect()
}

fn facts(_: &[u8], value: &[u8]) -> Result<Option<Facts>> {
    Ok(Some(Facts::existing().with_each(RIGHTS, rights_in(&AclRecord::decode(value)?.into()))))
}
