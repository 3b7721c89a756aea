//! The MAILBOXID of a mailbox (RFC 8474), which IMAP clients see and Sieve scripts refer to.

use sterna_storage_types::AccountId;

/// Returns the MAILBOXID. It is built from UIDVALIDITY, which is unique among the mailboxes of an account and
/// does not change when a mailbox is renamed. INBOX is a special case: renaming it moves its messages to a
/// new mailbox and leaves INBOX in place, so INBOX keeps its UIDVALIDITY.
pub fn mailbox_id(account: AccountId, uid_validity: u32) -> String {
    format!("F{}-{uid_validity}", account.0)
}
