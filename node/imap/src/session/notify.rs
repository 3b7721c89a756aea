//! State of NOTIFY (RFC 5465): the events that a client has requested, and what the client knows about the
//! mailboxes that are not open.

use std::collections::{BTreeMap, HashSet};

use sterna_gateway_net::budget::Reservation;
use sterna_storage_mail::mailstore::{Counters, MailboxName, Rights, SpecialUse};
use sterna_storage_types::{AccountId, MailboxKey, UidSet};

use super::mailbox_path::{OTHER_USERS, SHARED};
use crate::codec::command::{FetchItem, Section, SectionText};
use crate::codec::notify::{Events, SelectedEvents};

/// The state that a NOTIFY command has set up.
pub struct Notify {
    /// Requested events for the open mailbox; `None` if the client wants no such events.
    pub selected: Option<SelectedEvents>,
    /// Requested events for the mailboxes that are not open.
    pub groups: Vec<Group>,
    /// What the client knows about each mailbox name. With [`Self::wants_names`], this includes the names
    /// without events, because a mailbox that enters or leaves a scope is neither new nor deleted.
    pub known: BTreeMap<MailboxName, KnownMailbox>,
    /// The other accounts that share mailboxes with the user, as far as a scope can contain these.
    pub owners: Vec<AccountId>,
    /// The server annotations that the client knows.
    pub server_metadata: Vec<KnownAnnotation>,
    /// Mailbox names that this client has changed itself. A client is not notified of its own changes.
    pub own_changes: HashSet<String>,
    /// Messages from `next_uid` on that this client has added to the open mailbox.
    pub own_messages: UidSet,
    /// The lowest UID in the open mailbox for which the requested data items have not been sent yet.
    pub next_uid: u32,
    /// The rights that the user needs on a mailbox to learn of it.
    pub listed: Rights,
    /// Memory for `selected`, `groups` and `known`.
    pub held: Reservation,
}

/// Events that are requested for a set of mailboxes.
pub struct Group {
    /// The mailboxes to which `events` applies.
    pub mailboxes: Scope,
    /// The requested events.
    pub events: Events,
}

/// The mailboxes to which a group of events applies.
pub enum Scope {
    /// The mailboxes of the user's account.
    Personal,
    /// The subscribed mailboxes.
    Subscribed,
    /// These mailboxes and all mailboxes below them.
    Subtree(Vec<MailboxName>),
    /// Exactly these mailboxes.
    Named(Vec<MailboxName>),
}

/// The name of an annotation, and a hash of its value.
pub type KnownAnnotation = (String, u64);

/// What a client knows about a mailbox name.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct KnownMailbox {
    /// The mailbox; `None` if the name exists only as a subscription or as a parent of other mailboxes.
    pub mailbox: Option<MailboxKey>,
    /// The user's rights on the mailbox.
    pub rights: Rights,
    /// Whether the name is subscribed.
    pub subscribed: bool,
    /// Whether mailboxes exist below the name.
    pub has_children: bool,
    /// The mailbox's special use.
    pub special_use: Option<SpecialUse>,
    /// The requested events.
    pub events: Events,
    /// The counters as the user sees them, if the client has requested events for its messages.
    pub counters: Option<Counters>,
    /// The mailbox's annotations, if the client has requested events for them.
    pub metadata: Vec<KnownAnnotation>,
}

impl KnownMailbox {
    /// Whether the name is a mailbox that the user can list but not read.
    pub fn lacks_access(&self) -> bool {
        self.mailbox.is_some() && !self.rights.contains(Rights::READ)
    }

    /// Returns the memory that this entry takes under `name`, in octets.
    pub fn octets(&self, name: &MailboxName) -> usize {
        let annotations = self.metadata.iter().map(|(name, _)| name.len() + 48).sum::<usize>();
        2 * size_of::<Self>() + name.as_str().len() + annotations
    }
}

impl Notify {
    /// Returns the events that the client has requested for a mailbox name.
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

    /// Whether changes of names or subscriptions are requested for any mailbox.
    pub fn wants_names(&self) -> bool {
        self.groups.iter().any(|group| group.events.names || group.events.subscriptions)
    }

    /// Whether a scope may contain mailboxes of other accounts.
    pub fn reaches_others(&self) -> bool {
        self.reaches(OTHER_USERS) || self.reaches(SHARED)
    }

    /// Whether a scope may contain names of other accounts that begin with `prefix`.
    pub fn reaches(&self, prefix: &str) -> bool {
        let is_related =
            |name: &MailboxName| name.as_str().starts_with(prefix) || prefix.starts_with(name.as_str());
        self.groups.iter().any(|group| match &group.mailboxes {
            Scope::Personal => false,
            Scope::Subscribed => true,
            Scope::Subtree(names) | Scope::Named(names) => names.iter().any(is_related),
        })
    }

    /// Returns the memory that the names in the request take, in octets.
    pub fn request_octets(&self) -> usize {
        let mailboxes = self.groups.iter().flat_map(|group| match &group.mailboxes {
            Scope::Personal | Scope::Subscribed => &[][..],
            Scope::Subtree(names) | Scope::Named(names) => &names[..],
        });
        let fields = self.selected.iter().flat_map(|selected| &selected.items).flat_map(|item| match item {
            FetchItem::Section {
                section: Section { text: Some(SectionText::Fields { names, .. }), .. },
                ..
            } => &names[..],
            _ => &[][..],
        });
        // FETCH works on two copies of the items.
        mailboxes.map(|name| name.as_str().len() + 48).sum::<usize>()
            + fields.map(|name| 3 * (name.len() + 48)).sum::<usize>()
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
