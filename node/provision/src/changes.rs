//! Turns the matched entries of a source into a plan: for each entry the steps that people read, and the edit
//! that makes them. A source sets only addresses, names, details for the address book, its own aliases,
//! suspensions, its own members, and the senders of groups.

use std::collections::{BTreeSet, HashMap, HashSet};

use serde_json::Value;
use sterna_storage_directory::{
    DetailsChange, GroupSenders, Holder, Link, LinkEdit, LinkKind, Linked, Occupant, SourceAge,
    check_display_name, interim_address,
};
use sterna_storage_types::{AccountId, Address, DomainId};

use crate::details::{self, DetailsPlan};
use crate::matching::{Matched, Matching, contains};
use crate::model::{AccountState, DirectoryState, GroupState};
use crate::plan::{Action, Difference, Kind, Step, address_steps};
use crate::present::Present;
use crate::problem::{Omission, Problem, Reason};
use crate::senders::{self, Senders};
use crate::source::{Entry, ListedSender, SyncSource, Wanted};

/// Maximum aliases that a source manages for one account or group. They are listed in one stored record.
///
/// Past the limit: further aliases of an LDAP or SCIM entry are left out, and reported.
pub(crate) const ENTRY_ALIASES: usize = 200;
const CONTACT_DIGEST_OCTETS: usize = 8;

/// What a change does with its account or group, besides its edit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fate {
    /// It is created first. Until then, the object in the edit's link is a placeholder.
    Created,
    Kept,
    /// It is a group, and is deleted in place of the edit.
    Deleted,
}

/// A user or contact that joins or leaves a group.
#[derive(Debug, Clone)]
pub(crate) struct Member {
    pub(crate) id: String,
    /// Its address after the plan's renames.
    pub(crate) address: Address,
}

/// All changes of one entry.
#[derive(Debug, Clone)]
pub(crate) struct Change {
    pub(crate) label: String,
    pub(crate) fate: Fate,
    /// The present address, or the one at which it is created.
    pub(crate) address: Address,
    pub(crate) edit: LinkEdit,
    pub(crate) joining: Vec<Member>,
    pub(crate) leaving: Vec<Member>,
    /// The new senders of a group.
    pub(crate) senders: Option<Senders>,
    /// Whether the account is created as a shared mailbox.
    pub(crate) is_shared: bool,
    /// Empty if only the link changes.
    pub(crate) steps: Vec<Step>,
}

/// The changes that make the directory follow a source.
#[derive(Debug, Clone, Default)]
pub struct Plan {
    /// Why entries are not followed in full.
    pub problems: Vec<Problem>,
    pub(crate) changes: Vec<Change>,
    /// Changes that need approval although they may be few.
    pub(crate) concerns: Vec<Problem>,
    /// What is not followed by design. The routine omissions come last.
    pub(crate) left_out: Vec<Problem>,
    /// Whether the source has never had a link.
    pub(crate) is_first: bool,
}

impl Plan {
    pub(crate) fn new(source: &SyncSource, wanted: &Wanted, present: &Present) -> anyhow::Result<Self> {
        let mut matching = Matching::new(source, wanted, present);
        let problems = std::mem::take(&mut matching.problems);
        let users = matching.matched.iter().filter(|matched| matched.kind == LinkKind::Account);
        let mut planner = Planner {
            by_id: users.clone().map(|matched| (matched.entry.id.as_str(), matched)).collect(),
            by_object: users.filter_map(|matched| Some((matched.object()?, matched))).collect(),
            matching: &matching,
            problems,
            left_out: Vec::new(),
        };
        let mut changes = Vec::new();
        let mut concerns = Vec::new();
        for (link, holder) in &matching.gone {
            let Some(change) = planner.departure(link, holder) else { continue };
            let members = present.members.get(&link.object).map_or(0, Vec::len);
            if present.groups.get(&link.object).is_some_and(senders::is_configured)
                || members > change.leaving.len()
            {
                concerns.push(Reason::EditedGroup.of(&change.label, &holder.address));
            }
            changes.push(change);
        }
        for matched in &matching.matched {
            changes.extend(planner.change(matched)?);
            let entry = &matched.entry;
            if let Some(target) = &entry.forwards_to
                && matched.kind == LinkKind::Account
                && (!entry.is_disabled || entry.is_shared)
                && matched.object().is_none_or(|object| !present.forwarding.contains(&object))
            {
                planner.problems.push(Reason::NotForwarded.of(&entry.label, target));
            }
        }
        let Planner { problems, left_out, .. } = planner;
        let known: HashSet<&Problem> = problems.iter().collect();
        let omissions = left_out.iter().chain(&wanted.left_out).chain(&matching.left_out);
        let (routine, mut left_out): (Vec<Problem>, Vec<Problem>) =
            omissions.filter(|omission| !known.contains(*omission)).cloned().partition(Problem::is_routine);
        left_out.extend(routine);
        Ok(Self { problems, changes, concerns, left_out, is_first: present.age == SourceAge::Unused })
    }

