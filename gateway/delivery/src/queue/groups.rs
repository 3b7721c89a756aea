//! Distributes messages to the members of groups. The members are split into batches, each with a queue entry
//! of its own; the entries share the body. The message's original entry records how far the distribution has
//! progressed. Each new entry is committed together with that progress, so that no member is left out or gets
//! the message twice.

use std::collections::{BTreeSet, HashSet};

use bytes::Bytes;
use futures::FutureExt as _;
use sterna_gateway_checks::{is_same_or_below, list_copy};
use sterna_gateway_message::mailing_list::{self, MailingList};
use sterna_gateway_message::offload::OFFLOAD_FROM_OCTETS;
use sterna_gateway_message::{authors, header};
use sterna_gateway_net::budget::{self, Payer, Reservation};
use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_gateway_smtp::codec::parameter::Notify;
use sterna_storage_auxiliary::trace::Term;
use sterna_storage_bodies::{Owner, StagedBody};
use sterna_storage_directory::{AddressGroup, Directory, MemberToken};
use sterna_storage_mail::queue::{Claim, Entry, QUEUE_PAYLOAD_OCTETS};
use sterna_storage_transfer::standby::{BodyText, record_derived};
use sterna_storage_types::{Address, DomainId, Error, OperationId, QueueId, Result, Secret, Timestamp};

use super::mailbox_servers::MailboxServers;
use super::members::{ALL_MEMBERS, Distribution, GROUP_PAGE, MemberPage};
use super::served::{self, ServedKey};
use super::worker::Worker;
use crate::deliver::blocked_senders::{self, Original};
use crate::deliver::envelope::{
    AuthorCheck, DeliveryTarget, Envelope, Forward, Journal, Recipient, RecipientState,
};
use crate::deliver::forwarding;
use crate::deliver::group_delivery::{GroupDelivery, ListCopy};
use crate::deliver::journal::{self, JournalCopy, Targets};
use crate::deliver::later_forwards::{self, Added};
use crate::deliver::routes::Routes;
use crate::deliver::ruling::Ruling;
use crate::deliver::{PreparedMessage, RecipientFailure, group_senders, list_bounces, reserve_queue_id};
use crate::scripts::FollowUp;
use crate::trace::{origin, steps};

/// Maximum number of mailing list members in one queue entry. The number is small because each member gets a
/// separate delivery, and the entry is rewritten after each delivery.
const LIST_ENTRY_RECIPIENTS: usize = 50;

/// Maximum number of a message's own recipients that groups in groups leave out.
///
/// Past the limit: further direct recipients of a message may get a second copy from a group in a group.
const ADDRESSED_RECIPIENTS: usize = 1000;

/// A message on its way to the members of a group.
struct Mailing<'a> {
    group: &'a AddressGroup,
    /// The message as members get it, without the envelope's added header.
    message: Bytes,
    /// The message as it has arrived.
    arrived: Bytes,
    /// The newly stored body, if `message` differs from the original.
    staged: Option<StagedBody>,
    /// Set if the group is a mailing list.
    list: Option<ListSender>,
    /// The routes to the members.
    routes: Box<Routes>,
    _memory: Reservation,
}

/// What a mailing list adds to its mail.
struct ListSender {
    /// Address of the list's owners. It is the envelope sender of the members' queue entries, so the DSNs
    /// that this server creates go to the owners.
    owners: Address,
    header: String,
    secret: Secret<Vec<u8>>,
}

/// A queue entry for some members, and the follow-ups of their scripts.
struct MemberEntry {
    entry: Entry,
    envelope: Envelope,
    follow_ups: Vec<FollowUp>,
    /// The targets of their scripts' redirects, each with the domain of the script's account.
    redirects: BTreeSet<(DomainId, Address)>,
}

