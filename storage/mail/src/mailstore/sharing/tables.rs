//! The tables of access control lists, of their index by grantee, and of what users keep about shares.

use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::facts::Facts;
use sterna_storage_kv::table::{Counter, presets};
use sterna_storage_kv::tables;
use sterna_storage_types::{AccountId, DomainId, MailboxId, MailboxKey, Result};

use super::acl::{Acl, AclEntry, AclRecord, Grantee};
use super::notifications::ShareNotification;
use crate::mailstore::fates::beside;

tables! {
    /// The list of a mailbox or a collection, or with `WHOLE_ACCOUNT` that of the account. An account that is deleted
    /// keeps its lists until it is purged, but at once loses the rights that those of others grant to it.
    pub(in crate::mailstore) ACLS: AclRecord {
        key: [b"L", account: AccountId, b"\0", mailbox: MailboxId],
        database: Mail, stripe: Part("account"), owner: Account,
        restore: Dropped("a right that was withdrawn must not return"), merge: Applied(facts),
        deletion: By("erase_grants"), rename: By("end_domain_shares"),
        export: Dropped("no file format has shares"),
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
        restore: Dropped("the shares do not return"), merge: Dropped("a merge adds no share"),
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
        restore: Dropped("the shares do not return"), merge: Dropped("the user unsubscribes again"),
        deletion: Cleared, export: Dropped("no file format has shares"),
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