    /// Returns whether there is nothing to write.
    pub fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }

    /// Returns the steps of all entries.
    pub fn steps(&self) -> Vec<Step> {
        self.changes.iter().flat_map(|change| change.steps.iter().cloned()).collect()
    }

    /// Returns an id that only a plan with the same steps for the same entries has. Its end depends only on the
    /// users that leave.
    pub fn id(&self) -> String {
        let mut hasher = blake3::Hasher::new();
        for change in self.changes.iter().filter(|change| !change.steps.is_empty()) {
            hasher.update(format!("{:?}{:?}", change.edit.link.id, change.steps).as_bytes());
        }
        format!("{}{}", &hasher.finalize().to_hex()[..16], self.leavers_id())
    }

    pub(crate) fn leavers_id(&self) -> String {
        let ids: BTreeSet<&String> = self.leavers().map(|link| &link.id).collect();
        blake3::hash(format!("{ids:?}").as_bytes()).to_hex()[..8].to_owned()
    }

    /// Returns the links of the users that were active until this plan.
    pub(crate) fn leavers(&self) -> impl Iterator<Item = &Link> {
        self.changes.iter().filter_map(Change::suspended_link).filter(|link| link.is_active)
    }

    /// Returns the existing accounts that the plan links or changes, or from which it takes an alias.
    pub fn accounts(&self) -> Vec<AccountId> {
        let mut objects = BTreeSet::new();
        for Change { fate, edit, .. } in &self.changes {
            objects.extend((*fate != Fate::Created).then_some(edit.link.object));
            objects.extend(edit.freed.iter().map(|(_, owner)| *owner));
        }
        let account = |object| if let Linked::Account(id) = object { Some(id) } else { None };
        objects.into_iter().filter_map(account).collect()
    }

    /// Returns the number of groups that are deleted or renamed.
    pub(crate) fn changed_groups(&self) -> u64 {
        let groups = self.changes.iter().filter(|change| change.edit.link.object.kind() == LinkKind::Group);
        groups.filter(|change| change.fate == Fate::Deleted || change.edit.address.is_some()).count() as u64
    }

    /// Returns the part that finishes an interrupted run: the changes of the accounts that are at interim
    /// addresses, and of the accounts whose addresses these take.
    pub(crate) fn interrupted_part(self) -> Self {
        let mut rest: HashMap<String, Change> = HashMap::new();
        let mut changes = Vec::new();
        for change in self.changes {
            match change.edit.link.object {
                Linked::Account(id) if change.address == interim_address(id, &change.address) => {
                    changes.push(change)
                }
                Linked::Account(_) if change.fate == Fate::Kept => {
                    drop(rest.insert(change.address.lookup_key(), change))
                }
                _ => {}
            }
        }
        let mut next = 0;
        while let Some(change) = changes.get(next) {
            let taken: Vec<String> =
                change.edit.freed.iter().map(|(address, _)| address.lookup_key()).collect();
            changes.extend(taken.iter().filter_map(|address| rest.remove(address)));
            next += 1;
        }
        Self { changes, ..Self::default() }
    }

    /// Returns the number of accounts that are created or changed, or that leave a group. Routine changes of the
    /// address book do not count.
    pub fn changed_accounts(&self) -> u64 {
        let mut ids = HashSet::new();
        for Change { edit, leaving, steps, .. } in &self.changes {
            if edit.link.object.kind() == LinkKind::Account && !steps.iter().all(details::is_routine) {
                ids.insert(&edit.link.id);
            }
            ids.extend(leaving.iter().map(|member| &member.id));
        }
        ids.len() as u64
    }
}