/// What the transaction for one page of members writes.
struct PageCommit<'a> {
    entries: &'a [MemberEntry],
    /// The copies for the archives of other customers that these members lead to.
    archived: &'a [JournalCopy],
    served: &'a [ServedKey],
    /// The original entry's envelope with the new progress.
    original: &'a Envelope,
}

impl Worker {
    /// Distributes the message to the members of `groups`, each with its position in the envelope. Returns
    /// `false` if the claim is lost.
    pub(super) async fn expand_groups(
        &self,
        claim: &Claim,
        envelope: &mut Envelope,
        groups: Vec<(usize, AddressGroup)>,
        servers: &MailboxServers,
    ) -> bool {
        let id = claim.entry.id;
        for (at, group) in groups {
            let payer = envelope.sending_account().map_or(Payer::Domain(group.domain), Payer::Account);
            match budget::on_behalf_of(payer, self.send_to_members(claim, envelope, at, &group)).await {
                Ok(Err(refusal)) => self.record_failures(id, envelope, servers, [(at, refusal)]),
                Ok(Ok(members)) => {
                    // Meaning: the messages to the members have queue ids of their own
                    // ([groups](docs/admin/groups.md)).
                    tracing::info!(
                        %id,
                        group = %group.address,
                        members,
                        "message distributed to group members"
                    );
                    let step = steps::step("expanded").with("group", group.address.to_string());
                    self.trace().record(step.with("members", members.to_string()).of(id));
                    envelope.finish_recipient(at, RecipientState::Delivered);
                }
                Err(Error::NotFound(_))
                    if matches!(self.inner.parts.queue.check_claim(claim).await, Err(Error::NotFound(_))) =>
                {
                    return false;
                }
                // The distribution continues after the release.
                Err(Error::Invalid(_)) if self.is_held(claim).await => {}
                Err(error) => {
                    // Meaning: the delivery will be retried.
                    // Remedy: see `error`.
                    tracing::warn!(%id, group = %group.address, %error, "cannot send to the members of a group");
                    let failure = RecipientFailure::from(&error).into_temporary();
                    self.record_failures(id, envelope, servers, [(at, failure)]);
                }
            }
        }
        true
    }

    /// Queues the message for all members that do not have it yet. Returns the number of new recipients, or
    /// the group's refusal.
    async fn send_to_members(
        &self,
        claim: &Claim,
        envelope: &mut Envelope,
        at: usize,
        group: &AddressGroup,
    ) -> Result<std::result::Result<usize, RecipientFailure>> {
        let state = envelope.groups.clone().unwrap_or_default();
        let position = u32::try_from(at).map_err(|_| Error::TooLarge("recipients".into()))?;
        let mut after = state.progress.into_iter().find(|(of, _)| *of == position).map(|(_, after)| after);
        let original = envelope.routes.as_ref().and_then(|routes| routes.original).unwrap_or(claim.entry.id);
        let database = &self.inner.parts.database;
        let group_key = served::group_key(original, group);
        let own_key = served::distributor_key(claim.entry.id, position);
        if after.is_none() && served::is_served(&mut database.begin(), own_key).await? {
            // An earlier attempt has committed the first page without learning so, and saved no progress.
            after = Some(String::new());
        }
        if after.is_none() {
            if state.passed.contains(&group.address)
                || served::is_served(&mut database.begin(), group_key).await?
            {
                return Ok(Ok(0));
            }
            if let Some(refusal) = self.group_refusal(envelope, at, group).await? {
                return Ok(Err(refusal));
            }
        }
        let distribution = Distribution { group, original, addressed: addressed(envelope, group, original) };
        let mut routes = self.member_routes(envelope, at, group).await?;
        routes.original = Some(original);
        routes.addressed = distribution.addressed.iter().take(ADDRESSED_RECIPIENTS).copied().collect();
        let mailing = self.mailing(claim, envelope, group, routes).await?;
        let origin_terms = origin::terms(envelope.sender.as_ref(), &mailing.arrived);
        let mut count = 0;
        while after.as_deref() != Some(ALL_MEMBERS) {
            let mut page = self.member_page(envelope, &distribution, after.as_deref()).await?;
            page.served.extend([group_key, own_key].into_iter().filter(|_| after.is_none()));
            let hourly = self.hourly_count(envelope, at, group, &page).await?;
            let counting = OperationId::derived(&[b"members counted", &own_key, page.next.as_bytes()]);
            Box::pin(self.count_members(claim, envelope, counting, hourly)).await?;
            let members = page.recipients.iter().map(|(_, member)| (group.domain, member.clone())).collect();
            let entries = self.member_entries(claim, envelope, &mailing, &mut page).await?;
            let archived = self.journal_copies(envelope, members, &page, &entries).await?;
            let mut changed = envelope.clone();
            let progress = &mut changed.groups.get_or_insert_default().progress;
            progress.retain(|(of, _)| *of != position);
            progress.push((position, page.next.clone()));
            let commit = PageCommit {
                entries: &entries,
                archived: &archived,
                served: &page.served,
                original: &changed,
            };
            if !self.commit_entries(claim, &mailing, commit).await? {
                // Another entry of the same message has just served this group or one of these members.
                if after.is_none() && served::is_served(&mut database.begin(), group_key).await? {
                    break;
                }
                continue;
            }
            (*envelope, after, count) = (changed, Some(page.next.clone()), count + page.count);
            archived.iter().for_each(|copy| copy.record(self.trace(), claim.entry.id));
            self.finish_page(claim.entry.id, page, entries, &origin_terms).await;
        }
        Ok(Ok(count))
    }

