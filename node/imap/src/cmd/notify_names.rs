//! Compares two states of the mailbox names, and decides which LIST responses NOTIFY sends (RFC 5465 §5.4,
//! §5.5 and §5.9).

use std::collections::{BTreeMap, HashMap, HashSet};

use sterna_node_mailbox::mailbox_name::NameEncoding;
use sterna_storage_mail::mailstore::MailboxName;
use sterna_storage_types::MailboxKey;

use crate::codec::notify::Events;
use crate::codec::writer;
use crate::session::notify::KnownMailbox;

type Names = BTreeMap<MailboxName, KnownMailbox>;

/// What a LIST response says besides the state of its name.
#[derive(Clone, Copy)]
pub(super) enum Listing<'n> {
    Plain,
    /// The user can no longer list a mailbox of another account.
    NoAccess,
    /// The mailbox had this name before.
    Renamed(&'n MailboxName),
}

/// The names before and after some changes.
pub(super) struct NameChanges<'n> {
    before: &'n Names,
    now: &'n Names,
    /// The names that the client has changed itself.
    own: &'n HashSet<String>,
    old_names: HashMap<MailboxKey, &'n MailboxName>,
    new_names: HashMap<MailboxKey, &'n MailboxName>,
    /// The parents of the created and deleted mailboxes that [`Self::listing`] has met.
    parents: HashSet<MailboxName>,
    absent: KnownMailbox,
}

impl<'n> NameChanges<'n> {
    pub(super) fn new(before: &'n Names, now: &'n Names, own: &'n HashSet<String>) -> Self {
        let by_mailbox = |names: &'n Names| {
            names.iter().filter_map(|(name, known)| Some((known.mailbox?, name))).collect()
        };
        Self {
            before,
            now,
            own,
            old_names: by_mailbox(before),
            new_names: by_mailbox(now),
            parents: HashSet::new(),
            absent: KnownMailbox::default(),
        }
    }

    /// Returns the names of both states, each before its parent.
    pub(super) fn names(&self) -> Vec<&'n MailboxName> {
        let mut names: Vec<_> = self.before.keys().chain(self.now.keys()).collect();
        names.sort();
        names.dedup();
        names.reverse();
        names
    }

    pub(super) fn now(&self, name: &MailboxName) -> &KnownMailbox {
        self.now.get(name).unwrap_or(&self.absent)
    }

    fn before(&self, name: &MailboxName) -> &KnownMailbox {
        self.before.get(name).unwrap_or(&self.absent)
    }

    /// Returns the state before the changes. If a mailbox was renamed to `name`, that state is under its old name.
    pub(super) fn origin(&self, name: &MailboxName) -> &KnownMailbox {
        self.before(self.old_name(name).unwrap_or(name))
    }

    fn old_name(&self, name: &MailboxName) -> Option<&'n MailboxName> {
        self.old_names.get(&self.now(name).mailbox?).copied().filter(|old| *old != name)
    }

    /// Returns the events that are requested for a name or its mailbox in either state.
    fn events(&self, name: &MailboxName) -> Events {
        self.now(name).events.union(self.before(name).events).union(self.origin(name).events)
    }

    /// Returns whether the mailbox was renamed only because a superior was, and the client knows of that rename:
    /// it gets a response for the superior, or has renamed the superior itself.
    fn moved_along(&self, name: &MailboxName, old: &MailboxName) -> bool {
        name.superiors().any(|superior| {
            let rest = name.as_str().strip_prefix(superior.as_str());
            self.old_name(&superior).is_some_and(|from| old.as_str().strip_prefix(from.as_str()) == rest)
                && (self.events(&superior).names || self.own.contains(superior.as_str()))
        })
    }

    /// Whether the client has changed a name below this one.
    fn is_above_own(&self, name: &MailboxName) -> bool {
        self.own.iter().any(|own| own.strip_prefix(name.as_str()).is_some_and(|rest| rest.starts_with('/')))
    }

    /// Returns the response for a name, if it gets one. Must be called in the order of [`Self::names`].
    pub(super) fn listing(&mut self, name: &MailboxName) -> Option<Listing<'n>> {
        let was = self.before(name);
        let now = self.now(name);
        let is_parent = self.parents.contains(name);
        if was == now && !is_parent || self.own.contains(name.as_str()) {
            return None;
        }
        let events = self.events(name);
        let subscription = events.subscriptions && was.subscribed != now.subscribed;
        if let Some(old) = self.old_name(name) {
            let is_wanted = (events.names || subscription) && !self.moved_along(name, old);
            return is_wanted.then_some(Listing::Renamed(old));
        }
        let new_name = was.mailbox.and_then(|mailbox| self.new_names.get(&mailbox));
        if new_name.is_some() && now.mailbox.is_none() {
            // The mailbox was renamed. The response for its new name has this name in OLDNAME, so it needs none.
            return None;
        }
        // §5.4: the INBOX that replaces a renamed one is not reported.
        let existence = was.mailbox != now.mailbox && !name.is_inbox() && !self.is_above_own(name);
        let children =
            was.has_children != now.has_children && now.mailbox.is_some() && !self.is_above_own(name);
        let access = was.lacks_access() != now.lacks_access() || existence && name.is_in_other_account();
        let listing = if subscription || events.names && (existence || children || is_parent) {
            Some(Listing::Plain)
        } else if access && (events.messages || events.metadata) {
            Some(if now.mailbox.is_some() { Listing::Plain } else { Listing::NoAccess })
        } else {
            None
        };
        if existence {
            self.parents.extend(name.parent());
        }
        listing
    }
}

/// Writes the LIST response for a name.
pub(super) fn write_list(
    out: &mut Vec<u8>,
    names: NameEncoding,
    name: &MailboxName,
    known: &KnownMailbox,
    listing: Listing<'_>,
) {
    out.extend_from_slice(b"* LIST (");
    if known.lacks_access() || matches!(listing, Listing::NoAccess) {
        out.extend_from_slice(b"\\NoAccess ");
    }
    if known.mailbox.is_none() {
        out.extend_from_slice(b"\\NonExistent ");
    }
    out.extend_from_slice(if known.has_children { b"\\HasChildren" } else { b"\\HasNoChildren" });
    if known.subscribed {
        out.extend_from_slice(b" \\Subscribed");
    }
    if let Some(special_use) = known.special_use {
        out.push(b' ');
        out.extend_from_slice(special_use.attribute().as_bytes());
    }
    out.extend_from_slice(b") \"/\" ");
    writer::mailbox(out, name.as_str(), names);
    if let Listing::Renamed(old) = listing {
        out.extend_from_slice(b" (\"OLDNAME\" (");
        writer::mailbox(out, old.as_str(), names);
        out.extend_from_slice(b"))");
    }
    out.extend_from_slice(b"\r\n");
}
