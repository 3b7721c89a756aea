//! Why an entry of a source is not followed in full.

use sterna_storage_types::Error;

/// What the source can do about a problem.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ProblemKind {
    /// The entry has a value that cannot be used.
    Invalid,
    /// An address of the entry belongs to something else.
    Taken,
    /// An address of the entry is one that only an administrator assigns.
    Reserved,
    /// The directory has changed since the plan was made. A new plan may succeed.
    Changed,
}

/// A problem with one entry. The other entries are not affected.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Problem {
    /// The label of the entry.
    pub entry: String,
    /// What the source can do about it.
    pub kind: ProblemKind,
    /// Names the cause in the admin API.
    pub reason: &'static str,
    /// The address or value concerned.
    pub value: String,
    /// The problem as a sentence.
    pub text: String,
}

/// The causes of problems.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reason {
    NoId,
    RepeatedId,
    InvalidAddress,
    ForeignDomain,
    UnknownDomain,
    RepeatedAddress,
    AddressOfLeaver,
    AddressTaken,
    ReservedAddress,
    HiddenState,
    NotForwarded,
    GroupMove,
    OverQuota,
    InvalidName,
    TooManyAliases,
    NoGroups,
    EditedGroup,
    Administrator,
}

impl Reason {
    /// Returns the problem that this cause gives an entry.
    pub(crate) fn of(self, entry: &str, value: impl ToString) -> Problem {
        use ProblemKind::{Invalid, Reserved, Taken};
        let (kind, reason, text) = match self {
            Self::NoId => (Invalid, "no_id", "the entry has no usable id"),
            Self::RepeatedId => (Invalid, "repeated_id", "several entries have the id {}"),
            Self::InvalidAddress => (Invalid, "invalid_address", "\"{}\" is not an address"),
            Self::ForeignDomain => (Invalid, "foreign_domain", "{} is outside the domains of this source"),
            Self::UnknownDomain => (Invalid, "unknown_domain", "the domain of {} does not exist: add it"),
            Self::RepeatedAddress => (Taken, "repeated_address", "another entry has the address {} too"),
            Self::AddressOfLeaver => (
                Taken,
                "address_of_leaver",
                "{} is the account of a user that has left: rename, delete or release that account",
            ),
            Self::AddressTaken => (Taken, "address_taken", "{} belongs to another account, alias or group"),
            Self::ReservedAddress => (
                Reserved,
                "reserved_address",
                "{} is reserved, or gets the mail of others: an administrator can add it as an alias",
            ),
            Self::HiddenState => (
                Invalid,
                "hidden_state",
                "users without a readable userAccountControl: {}. They are neither suspended nor resumed: let \
                 search_login read the attribute",
            ),
            Self::NotForwarded => (
                Invalid,
                "not_forwarded",
                "the directory sends this user's mail to {}, but here it stays in the mailbox: set the account's \
                 forwarding",
            ),
            Self::GroupMove => (Invalid, "group_move", "a group cannot move to the domain of {}"),
            Self::OverQuota => {
                (Invalid, "over_quota", "the account's mail exceeds the quota of the domain of {}")
            }
            Self::InvalidName => (Invalid, "invalid_name", "the name is too long or has control characters"),
            Self::TooManyAliases => (Invalid, "too_many_aliases", "only the first {} aliases are used"),
            Self::EditedGroup => (
                Invalid,
                "edited_group",
                "the deletion of {} needs approval: it has settings or members of its own",
            ),
            Self::Administrator => (
                Invalid,
                "administrator",
                "the change of {} needs approval: it administers more than this source",
            ),
            Self::NoGroups => {
                (Invalid, "no_groups", "the search finds no groups, so groups stay as they are")
            }
        };
        Problem::new(entry, kind, reason, text, value.to_string())
    }
}

/// What a sync leaves out by design. Unlike a [`Reason`], it raises no alert.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Omission {
    DisabledUser,
    NoAddress,
    OtherRecipient,
    UnreadRecipients,
    ForeignAliases,
    OtherMembers,
    PersonalAccount,
    AccountSenders,
    KeptSenders,
    UnknownSenders,
    TooManySenders,
    Moderated,
}

impl Omission {
    /// Returns the note about an entry.
    pub(crate) fn of(self, entry: &str, value: impl ToString) -> Problem {
        let (reason, text) = match self {
            Self::DisabledUser => ("disabled_user", "{} gets no account: the user is disabled"),
            Self::NoAddress => ("no_address", "the entry has no address"),
            Self::OtherRecipient => {
                ("other_recipient", "{} is a contact, public folder or dynamic group: add it by hand")
            }
            Self::UnreadRecipients => ("unread_recipients", "the search for contacts failed: {}"),
            Self::ForeignAliases => {
                ("foreign_aliases", "aliases in {} are outside the domains of this source")
            }
            Self::OtherMembers => ("other_members", "members that are no users of this source: {}"),
            Self::PersonalAccount => {
                ("personal_account", "{} is a shared mailbox in the directory, but a personal account here")
            }
            Self::AccountSenders => {
                ("account_senders", "{} accepts all senders: only groups can restrict them")
            }
            Self::KeptSenders => {
                ("kept_senders", "{} keeps its senders, although the directory restricts them")
            }
            Self::UnknownSenders => ("unknown_senders", "listed senders that have no known address: {}"),
            Self::TooManySenders => {
                ("too_many_senders", "a list of more than {} senders is not followed, so the group is closed")
            }
            Self::Moderated => {
                ("moderated", "the group is moderated: mail that would need approval is refused")
            }
        };
        Problem::new(entry, ProblemKind::Invalid, reason, text, value.to_string())
    }
}

impl Problem {
    /// Creates a problem. `{}` in the text stands for the value.
    fn new(entry: &str, kind: ProblemKind, reason: &'static str, text: &str, value: String) -> Self {
        Self { entry: entry.to_owned(), kind, reason, text: text.replace("{}", &value), value }
    }

    /// Returns whether a large directory has many such omissions, so that they are listed last.
    pub(crate) fn is_routine(&self) -> bool {
        matches!(self.reason, "disabled_user" | "no_address" | "foreign_domain")
    }

    /// Returns the problem for a change that the directory has refused. Fails if the error does not concern this
    /// entry alone.
    pub(crate) fn of_refusal(entry: &str, error: Error) -> Result<Self, Error> {
        let kind = match error {
            Error::Exists(_) => ProblemKind::Taken,
            Error::Changed(_) | Error::NotFound(_) => ProblemKind::Changed,
            Error::Invalid(_) | Error::TooLarge(_) => ProblemKind::Invalid,
            error => return Err(error),
        };
        let text = error.to_string();
        Ok(Self { entry: entry.to_owned(), kind, reason: "refused", value: text.clone(), text })
    }
}
