//! State of NOTIFY (RFC 5465): the events that a client has requested, and what it knows of the mailboxes
//! that are not open.

use std::collections::{BTreeMap, HashSet};

use sterna_storage::mailstore::{Counters, MailboxName, Rights};
use sterna_storage::types::MailboxKey;

use crate::imap::codec::notify::{Events, SelectedEvents};

/// The effect of a NOTIFY command.
pub struct Notify {
    /// Events of the open mailbox; `None`: the client wants none of them.
    pub selected: Option<SelectedEvents>,
    /// Events of other mailboxes.
    pub groups: Vec<Group>,
    /// What the client knows, by name.
    pub known: BTreeMap<MailboxName, KnownMailbox>,
    /// Annotations of the server that the client knows.
    pub server_metadata: Vec<KnownAnnotation>,
    /// Names that this client has changed itself. It is not notified of its own changes.
    pub own_changes: HashSet<String>,
    /// The lowest UID of the open mailbox for which the requested data items were not sent yet.
    pub next_uid: u32,
}

/// Events of some mailboxes.
pub struct Group {
    /// The mailboxes.
    pub mailboxes: Scope,
    /// The events.
    pub events: Events,
}

/// The mailboxes to which a group of events applies.
pub enum Scope {
    /// The mailboxes of the user's account.
    Personal,
    /// The subscribed mailboxes.
    Subscribed,
    /// These mailboxes and all below them.
    Subtree(Vec<MailboxName>),
    /// Exactly these mailboxes.
    Named(Vec<MailboxName>),
}

/// The name of an annotation, and a hash of its value.
pub type KnownAnnotation = (String, u64);

/// What a client knows of a name.
#[derive(Debug, Clone, PartialEq)]
pub struct KnownMailbox {
    /// The mailbox; `None` if the name is only a subscription or a superior of other mailboxes.
    pub mailbox: Option<MailboxKey>,
    /// The user's rights on it.
    pub rights: Rights,
    /// Whether it is subscribed.
    pub subscribed: bool,
    /// Whether mailboxes exist below it.
    pub has_children: bool,
    /// The requested events.
    pub events: Events,
    /// Its counters, if changes of its messages are requested.
    pub counters: Option<Counters>,
    /// Its annotations, if their changes are requested.
    pub metadata: Vec<KnownAnnotation>,
}

impl Notify {
    /// Returns the requested events of a name.
    pub fn events(&self, name: &MailboxName, is_personal: bool, is_subscribed: bool) -> Events {
        let applies = |scope: &Scope| match scope {
            Scope::Personal => is_personal,
            Scope::Subscribed => is_subscribed,
            Scope::Subtree(roots) => roots.iter().any(|root| name == root || name.is_inferior_to(root)),
            Scope::Named(names) => names.contains(name),
        };
        let groups = self.groups.iter().filter(|group| applies(&group.mailboxes));
        groups.fold(Events::default(), |events, group| events.union(group.events))
    }

    /// Whether expunged messages are reported only during commands.
    pub fn delays_expunges(&self) -> bool {
        self.selected.as_ref().is_some_and(|selected| selected.is_delayed)
    }

    /// Returns whether changes of the server's annotations are requested.
    pub fn wants_server_metadata(&self) -> bool {
        self.groups.iter().any(|group| group.events.server_metadata)
    }
}
