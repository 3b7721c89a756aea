//! Sorts the mailboxes of an account by what their mail is.

use std::collections::{HashMap, HashSet};

use sterna_storage_mail::mailstore::{Mailbox, MailboxName, SpecialUse};
use sterna_storage_types::MailboxId;

use super::folder_names::{FolderKind, FolderNames};

/// The mailboxes of an account.
pub(crate) struct Folders {
    mailboxes: Vec<Mailbox>,
    /// The position of each in `mailboxes`.
    positions: HashMap<MailboxId, usize>,
    /// The kinds that special uses give, by the names of their mailboxes.
    stated: HashMap<String, FolderKind>,
    names: FolderNames,
}

fn stated_kind(mailbox: &Mailbox) -> Option<FolderKind> {
    match mailbox.special_use? {
        SpecialUse::Junk => Some(FolderKind::Junk),
        SpecialUse::Trash => Some(FolderKind::Trash),
        SpecialUse::Sent => Some(FolderKind::Sent),
        SpecialUse::Drafts => Some(FolderKind::Drafts),
        SpecialUse::All | SpecialUse::Archive | SpecialUse::Flagged | SpecialUse::Snoozed => None,
    }
}

impl Folders {
    pub(crate) fn new(mailboxes: Vec<Mailbox>) -> Self {
        let positions = mailboxes.iter().enumerate().map(|(at, one)| (one.id, at)).collect();
        let stated = mailboxes
            .iter()
            .filter_map(|one| Some((one.name.as_str().to_owned(), stated_kind(one)?)))
            .collect();
        Self { mailboxes, positions, stated, names: FolderNames::new() }
    }

    /// Leaves out the `shared` mailboxes and their subfolders, where guests may have put anything under any name. INBOX
    /// and those with a special use stay.
    pub(super) fn without_shared(mut mailboxes: Vec<Mailbox>, shared: &[MailboxId]) -> Self {
        let ids: HashSet<MailboxId> = shared.iter().copied().collect();
        let roots = mailboxes.iter().filter(|one| ids.contains(&one.id));
        let roots: HashSet<String> = roots.map(|one| one.name.as_str().to_owned()).collect();
        mailboxes.retain(|one| {
            let is_shared =
                ids.contains(&one.id) || one.name.superiors().any(|name| roots.contains(name.as_str()));
            !is_shared || one.name.is_inbox() || one.special_use.is_some()
        });
        Self::new(mailboxes)
    }

    fn find(&self, id: MailboxId) -> Option<&Mailbox> {
        self.mailboxes.get(*self.positions.get(&id)?)
    }

    /// Returns the kind of a mailbox, or `None` if it is deleted.
    pub(super) fn kind(&self, id: MailboxId) -> Option<FolderKind> {
        self.find(id).map(|mailbox| self.kind_of(mailbox))
    }

    /// A mailbox without a special use has the kind of the outermost level of its name that has one.
    fn kind_of(&self, mailbox: &Mailbox) -> FolderKind {
        if mailbox.special_use.is_some() {
            return stated_kind(mailbox).unwrap_or(FolderKind::Kept);
        }
        let name = mailbox.name.as_str();
        let mut kind = None;
        let mut end = 0;
        for level in mailbox.name.levels() {
            end += level.len();
            let own = self.stated.get(&name[..end]).copied().or_else(|| self.names.kind(level));
            end += MailboxName::SEPARATOR.len_utf8();
            // `Junk/Not spam` has good mail.
            let is_exception = kind == Some(FolderKind::Junk) && own == Some(FolderKind::Kept);
            if kind.is_none() || is_exception {
                kind = own;
            }
        }
        kind.unwrap_or(FolderKind::Kept)
    }

    pub(super) fn is_inbox(&self, id: MailboxId) -> bool {
        self.find(id).is_some_and(|mailbox| mailbox.name.is_inbox())
    }

    /// Returns whether a mailbox has the special use for junk.
    pub(super) fn is_stated_junk(&self, id: MailboxId) -> bool {
        self.find(id).is_some_and(|mailbox| mailbox.special_use == Some(SpecialUse::Junk))
    }

    /// Returns whether a kept mailbox is surely for good mail. Any other may be trash under an unknown name.
    pub(super) fn is_for_good_mail(&self, id: MailboxId) -> bool {
        let Some(mailbox) = self.find(id) else { return false };
        let by_name = mailbox.name.levels().next_back().and_then(|level| self.names.kind(level));
        mailbox.name.is_inbox() || mailbox.special_use.is_some() || by_name == Some(FolderKind::Kept)
    }

    /// Returns the mailboxes of a kind: first INBOX, then those with a special use.
    pub(super) fn all(&self, kind: FolderKind) -> Vec<MailboxId> {
        let mut ranks: [Vec<MailboxId>; 3] = Default::default();
        for mailbox in self.mailboxes.iter().filter(|one| self.kind_of(one) == kind) {
            let rank =
                if mailbox.name.is_inbox() { 0 } else { 1 + usize::from(mailbox.special_use.is_none()) };
            ranks[rank].push(mailbox.id);
        }
        ranks.concat()
    }
}

#[cfg(test)]
impl Folders {
    /// Returns mailboxes with these names, and ids from 0. Those with standard names have their special uses.
    pub(super) fn named(names: &[&str]) -> Self {
        let mailbox = |(id, name): (u64, &&str)| Mailbox {
            id: MailboxId(id),
            name: name.parse().expect("a name"),
            special_use: SpecialUse::STANDARD.into_iter().find(|one| one.0 == *name).map(|one| one.1),
            uid_validity: 1,
            subscribed: true,
            sort_order: 0,
        };
        Self::new((0..).zip(names).map(mailbox).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shared_folders_are_left_out() {
        let all = Folders::named(&["INBOX", "Work", "Work/Sent", "Workshop", "Sent"]).mailboxes;
        let own = Folders::without_shared(all, &[0, 1, 4].map(MailboxId));
        assert_eq!(own.all(FolderKind::Kept), [0, 3].map(MailboxId));
        assert_eq!(own.all(FolderKind::Sent), [MailboxId(4)]);
    }

    #[test]
    fn subfolders_have_the_kind_of_their_parents() {
        let cases = [
            ("Archive/2026", FolderKind::Kept),
            ("Archive", FolderKind::Kept),
            ("INBOX", FolderKind::Kept),
            ("Junk/Not spam", FolderKind::Kept),
            ("Junk", FolderKind::Junk),
            ("Junk/Old", FolderKind::Junk),
            ("INBOX/Spam", FolderKind::Junk),
            ("Trash", FolderKind::Trash),
            ("Trash/Spam", FolderKind::Trash),
            ("[Gmail]/Bin", FolderKind::Trash),
            ("Sent Messages/2025", FolderKind::Sent),
        ];
        let folders = Folders::named(&cases.map(|(name, _)| name));
        for (id, (name, kind)) in (0..).zip(cases) {
            assert_eq!(folders.kind(MailboxId(id)), Some(kind), "{name}");
        }
        assert_eq!(folders.all(FolderKind::Kept), [2, 1, 0, 3].map(MailboxId));
    }
}