    /// Returns why the group at this position does not distribute the message, or `None` if it does.
    async fn group_refusal(
        &self,
        envelope: &Envelope,
        at: usize,
        group: &AddressGroup,
    ) -> Result<Option<RecipientFailure>> {
        let route = envelope.route(at);
        let refusal =
            group_senders::failure(&self.inner.parts.directory, envelope, &route, group, false).await?;
        // Other members of an outer group may get the message, and the sender of junk may be forged.
        let is_empty = refusal.is_none()
            && envelope.groups.as_ref().is_none_or(|groups| groups.passed.is_empty())
            && !envelope.is_junk(group.domain)
            && !self.has_recipient(group).await?;
        let empty = || RecipientFailure::permanent("5.2.4", "the group has no active members", None);
        Ok(refusal.or(is_empty.then(empty)))
    }

    /// Records the committed entries of a page in the trace, and carries out the follow-ups of their scripts.
    async fn finish_page(&self, id: QueueId, page: MemberPage, entries: Vec<MemberEntry>, terms: &[Term]) {
        let MemberPage { restricted, stopped, .. } = page;
        restricted.record(self.trace(), id);
        for MemberEntry { entry, mut envelope, follow_ups, .. } in entries {
            envelope.recipients.retain(|one| !stopped.contains(&one.address));
            self.record_member_entry(id, entry.id, &envelope, terms);
            self.inner.parts.filter.follow_up(follow_ups).await;
        }
    }

    /// Returns the copies for the archives that a page's members and their redirects need.
    async fn journal_copies(
        &self,
        envelope: &Envelope,
        mut members: BTreeSet<(DomainId, Address)>,
        page: &MemberPage,
        entries: &[MemberEntry],
    ) -> Result<Vec<JournalCopy>> {
        let parts = &self.inner.parts;
        members.retain(|(_, member)| !page.stopped.contains(&member.into()));
        let targets = Targets {
            members,
            redirects: entries.iter().flat_map(|entry| &entry.redirects).cloned().collect(),
            stopped: page.stopped_at_home.clone(),
            envelopes: entries.iter().map(|entry| &entry.envelope).collect(),
        };
        journal::copies_for_targets(&parts.directory, envelope, targets, parts.queue.now()).await
    }

