//! The table of what each command requires: the state of the session (RFC 9051 §3), and the user's rights on
//! each mailbox that the command uses (RFC 4314 §4). `cmd::access` enforces it, and a command gets no mailbox
//! that its row does not state.

use sterna_storage_mail::mailstore::Rights;

use crate::codec::command::{AppendArguments, Command, SearchSource};

/// The states in which a command is allowed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RequiredState {
    Any,
    NoLogin,
    Login,
    Selected,
}

/// The rights that a command needs on one mailbox.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Need {
    /// Each of these rights is needed.
    pub(crate) all: Rights,
    /// One of these rights is needed too.
    pub(crate) any: Rights,
    /// Whether the command changes the mailbox, so that it must not have been opened read-only.
    pub(crate) writes: bool,
    /// Text of `NO [NOPERM]`.
    pub(crate) refusal: &'static str,
}

impl Need {
    const fn all(all: Rights) -> Self {
        Self { all, any: Rights::ALL, writes: false, refusal: "You have no right to do this in that mailbox" }
    }

    pub(crate) fn is_met_by(self, rights: Rights) -> bool {
        rights.contains(self.all) && rights.has_any(self.any)
    }
}

const LOOKUP: Need = Need::all(Rights::LOOKUP);
const READ: Need = Need::all(Rights::READ);
const INSERT: Need = Need::all(Rights::INSERT);
const CREATE: Need = Need::all(Rights::CREATE);
const DELETE: Need = Need::all(Rights::DELETE_MAILBOX);
const ADMINISTER: Need = Need::all(Rights::ADMINISTER);
const EXPUNGE: Need = Need { writes: true, ..Need::all(Rights::READ.union(Rights::EXPUNGE)) };
/// RFC 6851 §4.2, RFC 8508 §4.1.
const REMOVE: Need = Need { all: EXPUNGE.all.union(Rights::DELETE_MESSAGES), ..EXPUNGE };
/// STORE then changes only the flags that `Rights::flags` allows.
pub(crate) const STORE: Need = Need {
    all: Rights::READ,
    any: Rights::SEEN.union(Rights::WRITE).union(Rights::DELETE_MESSAGES),
    writes: true,
    refusal: "You have no right to change these flags",
};
const MY_RIGHTS: Need = Need {
    any: Rights::LOOKUP
        .union(Rights::READ)
        .union(Rights::INSERT)
        .union(Rights::CREATE)
        .union(Rights::DELETE_MAILBOX)
        .union(Rights::ADMINISTER),
    ..Need::all(Rights::NONE)
};
/// RFC 5464 §3.3. LIST needs the same for each mailbox whose annotations it returns.
pub(crate) const ANNOTATIONS: Need = Need {
    any: Rights::READ.union(Rights::SEEN).union(Rights::WRITE).union(Rights::INSERT).union(Rights::POST),
    ..LOOKUP
};
const SHARED_ANNOTATIONS: Need = Need {
    all: Rights::LOOKUP.union(Rights::WRITE),
    refusal: "Shared annotations need the right w",
    ..ANNOTATIONS
};

/// What a command requires.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Requirements<'c> {
    pub(crate) state: RequiredState,
    /// What the command needs on the open mailbox.
    pub(crate) selected: Option<Need>,
    /// The existing mailbox that the command names.
    pub(crate) named: Option<(&'c [u8], Need)>,
    /// The name at which the command creates a mailbox or adds messages.
    pub(crate) target: Option<(&'c [u8], Need)>,
    /// A command that looks for mailboxes finds only those on which the user has these rights.
    pub(crate) listed: Option<Rights>,
}

const LOGIN: Requirements<'static> =
    Requirements { state: RequiredState::Login, selected: None, named: None, target: None, listed: None };

fn selected(need: Need) -> Requirements<'static> {
    Requirements { state: RequiredState::Selected, selected: Some(need), ..LOGIN }
}

fn named(mailbox: &[u8], need: Need) -> Requirements<'_> {
    Requirements { named: Some((mailbox, need)), ..LOGIN }
}