struct Planner<'m, 'a> {
    matching: &'m Matching<'a>,
    by_id: HashMap<&'a str, &'m Matched<'a>>,
    by_object: HashMap<Linked, &'m Matched<'a>>,
    problems: Vec<Problem>,
    left_out: Vec<Problem>,
}

impl Planner<'_, '_> {
    /// Returns the change for an entry that is gone. An account keeps its mail and its aliases.
    fn departure(&self, link: &Link, holder: &Holder) -> Option<Change> {
        let gone = Link { is_active: false, is_gone: true, ..link.clone() };
        let edit = LinkEdit::new(Some(link.clone()), gone);
        let mut change = Change::new(holder.address.to_string(), Fate::Kept, &holder.address, edit);
        if link.object.kind() == LinkKind::Group {
            change.fate = Fate::Deleted;
            change.edit.freed = link.aliases.iter().map(|alias| (alias.clone(), link.object)).collect();
            change.leaving = self.managed_members(Some(link.object));
            change.steps.push(Step::plain(Action::Delete, Kind::Group, &holder.address));
        } else {
            change.set_access(self.matching.source, Some(holder), &holder.address);
        }
        change.writes().then_some(change)
    }

    fn change(&mut self, matched: &Matched<'_>) -> anyhow::Result<Option<Change>> {
        let Some(address) = matched.address() else { return Ok(None) };
        let Matched { kind, entry, holder, .. } = *matched;
        let own = matched.link.filter(|link| Some(link.object) == matched.object());
        let (placeholder, step_kind) = match kind {
            LinkKind::Account => (Linked::Account(AccountId(0)), Kind::Account),
            LinkKind::Group => (Linked::Group(DomainId(0), 0), Kind::Group),
        };
        let stays_inactive = entry.hides_state && own.is_some_and(|link| !link.is_active);
        let link = Link {
            source: self.matching.source.name.clone(),
            id: entry.id.clone(),
            object: matched.object().unwrap_or(placeholder),
            aliases: Vec::new(),
            is_active: !entry.is_disabled && !stays_inactive,
            is_gone: false,
            has_suspended: own.is_some_and(|link| link.has_suspended),
            data: entry.data.clone(),
            given_details: own.map_or(0, |link| link.given_details),
        };
        let fate = if holder.is_some() { Fate::Kept } else { Fate::Created };
        let present_address = holder.map_or(address, |holder| &holder.address);
        let edit = LinkEdit::new(matched.link.cloned(), link);
        let mut change = Change::new(entry.label.clone(), fate, present_address, edit);
        if holder.is_some() && own.is_none() {
            change.steps.push(Step::plain(Action::Adopt, step_kind, address));
        }
        if let Some(new) = matched.new_address {
            let owner = self.matching.take(new, matched.object()).ok().flatten();
            change.edit.freed.extend(owner.map(|owner| (new.clone(), owner)));
            if holder.is_some() {
                change.edit.address = Some(new.clone());
                let [old, new] = [present_address, new].map(|address| Value::from(address.to_string()));
                let fields = vec![Difference { name: "address".into(), old, new }];
                change.steps.push(Step { fields, ..Step::plain(Action::Rename, step_kind, address) });
            }
        }
        match entry.name.as_ref().filter(|name| holder.is_none_or(|holder| holder.name != **name)) {
            Some(name) if check_display_name(name).is_err() => {
                self.problems.push(Reason::InvalidName.of(&entry.label, ""));
            }
            name => change.edit.name = name.cloned(),
        }
        let removed = self.set_aliases(matched, address, &mut change.edit);
        self.set_members(matched, &mut change);
        if kind == LinkKind::Group {
            self.set_contacts(matched, own.map_or(&[][..], |link| &link.data), &mut change);
        }
        change.is_shared = entry.is_shared && holder.is_none();
        if entry.is_shared && holder.is_some_and(|holder| !holder.is_shared) {
            self.left_out.push(Omission::PersonalAccount.of(&entry.label, address));
        }
        change.describe(holder, address, &removed)?;
        change.set_details(entry, holder, address);
        match kind {
            LinkKind::Account => change.set_access(self.matching.source, holder, address),
            LinkKind::Group if entry.keeps_senders => {}
            LinkKind::Group => self.set_senders(matched, address, &mut change),
        }
        Ok(change.writes().then_some(change))
    }