    /// Takes the recipients out of a page, and returns their queue entries.
    async fn member_entries(
        &self,
        claim: &Claim,
        original: &Envelope,
        mailing: &Mailing<'_>,
        page: &mut MemberPage,
    ) -> Result<Vec<MemberEntry>> {
        let size = if mailing.group.is_list { LIST_ENTRY_RECIPIENTS } else { GROUP_PAGE };
        let mut entries: Vec<MemberEntry> = Vec::new();
        while !page.recipients.is_empty() {
            let some: Vec<_> = page.recipients.drain(..size.min(page.recipients.len())).collect();
            let mut routes = mailing.routes.clone();
            match some.iter().any(|(one, _)| page.groups.contains(&one.address)) {
                true => routes.invited.clone_from(&page.invited),
                false => routes.addressed.clear(),
            }
            let members: Vec<SmtpAddress> = some.iter().map(|(_, member)| member.into()).collect();
            let of_members =
                member_envelope(original, mailing, some, self.inner.parts.unsubscribe_url.as_deref());
            // The rules remove the members that they stop from the journal.
            let journal = Some(Box::new(Journal { recipients: members.clone(), ..Journal::default() }));
            let mut of_members = Envelope { routes: Some(routes), journal, ..of_members };
            page.restricted.hold(&mut of_members);
            let first = mailing.routes.original.unwrap_or(claim.entry.id);
            let keys: Vec<_> =
                of_members.recipients.iter().map(|one| served::recipient_key(first, one)).collect();
            let added = Added {
                id: claim.entry.id,
                adder: mailing.group.domain,
                octets: &mailing.message,
                original: Original { sender: &original.sender, octets: &mailing.arrived },
                recipients: members.into_iter().enumerate().collect(),
            };
            Box::pin(self.judge_for_members(added, &mut of_members)).await?;
            page.keep_one_way(&mut of_members, first, &keys);
            for (domain, member) in of_members.journal.take().map(|one| one.stopped).unwrap_or_default() {
                page.stopped.insert(member.clone());
                if !self.inner.parts.directory.are_colleagues(domain, mailing.group.domain).await? {
                    page.stopped_at_home.push((domain, member));
                }
            }
            // All entries of a page must fit into one transaction.
            let has_space =
                entries.iter().map(|one| one.entry.payload.len()).sum::<usize>() < QUEUE_PAYLOAD_OCTETS;
            entries.push(self.member_entry(claim, mailing, of_members, has_space).await?);
        }
        Ok(entries)
    }

    /// Asks the members' domains for their verdicts, and then applies the members' blocked senders.
    async fn judge_for_members(&self, added: Added<'_>, envelope: &mut Envelope) -> Result<()> {
        let parts = &self.inner.parts;
        let arrived = added.original;
        let ruling = Ruling { deliverer: &parts.deliverer, directory: &parts.directory };
        later_forwards::judge(ruling, added, envelope).await?;
        blocked_senders::apply(parts.deliverer.blocked_senders().as_ref(), arrived, envelope, 0).await
    }

