//! Reads the members of a group page by page, and resolves them to the recipients that lack the message.

use std::collections::HashSet;
use std::sync::Arc;

use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_directory::{AddressGroup, ExternalForwards, MemberCursor, Resolution};
use sterna_storage_types::{Address, DomainId, QueueId, Result};

use super::served::{self, ServedKey};
use super::worker::Worker;
use crate::deliver::envelope::{DeliveryTarget, Envelope, Recipient};
use crate::deliver::expand::{self, ResolvedRecipient};
use crate::deliver::forwarding::{self, RestrictedForwards, Restriction};
use crate::deliver::{group_senders, list_bounces};

/// Number of group members that are read at once. It is also the maximum number of recipients in each queue
/// entry that distributes a message to the members.
pub(super) const GROUP_PAGE: usize = 500;

/// A cursor that sorts after all members. It marks the group as finished.
pub(super) const ALL_MEMBERS: &str = "\u{10ffff}";

/// A message and the group that distributes it.
pub(super) struct Distribution<'a> {
    pub(super) group: &'a AddressGroup,
    /// The queue id of the original message.
    pub(super) original: QueueId,
    /// The recipients that the group leaves out because the message is addressed to them too.
    pub(super) addressed: HashSet<ServedKey>,
}

/// The recipients for some members.
#[derive(Default)]
pub(super) struct MemberPage {
    /// Each recipient, with the member that resolved to it.
    pub(super) recipients: Vec<(Recipient, Address)>,
    /// The records that keep other groups from sending to these recipients.
    pub(super) served: Vec<ServedKey>,
    /// The addresses of the groups among the recipients.
    pub(super) groups: HashSet<SmtpAddress>,
    /// Ids of the restricted groups among the recipients that accept whatever this group distributes.
    pub(super) invited: Vec<u64>,
    pub(super) restricted: RestrictedForwards,
    /// Number of distinct recipients.
    pub(super) count: usize,
    /// The recipients that get the message, or for which it is held, each with `true` in the latter case.
    reached: HashSet<(ServedKey, bool)>,
    /// The members in other companies from which a rule has kept the message.
    pub(super) stopped: HashSet<SmtpAddress>,
    /// Those of them that a rule of their own company has stopped, with its domain.
    pub(super) stopped_at_home: Vec<(DomainId, SmtpAddress)>,
    /// The last member of the page, or [`ALL_MEMBERS`].
    pub(super) next: MemberCursor,
}

impl MemberPage {
    fn is_group(&self, recipient: &Recipient) -> bool {
        recipient.target == DeliveryTarget::Remote && self.groups.contains(&recipient.address)
    }

    /// Keeps one of the ways to each recipient of a judged envelope, and notes the recipients that are served. `keys` are
    /// those that its recipients had before the judgement.
    pub(super) fn keep_one_way(&mut self, envelope: &mut Envelope, original: QueueId, keys: &[ServedKey]) {
        for is_held in [false, true] {
            for (at, key) in keys.iter().enumerate() {
                let recipient = &envelope.recipients[at];
                let is_meant = if is_held { forwarding::is_held(recipient) } else { !recipient.is_final() };
                if !is_meant || served::recipient_key(original, recipient) != *key {
                    continue;
                }
                if self.reached.contains(&(*key, false)) || !self.reached.insert((*key, is_held)) {
                    envelope.recipients[at].last_failure = None;
                    envelope.finish_duplicate(at);
                } else if !is_held && !self.is_group(recipient) {
                    // Another group may still send held junk. An inner group is recorded when it distributes the
                    // message, because it may refuse this route only.
                    self.served.push(*key);
                }
            }
        }
    }
}

impl Worker {
    /// Returns the recipients for the members after `after`. A page ends early once it has [`GROUP_PAGE`]
    /// recipients, because a member may be an alias with many targets.
    pub(super) async fn member_page(
        &self,
        envelope: &Envelope,
        distribution: &Distribution<'_>,
        after: Option<&str>,
    ) -> Result<MemberPage> {
        let parts = &self.inner.parts;
        let group = distribution.group;
        let (members, next) = self.members(envelope, group, after).await?;
        let mut page = MemberPage { next, ..MemberPage::default() };
        let (mut known, mut destinations, mut count): (Vec<Address>, _, _) = (Vec::new(), Vec::new(), 0);
        for member in members {
            if let Some(last) = known.last().filter(|_| count >= GROUP_PAGE) {
                page.next = last.lookup_key();
                break;
            }
            let Some(resolved) = self.resolve_member(group, &member).await? else { continue };
            for inner in &resolved.groups {
                page.groups.insert(SmtpAddress::from(&inner.address));
                if inner.is_restricted()
                    && (envelope.routes.is_none()
                        || group_senders::invites(&parts.directory, group, &member, inner).await?)
                {
                    page.invited.push(inner.id);
                }
            }
            count += resolved.accounts.len() + resolved.remote_addresses.len();
            known.push(member);
            destinations.push(resolved);
        }
        if let Some(restriction) = restriction(envelope, group) {
            page.restricted.restrict(&SmtpAddress::from(&group.address), &mut destinations, restriction);
        }
        self.add_recipients(&mut page, distribution, known.into_iter().zip(destinations).collect()).await?;
        Ok(page)
    }

