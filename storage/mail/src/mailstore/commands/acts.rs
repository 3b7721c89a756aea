//! Describes the changes of the mail store as acts for the audit log.

use sterna_storage_directory::{Act, ActDetail, ActObject};
use sterna_storage_types::{AccountId, MailboxKey, ModSeq, Uid, UidSet};

use crate::mailstore::{AclChange, Grantee, RightsChange};

/// Notes that messages have left a mailbox. They are deleted, unless they are now in `to`.
pub(super) fn note_removal(from: MailboxKey, uids: &[Uid], to: Option<MailboxKey>) {
    let act = if to.is_some() { Act::MoveMessages } else { Act::DeleteMessages };
    act.note(from.account, uids.len(), &|| {
        let uids: UidSet = uids.iter().copied().collect();
        let mut details = vec![("messages", Some(ActObject::Mailbox(from)), uids.to_string())];
        details.extend(to.map(|to| ("to", Some(ActObject::Mailbox(to)), String::new())));
        details
    });
}

/// Notes messages that were marked as deleted. Another user's program may be the one that expunges them.
pub(super) fn note_marks(mailbox: MailboxKey, changed: &[(Uid, ModSeq)]) {
    Act::MarkDeleted.note(mailbox.account, changed.len(), &|| {
        let uids: UidSet = changed.iter().map(|(uid, _)| *uid).collect();
        vec![("messages", Some(ActObject::Mailbox(mailbox)), uids.to_string())]
    });
}

/// Notes changes of the access control list of `mailbox`.
pub(super) fn note_shares(account: AccountId, mailbox: &ActDetail, changes: &[AclChange]) {
    Act::ChangeShare.note(account, changes.len(), &|| {
        let detail = |change: &AclChange| {
            let rights = match change.rights {
                RightsChange::Add(rights) => format!("+{rights}"),
                RightsChange::Remove(rights) => format!("-{rights}"),
                RightsChange::Replace(rights) => format!("={rights}"),
            };
            change.grantee.act_detail(if change.is_negative { "denied" } else { "with" }, &rights)
        };
        [mailbox.clone()].into_iter().chain(changes.iter().map(detail)).collect()
    });
}

impl Grantee {
    /// Returns the detail of an act that gives the grantee these rights.
    pub fn act_detail(self, field: &'static str, rights: &str) -> ActDetail {
        match self {
            Self::Account(id) => (field, Some(ActObject::Account(id)), rights.to_owned()),
            Self::Group(id) => (field, Some(ActObject::Group(id)), rights.to_owned()),
            Self::Domain => (field, None, format!("anyone {rights}")),
        }
    }
}