    /// Loads the message in the form that members get.
    async fn mailing<'a>(
        &self,
        claim: &Claim,
        envelope: &Envelope,
        group: &'a AddressGroup,
        routes: Box<Routes>,
    ) -> Result<Mailing<'a>> {
        let parts = &self.inner.parts;
        // A list may need a second, changed copy of the message.
        let memory = self.reserve_memory(claim.entry.body_size * (1 + u64::from(group.is_list))).await?;
        let is_large = claim.entry.body_size >= OFFLOAD_FROM_OCTETS as u64;
        let reader = self.open_message(claim.entry.body).await?;
        let message = reader.read_all(0..reader.len()).await?;
        let arrived = message.clone();
        let owners = group.owners_address().filter(|_| group.is_list);
        let Some(owners) = owners else {
            return Ok(Mailing {
                group,
                message,
                arrived,
                staged: None,
                list: None,
                routes,
                _memory: memory,
            });
        };
        let list = MailingList { address: &group.address, name: &group.name, owners: &owners };
        let sender = ListSender {
            owners: owners.clone(),
            header: list.fields() + &original_senders(envelope, &message),
            secret: parts.directory.mail_secret().await?,
        };
        // The copies differ only in the values of their own fields, so one stands for all.
        let own = sender.copy(group, &owners, parts.unsubscribe_url.as_deref()).header;
        let front = format!("{own}{}{}", sender.header, envelope.added_header);
        let is_author = envelope.fails_dmarc_elsewhere
            || would_confirm_forgery(envelope, group, &message)
            || self.copy_fails_dmarc(list, &front, &message).await;
        let adapt = || list.adapted(&message, is_author);
        let adapted = if is_large { budget::compute(adapt).await } else { adapt() };
        let (message, staged) = match adapted {
            None => (message, None),
            Some(adapted) => {
                let time = claim.entry.body.time();
                let staged = parts.bodies.write_dated(envelope.body_domain, &adapted, time).await?;
                let source = BodyText { id: claim.entry.body, text: &message };
                let body = BodyText { id: staged.id, text: &adapted };
                record_derived(&parts.database, source, body).boxed().await?;
                (adapted.into(), Some(staged))
            }
        };
        Ok(Mailing { group, message, arrived, staged, list: Some(sender), routes, _memory: memory })
    }

    /// Returns whether the list's copy, with the fields in `front`, would fail DMARC if it kept its From.
    async fn copy_fails_dmarc(&self, list: MailingList<'_>, front: &str, message: &[u8]) -> bool {
        let compose = || {
            let (section, body) = message.split_at(header::length(message));
            [front.as_bytes(), list.adapted(section, false).as_deref().unwrap_or(section), body].concat()
        };
        let copy =
            if message.len() >= OFFLOAD_FROM_OCTETS { budget::compute(compose).await } else { compose() };
        let outbound = self.inner.parts.outbound.load();
        let resolver = outbound.router().resolver();
        list_copy::fails_dmarc(resolver, copy.into(), list.address.domain(), Timestamp::now()).boxed().await
    }

    /// Creates a queue entry for some members. Runs their scripts if `runs_scripts` is set, and otherwise
    /// leaves them to the new entry.
    async fn member_entry(
        &self,
        claim: &Claim,
        mailing: &Mailing<'_>,
        envelope: Envelope,
        runs_scripts: bool,
    ) -> Result<MemberEntry> {
        let parts = &self.inner.parts;
        let id = QueueId::new(Timestamp::now());
        let octets = mailing.message.clone();
        let mut message = PreparedMessage {
            id,
            envelope,
            octets,
            memory: None,
            sent: None,
            journal: Vec::new(),
            submission: None,
        };
        journal::note_redirects(&mut message.envelope);
        let all: Vec<usize> = (0..message.envelope.recipients.len()).collect();
        let follow_ups = match runs_scripts {
            true => Box::pin(parts.filter.apply_later(&mut message, &all)).await?,
            false => Box::pin(parts.filter.postpone(&mut message.envelope)).await.map(|()| Vec::new())?,
        };
        let redirects = journal::take_redirects(&mut message.envelope);
        let (body, body_size) = match &mailing.staged {
            Some(staged) => (staged.id, staged.size),
            None => (claim.entry.body, claim.entry.body_size),
        };
        let entry = Entry::new(id, parts.queue.now(), body, body_size, message.envelope.new_payload()?);
        Ok(MemberEntry { entry, envelope: message.envelope, follow_ups, redirects })
    }

    /// Queues the member entries and saves the progress of the original entry, in one transaction. An
    /// unchanged body need not be committed, because the original entry holds a reference to it. Returns
    /// `false`, and queues nothing, if another entry has meanwhile served one of the recipients. Fails with
    /// `Invalid` if the entry is on hold, because the new entries would escape that hold.
    async fn commit_entries(
        &self,
        claim: &Claim,
        mailing: &Mailing<'_>,
        page: PageCommit<'_>,
    ) -> Result<bool> {
        let parts = &self.inner.parts;
        let payload = page.original.payload();
        let archived = self.archive_entries(claim, page.archived)?;
        let commit = parts.database.run_once(OperationId::random(), async |tx| {
            if parts.queue.is_held_in(tx, claim).await? {
                return Err(Error::Invalid("the message is on hold".into()));
            }
            if !served::record(tx, page.served, self.schedule().give_up_after).await? {
                return Ok(false);
            }
            for MemberEntry { entry, .. } in page.entries {
                reserve_queue_id(tx, entry).await?;
                if let Some(staged) = &mailing.staged {
                    staged.commit_into(tx, Owner::Queue(entry.id)).await?;
                }
                parts.queue.put(tx, entry)?;
            }
            self.put_archive_entries(tx, &archived).await?;
            parts.queue.update_in(tx, claim, &payload).await.map(|()| true)
        });
        commit.await
    }

    /// Records a member entry in the message trace. The record contains the id of the original message, and
    /// has the entry's recipients and the `origin_terms` of that message as search terms.
    fn record_member_entry(
        &self,
        original: QueueId,
        id: QueueId,
        envelope: &Envelope,
        origin_terms: &[Term],
    ) {
        let members = &envelope.recipients;
        let names: Vec<_> = members.iter().map(|recipient| recipient.address.to_string()).collect();
        let step = steps::step("accepted").with("sender", envelope.logged_sender());
        let step = step.with_recipients(&names).with(steps::SENT_ON_FROM, original.to_string());
        let mut traced = step.of(id);
        let terms = members.iter().flat_map(|one| steps::address_terms(&one.address, Term::Recipient));
        traced.terms = origin_terms.iter().cloned().chain(terms).collect();
        self.trace().record(traced);
    }

    /// Counts final failures of mail to members of mailing lists.
    pub(super) async fn record_list_bounces(&self, envelope: &Envelope) {
        let directory: &Directory = &self.inner.parts.directory;
        if envelope.groups.as_ref().is_some_and(|groups| !groups.copies.is_empty()) {
            list_bounces::record_failures(directory, envelope).await;
        }
    }
}

