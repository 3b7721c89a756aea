//! What users do with messages, and what that says about them.

use sterna_storage_auxiliary::spam::{Evidence, MovedMessage};
use sterna_storage_directory::Account;
use sterna_storage_types::{AccountId, Flags, MailboxId, SystemFlag, Uid};

use super::folder_names::FolderKind;
use super::folders::Folders;
use crate::sign_codes::PHISHING_KEYWORD;

/// The keywords of RFC 9051 §2.3.2, and those of Thunderbird and Apple Mail.
const JUNK_KEYWORDS: [&str; 2] = ["$Junk", "Junk"];
const GOOD_KEYWORDS: [&str; 3] = ["$NotJunk", "NonJunk", "NotJunk"];

/// Returns whether one of these keywords is among the flags.
pub(super) fn has_keyword(flags: &Flags, names: &[&str]) -> bool {
    flags.keywords.iter().any(|one| names.iter().any(|name| one.as_str().eq_ignore_ascii_case(name)))
}

/// Which of the keywords for junk and for good mail a message has.
#[derive(Debug, Clone, Copy)]
pub struct JunkKeywords {
    has_junk: bool,
    has_good: bool,
}

impl JunkKeywords {
    /// Finds the keywords among the flags.
    pub fn of(flags: &Flags) -> Self {
        Self { has_junk: has_keyword(flags, &JUNK_KEYWORDS), has_good: has_keyword(flags, &GOOD_KEYWORDS) }
    }

    /// Returns whether there is none of them.
    pub fn is_empty(self) -> bool {
        !self.has_junk && !self.has_good
    }

    /// Returns whether they say junk or good. Both together say nothing (RFC 9051 §2.3.2).
    pub(super) fn is_junk(self) -> Option<bool> {
        (self.has_junk != self.has_good).then_some(self.has_junk)
    }
}

/// What a user has done with a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Act {
    /// Moved or copied it from this mailbox of the same account.
    MovedFrom(MailboxId),
    /// Uploaded it, or copied it from another account.
    Uploaded,
    /// Gave it a keyword for junk.
    MarkedJunk,
    /// Gave it a keyword for junk while it had one for good mail.
    CorrectedToJunk,
    /// Removed its keywords for junk.
    Unmarked,
    /// Gave it a keyword for good mail.
    MarkedGood {
        /// Whether it was read. Mail programs mark new mail by themselves.
        is_read: bool,
    },
    /// Gave it a keyword for good mail while it had one for junk, or removed that for phishing from good mail.
    CorrectedToGood,
}

impl Act {
    /// Returns the act that changes the flags of a message like this, if it concerns junk.
    pub fn of_flags(before: &Flags, after: &Flags) -> Option<Self> {
        let old = JunkKeywords::of(before);
        let new = JunkKeywords::of(after);
        let was_suspected = has_keyword(before, &[PHISHING_KEYWORD]);
        let is_cleared = was_suspected && !has_keyword(after, &[PHISHING_KEYWORD]);
        match (new.has_junk && !old.has_junk, new.has_good && !old.has_good) {
            (true, true) => None,
            (true, false) if old.has_good => Some(Self::CorrectedToJunk),
            (true, false) => Some(Self::MarkedJunk),
            _ if after.contains(SystemFlag::Deleted) => None,
            (false, true) if old.has_junk => Some(Self::CorrectedToGood),
            (false, _) if is_cleared && new.is_junk() == Some(false) => Some(Self::CorrectedToGood),
            // Mail programs set these keywords by themselves, also on read mail and in Junk.
            (false, true) if was_suspected => None,
            (false, true) => Some(Self::MarkedGood { is_read: after.contains(SystemFlag::Seen) }),
            (false, false) => (old.has_junk && !new.has_junk).then_some(Self::Unmarked),
        }
    }
}

/// An act, and the message as it is stored afterwards.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UserAction {
    /// What the user has done.
    pub act: Act,
    /// The mailbox of the message.
    pub mailbox: MailboxId,
    /// Its UID there.
    pub uid: Uid,
}

/// Returns the actions from which filters may learn. Each comes with its user.
///
/// A guest in one folder of a person can create a subfolder of any name, and fill it. So only a guest that may use Junk
/// itself is trusted.
pub(crate) fn trusted<'a>(
    actions: impl IntoIterator<Item = &'a (AccountId, UserAction)>,
    account: &Account,
    folders: &Folders,
) -> Vec<UserAction> {
    let uses_junk = |action: &UserAction| match action.act {
        Act::MovedFrom(source) => folders.is_stated_junk(source) || folders.is_stated_junk(action.mailbox),
        _ => false,
    };
    let actions = actions.into_iter();
    let kept = actions.filter(|(user, action)| *user == account.id || account.shared || uses_junk(action));
    kept.map(|(_, action)| *action).collect()
}

/// Returns what the actions say about their messages, in the same order. Most say nothing.
pub(crate) fn lessons(actions: &[UserAction], folders: &Folders) -> Vec<MovedMessage> {
    let lesson = |action: &UserAction| {
        let (is_junk, evidence) = meaning(action, folders)?;
        Some(MovedMessage { mailbox: action.mailbox, uid: action.uid, is_junk, evidence })
    };
    actions.iter().filter_map(lesson).collect()
}