    /// Creates the aliases that the entry has gained, and deletes those that it has lost, which it returns. An
    /// alias that was made by hand is never managed, even if the entry has it too.
    fn set_aliases(&mut self, matched: &Matched<'_>, address: &Address, edit: &mut LinkEdit) -> Vec<Address> {
        let matching = self.matching;
        let object = matched.object();
        let listed: &[Address] = matched.link.map_or(&[], |link| link.aliases.as_slice());
        if matched.entry.keeps_aliases {
            edit.link.aliases = listed.to_vec();
            return Vec::new();
        }
        let mut seen = HashSet::from([address.lookup_key()]);
        for alias in &matched.entry.aliases {
            if !matching.source.has(alias) || !seen.insert(alias.lookup_key()) {
                continue;
            }
            if edit.link.aliases.len() == ENTRY_ALIASES {
                self.problems.push(Reason::TooManyAliases.of(&matched.entry.label, ENTRY_ALIASES));
                return Vec::new();
            }
            let is_hand_made =
                matches!(matching.present.occupant(alias), Occupant::Alias { is_former: false, .. })
                    && !contains(listed, alias);
            match matching.take(alias, object) {
                Ok(_) if matching.leads_to(alias, object) && is_hand_made => continue,
                Ok(_) if matching.leads_to(alias, object) => {}
                Ok(owner) => {
                    edit.freed.extend(owner.map(|owner| (alias.clone(), owner)));
                    edit.aliases.push(alias.clone());
                }
                // The aliases of a deleted account lead to the new one as soon as it exists.
                Err(_) if object.is_none() && contains(listed, alias) => {}
                Err(reason) => {
                    self.problems.push(reason.of(&matched.entry.label, alias));
                    continue;
                }
            }
            edit.link.aliases.push(alias.clone());
        }
        let mut removed = Vec::new();
        for alias in listed.iter().filter(|alias| !seen.contains(&alias.lookup_key())) {
            match object.filter(|_| matching.leads_to(alias, object)) {
                // The entry that claims the alias takes it over in one transaction, so no mail is refused.
                Some(_) if matching.claims(alias) > 0 => edit.link.aliases.push(alias.clone()),
                Some(object) => {
                    edit.freed.push((alias.clone(), object));
                    removed.push(alias.clone());
                }
                None => {}
            }
        }
        edit.link.aliases.sort_unstable();
        removed
    }

    fn set_members(&self, matched: &Matched<'_>, change: &mut Change) {
        let Some(wanted) = &matched.entry.members else { return };
        let members = self.managed_members(matched.object());
        let known: HashSet<&str> = members.iter().map(|member| member.id.as_str()).collect();
        let joining = wanted.iter().filter(|id| !known.contains(id.as_str()));
        change.joining = joining.filter_map(|id| self.member(id)).collect();
        change.leaving = members.into_iter().filter(|member| !wanted.contains(&member.id)).collect();
    }

    /// Makes contacts join and leave. `known` has a digest of each one that the source manages. One that leaves stays
    /// in it until the next run, because the link is written before the members.
    fn set_contacts(&self, matched: &Matched<'_>, known: &[u8], change: &mut Change) {
        let Some(wanted) = &matched.entry.contacts else {
            change.edit.link.data = known.to_vec();
            return;
        };
        let known: HashSet<&[u8]> = known.chunks(CONTACT_DIGEST_OCTETS).collect();
        let member = |address: &Address| Member { id: address.lookup_key(), address: address.clone() };
        let mut managed: BTreeSet<_> = wanted.iter().map(contact_digest).collect();
        let mut present = HashSet::new();
        let members = matched.object().and_then(|group| self.matching.present.members.get(&group));
        for address in members.into_iter().flatten() {
            let digest = contact_digest(address);
            present.insert(digest);
            if known.contains(&digest[..]) && managed.insert(digest) {
                change.leaving.push(member(address));
            }
        }
        change.joining.extend(wanted.iter().filter(|one| present.insert(contact_digest(one))).map(member));
        change.edit.link.data = managed.into_iter().flatten().collect();
    }