    /// Adds the recipients of some members that lack the message. A recipient is added once for each way on which other
    /// verdicts or rules can apply, so that one member cannot take the message from another.
    async fn add_recipients(
        &self,
        page: &mut MemberPage,
        distribution: &Distribution<'_>,
        members: Vec<(Address, ResolvedRecipient)>,
    ) -> Result<()> {
        let parts = &self.inner.parts;
        let mut ways = HashSet::new();
        let mut keys = HashSet::new();
        let mut tx = parts.database.begin();
        for (member, resolved) in members {
            for recipient in expand::expand(&[resolved], parts.queue.now()) {
                let key = served::recipient_key(distribution.original, &recipient);
                let way = match recipient.target {
                    DeliveryTarget::Local { .. } => member.domain().to_string(),
                    DeliveryTarget::Remote => member.lookup_key(),
                };
                let is_new = ways.insert((key, way))
                    && (page.is_group(&recipient)
                        || !(distribution.addressed.contains(&key)
                            || served::is_served(&mut tx, key).await?));
                if is_new {
                    keys.insert(key);
                    page.recipients.push((recipient, member.clone()));
                }
            }
        }
        page.count = keys.len();
        Ok(())
    }

    /// Returns whether a group leads to any recipient, itself or through the groups in it.
    pub(super) async fn has_recipient(&self, group: &AddressGroup) -> Result<bool> {
        let directory = &self.inner.parts.directory;
        let mut seen = HashSet::from([group.id]);
        let mut waiting: Vec<(_, Option<MemberCursor>)> = vec![(Arc::new(group.clone()), None)];
        while let Some((group, after)) = waiting.pop() {
            // The first member usually decides.
            let limit = if after.is_none() { 1 } else { GROUP_PAGE };
            let page = directory.group_members(&group, after.as_deref(), limit).await?;
            for member in page.items.iter().filter(|member| !member.is_suspended) {
                match directory.resolve(&member.address).await? {
                    Resolution::Unknown => {}
                    Resolution::Deliver { accounts, forwards, groups, .. }
                        if accounts.is_empty()
                            && forwards.iter().all(|to| groups.iter().any(|inner| inner.address == *to)) =>
                    {
                        let new = groups.into_iter().filter(|inner| seen.insert(inner.id));
                        waiting.extend(new.map(|inner| (inner, None)));
                    }
                    Resolution::Deliver { .. } | Resolution::NotLocal { .. } => return Ok(true),
                }
            }
            waiting.extend(page.next.map(|next| (group, Some(next))));
        }
        Ok(false)
    }

    /// Returns the next members that get the message, sorted by their lookup keys, and the cursor after them.
    async fn members(
        &self,
        envelope: &Envelope,
        group: &AddressGroup,
        after: Option<&str>,
    ) -> Result<(Vec<Address>, MemberCursor)> {
        // Junk goes only to the list's owners. If it were distributed, other servers would regard this server
        // as the source of the junk.
        if group.is_list && envelope.is_junk(group.domain) {
            let mut owners = group.owners.clone();
            owners.retain(|owner| after.is_none_or(|after| owner.lookup_key().as_str() > after));
            owners.sort_by_cached_key(Address::lookup_key);
            return Ok((owners, ALL_MEMBERS.to_owned()));
        }
        let page = self.inner.parts.directory.group_members(group, after, GROUP_PAGE).await?;
        let active = page.items.into_iter().filter(|member| !member.is_suspended);
        Ok((
            active.map(|member| member.address).collect(),
            page.next.unwrap_or_else(|| ALL_MEMBERS.to_owned()),
        ))
    }

    /// Returns where mail to a member goes. Counts a bounce if the member does not exist.
    async fn resolve_member(
        &self,
        group: &AddressGroup,
        member: &Address,
    ) -> Result<Option<ResolvedRecipient>> {
        let directory = &self.inner.parts.directory;
        let address = SmtpAddress::from(member);
        Ok(match directory.resolve(member).await? {
            Resolution::NotLocal { .. } => {
                let external = ExternalForwards { addresses: vec![member.clone()], accounts: Vec::new() };
                Some(ResolvedRecipient { external, ..ResolvedRecipient::remote(address) })
            }
            Resolution::Deliver { accounts, forwards, groups, external, addressees } => {
                Some(ResolvedRecipient {
                    groups,
                    external,
                    ..ResolvedRecipient::local(address, accounts, &forwards, addressees)
                })
            }
            // The member's domain is deleted. Bounces would suspend the member beyond an undelete.
            Resolution::Unknown if directory.receiving_domain(member.domain()).await?.is_none() => None,
            Resolution::Unknown => {
                list_bounces::record(directory, group, member).await;
                None
            }
        })
    }
}

/// Returns the restriction on forwarding to members at other systems. The restriction depends on the results
/// of the message's junk and DMARC checks.
fn restriction(envelope: &Envelope, group: &AddressGroup) -> Option<Restriction> {
    match envelope.is_junk(group.domain) {
        true => Some(Restriction::Junk),
        // A mailing list needs no restriction, because it rewrites From.
        false => (envelope.fails_dmarc_elsewhere && !group.is_list).then_some(Restriction::FailsDmarc),
    }
}