fn meaning(action: &UserAction, folders: &Folders) -> Option<(bool, Evidence)> {
    use FolderKind::{Junk, Kept};
    match (action.act, folders.kind(action.mailbox)?) {
        (Act::MovedFrom(source), kind) => match (folders.kind(source) == Some(Junk), kind) {
            (false, Junk) => Some((true, Evidence::Certain)),
            (true, Kept) if folders.is_for_good_mail(action.mailbox) => Some((false, Evidence::Certain)),
            (true, Kept) => Some((false, Evidence::Filed)),
            _ => None,
        },
        (Act::Uploaded, kind @ (Junk | Kept)) => Some((kind == Junk, Evidence::Upload)),
        // Mail programs mark by themselves what the server has filed as junk.
        (Act::MarkedJunk, Junk) => Some((true, Evidence::Weak)),
        (Act::MarkedJunk | Act::CorrectedToJunk, _) => Some((true, Evidence::Certain)),
        (Act::CorrectedToGood, Junk | Kept) | (Act::MarkedGood { .. }, Junk) | (Act::Unmarked, Kept) => {
            Some((false, Evidence::Certain))
        }
        (Act::MarkedGood { is_read: true }, Kept) => Some((false, Evidence::Weak)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NAMES: [&str; 9] =
        ["INBOX", "Junk", "Trash", "Archive", "Spam", "Deleted Messages", "Sent", "Ham", "Away"];
    const JUNK: Option<(bool, Evidence)> = Some((true, Evidence::Certain));
    const GOOD: Option<(bool, Evidence)> = Some((false, Evidence::Certain));

    fn id(name: &str) -> MailboxId {
        MailboxId(NAMES.iter().position(|one| *one == name).expect("known") as u64)
    }

    fn meaning_in(name: &str, act: Act) -> Option<(bool, Evidence)> {
        meaning(&UserAction { act, mailbox: id(name), uid: Uid::MIN }, &Folders::named(&NAMES))
    }

    #[test]
    fn moves_to_and_from_junk_are_lessons() {
        for (from, to, expected) in [
            ("INBOX", "Junk", JUNK),
            ("INBOX", "Spam", JUNK),
            ("Trash", "Junk", JUNK),
            ("Junk", "INBOX", GOOD),
            ("Junk", "Archive", GOOD),
            ("Spam", "INBOX", GOOD),
            ("Junk", "Ham", GOOD),
            ("Junk", "Away", Some((false, Evidence::Filed))),
            ("Junk", "Trash", None),
            ("Junk", "Deleted Messages", None),
            ("Junk", "Junk", None),
            ("Junk", "Spam", None),
            ("INBOX", "Trash", None),
            ("INBOX", "Archive", None),
        ] {
            assert_eq!(meaning_in(to, Act::MovedFrom(id(from))), expected, "{from} {to}");
        }
        assert_eq!(meaning_in("Spam", Act::Uploaded), Some((true, Evidence::Upload)));
        assert_eq!(meaning_in("Sent", Act::Uploaded), None);
    }

    #[test]
    fn keywords_are_lessons_unless_programs_set_them() {
        let flags = |names: &str| Flags {
            keywords: names.split_whitespace().map(|name| name.parse().expect("a keyword")).collect(),
            ..Flags::default()
        };
        for (name, before, after, expected) in [
            ("INBOX", "", "$junk", JUNK),
            ("Trash", "NonJunk", "Junk", JUNK),
            ("INBOX", "$Junk", "$Junk Junk", None),
            ("INBOX", "", "$Junk $NotJunk", None),
            ("INBOX", "$Junk", "", GOOD),
            ("INBOX", "Junk", "Junk NonJunk", GOOD),
            ("INBOX", "", "NonJunk", None),
            ("INBOX", "$Phishing", "$Phishing $NotJunk", None),
            ("Junk", "$Phishing", "$Phishing $NotJunk", None),
            ("INBOX", "$Phishing $NotJunk", "$NotJunk", GOOD),
            ("INBOX", "$Phishing Junk", "$Phishing NonJunk", GOOD),
            ("INBOX", "$Phishing", "NonJunk", GOOD),
            ("INBOX", "$Phishing", "$Phishing NonJunk", None),
            ("INBOX", "$Phishing", "", None),
            ("Junk", "", "$NotJunk", GOOD),
            ("Junk", "$NotJunk", "$Junk", JUNK),
            ("Junk", "", "$Junk", Some((true, Evidence::Weak))),
            ("Junk", "$Junk", "", None),
            ("Trash", "$Junk", "$NotJunk", None),
        ] {
            let act = Act::of_flags(&flags(before), &flags(after));
            assert_eq!(act.and_then(|act| meaning_in(name, act)), expected, "{name}: {before} to {after}");
        }
        let mut read = flags("$Phishing NonJunk");
        read.system = read.system.with(SystemFlag::Seen);
        assert_eq!(Act::of_flags(&flags("$Phishing"), &read), None);
    }
}