impl<'c> Requirements<'c> {
    /// Returns the row of a command. The match has no default arm, so a new command does not compile without
    /// a row.
    #[deny(clippy::wildcard_enum_match_arm)]
    pub(crate) fn of(command: &'c Command) -> Self {
        match command {
            Command::Capability | Command::Noop | Command::Logout | Command::Id(_) => {
                Self { state: RequiredState::Any, ..LOGIN }
            }
            Command::StartTls | Command::Authenticate { .. } | Command::Login { .. } => {
                Self { state: RequiredState::NoLogin, ..LOGIN }
            }
            Command::Enable(_)
            | Command::Namespace
            | Command::GetJmapAccess
            | Command::Compress
            | Command::Unauthenticate
            | Command::Idle => LOGIN,
            Command::Select { mailbox, .. }
            | Command::Status { mailbox, .. }
            | Command::GetQuotaRoot(mailbox) => named(mailbox, READ),
            Command::Create { mailbox, .. } => LOGIN.with_target(mailbox, CREATE),
            Command::Delete(mailbox) => named(mailbox, DELETE),
            Command::Rename { from, to } => named(from, DELETE).with_target(to, CREATE),
            Command::Subscribe(mailbox) | Command::Unsubscribe(mailbox) => named(mailbox, LOOKUP),
            // STATUS responses and events of messages also need `r`, for each mailbox.
            Command::List(_) | Command::Lsub { .. } | Command::Notify(_) => LOGIN.with_listed(Rights::LOOKUP),
            Command::GetQuota(_) => LOGIN.with_listed(Rights::READ),
            Command::Append(arguments) => Self::of_append(arguments),
            Command::SetAcl { mailbox, .. }
            | Command::DeleteAcl { mailbox, .. }
            | Command::GetAcl(mailbox)
            | Command::ListRights { mailbox, .. } => named(mailbox, ADMINISTER),
            Command::MyRights(mailbox) => named(mailbox, MY_RIGHTS),
            // An empty name means the user's annotations of the server.
            Command::GetMetadata(arguments) if arguments.mailbox.is_empty() => LOGIN,
            Command::GetMetadata(arguments) => named(&arguments.mailbox, ANNOTATIONS),
            Command::SetMetadata { mailbox, .. } if mailbox.is_empty() => LOGIN,
            Command::SetMetadata { mailbox, values } if values.iter().all(|(name, _)| name.is_private) => {
                named(mailbox, ANNOTATIONS)
            }
            Command::SetMetadata { mailbox, .. } => named(mailbox, SHARED_ANNOTATIONS),
            // CLOSE expunges only with `e`, and FETCH sets `\Seen` only with `s`.
            Command::Check
            | Command::Close
            | Command::Unselect
            | Command::Search(_)
            | Command::UidBatches(_)
            | Command::Sort(_)
            | Command::Thread(_)
            | Command::Fetch(_) => selected(READ),
            Command::MultiSearch(search) => {
                let row =
                    if search.sources.contains(&SearchSource::Selected) { selected(READ) } else { LOGIN };
                row.with_listed(Rights::LOOKUP.union(Rights::READ))
            }
            Command::Store(_) => selected(STORE),
            Command::Expunge(_) => selected(EXPUNGE),
            Command::Copy { mailbox, remove: false, .. } => selected(READ).with_target(mailbox, INSERT),
            Command::Copy { mailbox, remove: true, .. } => selected(REMOVE).with_target(mailbox, INSERT),
        }
    }

    /// Returns the row of APPEND or REPLACE.
    pub(crate) fn of_append(arguments: &'c AppendArguments) -> Self {
        let row = if arguments.replaces.is_some() { selected(REMOVE) } else { LOGIN };
        row.with_target(&arguments.mailbox, INSERT)
    }

    /// Returns the row of a URL in CATENATE. Without a name, the URL refers to the open mailbox.
    pub(crate) fn of_url(mailbox: Option<&'c [u8]>) -> Self {
        mailbox.map_or(selected(READ), |mailbox| named(mailbox, READ))
    }

    fn with_target(self, mailbox: &'c [u8], need: Need) -> Self {
        Self { target: Some((mailbox, need)), ..self }
    }

    fn with_listed(self, rights: Rights) -> Self {
        Self { listed: Some(rights), ..self }
    }
}