/// Returns whether the list's signature would vouch for an author that nothing has confirmed.
fn would_confirm_forgery(envelope: &Envelope, list: &AddressGroup, message: &[u8]) -> bool {
    envelope.author_check == AuthorCheck::Failed
        && authors::authors(&message[..header::length(message)]).from.iter().any(|author| {
            let own = list.address.domain().as_str();
            author.to_address().is_some_and(|author| is_same_or_below(author.domain().as_str(), own))
        })
}

/// Returns the recipients that a plain group leaves out because the message has them already. A mailing list
/// leaves out none, because its copy has different header fields than the original.
fn addressed(envelope: &Envelope, group: &AddressGroup, original: QueueId) -> HashSet<ServedKey> {
    if group.is_list {
        return HashSet::new();
    }
    // The envelope may already contain a member because another address forwards to it. That delivery may be
    // on hold because the message is junk. The member still gets the message through this group, unless the
    // message is junk for the group too.
    let is_junk = envelope.is_junk(group.domain);
    let own = envelope.recipients.iter().filter(|one| is_junk || !forwarding::is_held(one));
    let earlier = envelope.routes.iter().flat_map(|routes| &routes.addressed).copied();
    own.map(|one| served::recipient_key(original, one)).chain(earlier).collect()
}

/// Returns the envelope for some members.
fn member_envelope(
    original: &Envelope,
    mailing: &Mailing<'_>,
    recipients: Vec<(Recipient, Address)>,
    unsubscribe_url: Option<&str>,
) -> Envelope {
    let Mailing { group, list, .. } = mailing;
    let (mut recipients, members): (Vec<_>, Vec<_>) = recipients.into_iter().unzip();
    let mut passed = original.groups.as_ref().map_or(Vec::new(), |groups| groups.passed.clone());
    passed.push(group.address.clone());
    let groups = GroupDelivery { progress: Vec::new(), passed, copies: Vec::new() };
    let smtp_utf8 = original.smtp_utf8 || recipients.iter().any(|one| !one.address.is_ascii());
    let envelope = Envelope {
        smtp_utf8,
        return_content: None,
        envelope_id: None,
        submission: None,
        filings: Vec::new(),
        return_path: None,
        forwards: Vec::new(),
        sent_copy: None,
        unfiltered: Vec::new(),
        redirect_edits: Vec::new(),
        ruled: 0,
        rule_copies: Vec::new(),
        ..original.clone()
    };
    let Some(list) = list else {
        let is_remote = |position: &u32| recipients[*position as usize].target == DeliveryTarget::Remote;
        let remote: Vec<u32> = (0..recipients.len() as u32).filter(is_remote).collect();
        let forward = Forward { address: SmtpAddress::from(&group.address), recipients: remote };
        let forwards = if forward.recipients.is_empty() { Vec::new() } else { vec![forward] };
        return Envelope { recipients, forwards, groups: Some(groups), ..envelope };
    };
    // The list's owners need no reports about delays.
    let notify = Some(Notify { success: false, failure: true, delay: false });
    recipients.iter_mut().for_each(|recipient| recipient.notify = notify);
    let copies = members.iter().map(|member| list.copy(group, member, unsubscribe_url)).collect();
    let forwards = member_forwards(&recipients, &members);
    Envelope {
        sender: Some(SmtpAddress::from(&list.owners)),
        sender_account: None,
        added_header: format!("{}{}", list.header, original.added_header),
        recipients,
        forwards,
        holds_on_failure: false,
        fails_dmarc_elsewhere: false,
        groups: Some(GroupDelivery { copies, ..groups }),
        ..envelope
    }
}