    /// Gives a group the senders that its entry or its source asks for, unless they were chosen otherwise.
    fn set_senders(&mut self, matched: &Matched<'_>, address: &Address, change: &mut Change) {
        let Matching { present, source, .. } = self.matching;
        let rules = &matched.entry.senders;
        let group = matched.object().and_then(|object| present.groups.get(&object));
        let old = group.map(Senders::of).unwrap_or_default();
        let class = rules.class.unwrap_or(senders::default_class(source, present.age, &old));
        let wanted = Senders::new(
            class,
            &self.sender_addresses(&rules.allowed),
            &self.sender_addresses(&rules.refused),
        );
        let is_linked = matched.link.is_some_and(|link| Some(link.object) == matched.object());
        let wanted = wanted.keeping(&old, rules);
        let fields = wanted.differences(&old);
        if group.is_some_and(|group| !senders::follows(group, source, is_linked)) {
            let restricts = rules.class.is_some_and(|class| class != GroupSenders::Anyone)
                || !rules.refused.is_empty()
                || rules.refuses_too_many;
            if restricts && !fields.is_empty() {
                self.left_out.push(Omission::KeptSenders.of(&matched.entry.label, address));
            }
        } else if !fields.is_empty() || !is_linked {
            change.senders = Some(wanted);
            change.add_fields(address, fields);
        }
    }

    /// Returns the addresses of senders. A user of the source counts with the address of its account, because the
    /// address in its entry may belong to another account.
    fn sender_addresses(&self, senders: &[ListedSender]) -> Vec<Address> {
        let address = |sender: &ListedSender| match &sender.id {
            Some(id) if self.matching.source.has(&sender.address) => self.member(id).map(|user| user.address),
            _ => Some(sender.address.clone()),
        };
        senders.iter().filter_map(address).collect()
    }

    /// Returns the user with this id, if it has an account that the source may change.
    fn member(&self, id: &str) -> Option<Member> {
        let Matching { present, source, spared, .. } = self.matching;
        let address = match self.by_id.get(id) {
            Some(matched) => matched.address()?,
            None => {
                let link = present.link(LinkKind::Account, id).filter(|link| !link.is_gone)?;
                &present.holders.get(&link.object).filter(|_| !spared.contains(&link.object))?.address
            }
        };
        source.has(address).then(|| Member { id: id.to_owned(), address: address.clone() })
    }

    /// Returns those members of a group that are accounts of this source.
    fn managed_members(&self, group: Option<Linked>) -> Vec<Member> {
        let Matching { present, source, spared, .. } = self.matching;
        let member = |address: &Address| {
            let Occupant::Object(object @ Linked::Account(_)) = *present.occupant(address) else {
                return None;
            };
            if !self.matching.manages(object) || spared.contains(&object) || !source.has(address) {
                return None;
            }
            Some(match self.by_object.get(&object) {
                Some(matched) => Member { id: matched.entry.id.clone(), address: matched.address()?.clone() },
                None => Member { id: present.managers.get(&object)?.id.clone(), address: address.clone() },
            })
        };
        group.and_then(|group| present.members.get(&group)).into_iter().flatten().filter_map(member).collect()
    }
}

fn contact_digest(address: &Address) -> [u8; CONTACT_DIGEST_OCTETS] {
    *blake3::hash(address.lookup_key().as_bytes()).as_bytes().first_chunk().expect("32 octets")
}

impl Change {
    fn new(label: String, fate: Fate, address: &Address, edit: LinkEdit) -> Self {
        let address = address.clone();
        Self {
            label,
            fate,
            address,
            edit,
            joining: Vec::new(),
            leaving: Vec::new(),
            senders: None,
            is_shared: false,
            steps: Vec::new(),
        }
    }

