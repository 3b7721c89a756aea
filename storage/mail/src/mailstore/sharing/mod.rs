//! The rights of users on a mailbox. Reading order: `rights`; `acl`, the access control list (ACL) that
//! grants rights; `acl_edit`, which reads and writes ACLs within a transaction; `inheritance`, which
//! preserves rights when mailboxes move; `account_rights`, one user's rights on all mailboxes of an account;
//! `grantees`, which finds groups and aliases in the directory; `notifications`, which tell users about
//! changes of their rights. `tables` declares what is stored, and `collection_id` lets calendars and address
//! books have lists there too. `last_acls` remembers the lists of deleted accounts.

pub(in crate::mailstore) mod account_rights;
pub(crate) mod acl;
pub(crate) mod acl_edit;
pub(in crate::mailstore) mod collection_id;
pub(in crate::mailstore) mod grantees;
pub(in crate::mailstore) mod inheritance;
pub(in crate::mailstore) mod last_acls;
pub(crate) mod notifications;
pub(in crate::mailstore) mod rights;
pub(in crate::mailstore) mod tables;