/// Returns fields with the envelope sender and the authors, which a list replaces. A search or a recall finds its copies
/// by them.
fn original_senders(envelope: &Envelope, message: &[u8]) -> String {
    let authors = origin::authors(&message[..header::length(message)]);
    let senders = envelope.sender.iter().chain(&authors).filter(|sender| sender.is_ascii());
    let fields: BTreeSet<String> =
        senders.map(|sender| format!("X-Original-Sender: <{sender}>\r\n")).collect();
    fields.into_iter().collect()
}

/// Returns the local members that forward their mail, so that a report to the list's owners names such a
/// member and not its target. `members` has the member that resolved to each recipient.
fn member_forwards(recipients: &[Recipient], members: &[Address]) -> Vec<Forward> {
    let forward = |((recipient, member), position): ((&Recipient, &Address), u32)| {
        let address = SmtpAddress::from(member);
        let is_forwarded = recipient.target == DeliveryTarget::Remote && recipient.address != address;
        is_forwarded.then(|| Forward { address, recipients: vec![position] })
    };
    recipients.iter().zip(members).zip(0..).filter_map(forward).collect()
}

impl ListSender {
    /// Returns the parts of a copy that are specific to one member: return path and List-Unsubscribe.
    fn copy(&self, group: &AddressGroup, member: &Address, unsubscribe_url: Option<&str>) -> ListCopy {
        let token = MemberToken::new(&self.secret, group, member);
        let header = match unsubscribe_url {
            Some(url) => {
                mailing_list::one_click_fields(&format!("{url}/{}/{}", group.address, token.as_str()))
            }
            None => format!("List-Unsubscribe: <mailto:{}?subject=unsubscribe>\r\n", self.owners),
        };
        let return_path = token.return_path(group);
        ListCopy { return_path: SmtpAddress::from(return_path.as_ref().unwrap_or(&self.owners)), header }
    }
}