    fn set_details(&mut self, entry: &Entry, holder: Option<&Holder>, address: &Address) {
        let Some(wanted) = &entry.details else { return };
        let of_new = DetailsChange::default();
        let present = holder.map_or(&of_new, |holder| &holder.details);
        let mut plan = DetailsPlan::new(wanted, present, self.edit.link.given_details);
        if self.is_shared && wanted.room == Some(true) {
            plan.add_room();
        }
        self.edit.details = plan.change;
        self.edit.link.given_details = plan.given;
        self.add_fields(address, plan.fields);
    }

    /// Puts fields at the start of the step that creates or changes the account or group.
    fn add_fields(&mut self, address: &Address, mut fields: Vec<Difference>) {
        let kind = if self.edit.link.object.kind() == LinkKind::Group { Kind::Group } else { Kind::Account };
        let is_own =
            |step: &Step| step.kind == kind && matches!(step.action, Action::Create | Action::Change);
        if let Some(at) = self.steps.iter().position(is_own) {
            fields.append(&mut self.steps[at].fields);
            self.steps[at].fields = fields;
        } else if !fields.is_empty() {
            self.steps.push(Step { fields, ..Step::plain(Action::Change, kind, address) });
        }
    }

    /// Returns the stored link, if this change suspends the account that the link has.
    pub(crate) fn suspended_link(&self) -> Option<&Link> {
        let LinkEdit { before, link, enabled, .. } = &self.edit;
        before.as_ref().filter(|before| *enabled == Some(false) && before.object == link.object)
    }

    fn writes(&self) -> bool {
        !self.steps.is_empty() || self.edit.before.as_ref() != Some(&self.edit.link)
    }

    /// Suspends the account of an inactive entry, or resumes an account that the source has suspended. A shared
    /// mailbox has no login, and Active Directory describes it as a disabled user.
    fn set_access(&mut self, source: &SyncSource, holder: Option<&Holder>, address: &Address) {
        self.edit.only_disables = !source.revokes;
        let must_revoke = source.revokes && holder.is_some_and(|holder| !holder.has_left);
        let is_shared = self.is_shared || holder.is_some_and(|holder| holder.is_shared);
        let LinkEdit { before, link, enabled, .. } = &mut self.edit;
        let is_enabled = holder.is_none_or(|holder| holder.is_enabled);
        let was_active = before.as_ref().is_none_or(|before| before.is_active);
        if link.is_active {
            *enabled = (link.has_suspended && !is_enabled).then_some(true);
            link.has_suspended = false;
        } else if (is_enabled || was_active || must_revoke) && !is_shared {
            *enabled = Some(false);
            link.has_suspended |= is_enabled;
        }
        let action = |is_resumed| if is_resumed { Action::Resume } else { Action::Suspend };
        self.steps.extend(enabled.map(|is_resumed| Step::plain(action(is_resumed), Kind::Account, address)));
    }

    /// Adds the steps between the present and the wanted state of the object and its aliases. The states have
    /// only the members and aliases that change.
    fn describe(
        &mut self,
        holder: Option<&Holder>,
        address: &Address,
        removed: &[Address],
    ) -> anyhow::Result<()> {
        let kind = self.edit.link.object.kind();
        let shared = self.is_shared;
        let state = |name: Option<&String>, members: &[Member], aliases: &[Address]| {
            let mut state = DirectoryState::default();
            for alias in aliases {
                state.aliases.insert(alias.clone().into(), BTreeSet::from([address.clone().into()]));
            }
            let Some(name) = name.cloned() else { return state };
            if kind == LinkKind::Account {
                state
                    .accounts
                    .insert(address.clone().into(), AccountState { name, shared, ..AccountState::default() });
            } else {
                let members = members.iter().map(|member| member.address.clone().into()).collect();
                state
                    .groups
                    .insert(address.clone().into(), GroupState { name, members, ..GroupState::default() });
            }
            state
        };
        let old_name = holder.map(|holder| &holder.name);
        let new_name = self.edit.name.as_ref().or(old_name).cloned().unwrap_or_default();
        let current = state(old_name, &self.leaving, removed);
        let wanted = state(Some(&new_name), &self.joining, &self.edit.aliases);
        if current != wanted {
            self.steps.extend(address_steps(&current, &wanted)?);
        }
        Ok(())
    }
}
