//! Copies messages to the archive addresses of the sender's domain and of those that they reach (journaling). Each
//! copy is a separate queue entry that shares the message's body. It is committed together with the message's entry,
//! with those for a group's members, or with the results of scripts that run in the queue. The original envelope and
//! the final recipients are recorded in header fields that are prepended to the copy.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::time::Duration;

use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_directory::{Directory, Domain, Resolution};
use sterna_storage_mail::queue::Entry;
use sterna_storage_types::{Address, DomainId, Error, QueueId, Result, Timestamp, boxed};
use tokio::time::Instant;

use super::envelope::{Envelope, Journal, Recipient};
use super::expand::{self, ResolvedRecipient};
use super::journal_customers::{Customer, Entrances, Participants, postmaster_of};
use super::paths::DeliveryPath;
use super::reach::Reach;
use super::routes::{Route, Routes};
use crate::trace::{Trace, steps};

/// Maximum length of the envelope fields in one journal copy for an archive, in octets. Recipients that do
/// not fit are listed in further copies.
const JOURNAL_HEADER_OCTETS: usize = 32 * 1024;
/// Maximum number of members of groups and targets of aliases that one customer's archive copies of a message name.
///
/// Past the limit: the copies name the group or address in `X-Envelope-Unexpanded` instead.
const JOURNAL_MEMBERS: usize = 5000;
/// Length of the added headers, in octets, from which further copies in the same transaction name no final recipients.
/// A group can reach the large groups of hundreds of customers, and a transaction takes only 10 MB.
const JOURNAL_COMMIT_OCTETS: usize = 2 << 20;
/// Timeout for finding the final recipients for one archive, while the sender waits for its reply.
const JOURNAL_TIMEOUT: Duration = Duration::from_secs(10);
const FINAL_TO: &str = "X-Envelope-Final-To";
const UNEXPANDED: &str = "X-Envelope-Unexpanded";

/// An archive copy that is ready to be queued.
#[derive(Debug)]
pub struct JournalCopy {
    /// The copy's own queue id.
    pub id: QueueId,
    /// The copy's envelope: from the postmaster of the domain to the archive.
    pub envelope: Envelope,
}

/// Where a group or scripts pass a queued message on to.
#[derive(Default)]
pub(crate) struct Targets<'a> {
    /// The members, each with the domain of its group.
    pub(crate) members: BTreeSet<(DomainId, Address)>,
    /// The targets of redirects, each with the domain of the script's account.
    pub(crate) redirects: BTreeSet<(DomainId, Address)>,
    /// The members of other companies whose own rules have stopped their forwards, as in [`Journal::stopped`].
    pub(crate) stopped: Vec<(DomainId, SmtpAddress)>,
    /// The envelopes with which the message goes there.
    pub(crate) envelopes: Vec<&'a Envelope>,
}

/// A message of which archives get copies.
struct Copied<'a> {
    message: &'a Envelope,
    /// As in [`Targets`].
    envelopes: &'a [&'a Envelope],
    journal: &'a Journal,
}

impl JournalCopy {
    /// Returns the copy's queue entry, which shares the body of the message's entry.
    pub(crate) fn entry(&self, message: &Entry) -> Result<Entry> {
        Ok(Entry::new(
            self.id,
            message.created,
            message.body,
            message.body_size,
            self.envelope.new_payload()?,
        ))
    }

    /// Records the copy in the trace of the original message, which has the queue id `message`.
    pub(crate) fn record(&self, trace: &Trace, message: QueueId) {
        let archive = self.envelope.logged_recipients();
        trace.record(steps::step("journaled").with("recipient", archive).of(message));
    }
}

impl Journal {
    /// Looks up the archives of `domains`, which are the domains of the sender and the recipients.
    /// `recipients` are the addresses given in RCPT; `leads_on` is set if one of them may lead to another
    /// domain. Returns `None` if the message cannot need a copy.
    pub async fn find<'a>(
        directory: &Directory,
        domains: impl Iterator<Item = DomainId>,
        recipients: impl Iterator<Item = &'a SmtpAddress>,
        leads_on: bool,
    ) -> Result<Option<Box<Self>>> {
        let mut archives = BTreeMap::new();
        for id in domains.collect::<BTreeSet<_>>() {
            let Some(domain) = directory.domain_by_id(id).await? else { continue };
            if let (Some(archive), Some(postmaster)) = (&domain.journal, postmaster_of(&domain)) {
                archives.entry(archive.clone()).or_insert(postmaster);
            }
        }
        Ok((leads_on || !archives.is_empty()).then(|| {
            Box::new(Self { archives, recipients: recipients.cloned().collect(), ..Self::default() })
        }))
    }

    /// Follows the recipients in `reach` and the redirects through the customer's domains that have this archive. The copy
    /// must not name the members and forwards in other domains. Without a `deadline`, all stay unexpanded.
    async fn follow(
        &self,
        directory: &Directory,
        customer: &Customer,
        reach: &mut Reach<'_>,
        deadline: Option<Instant>,
    ) -> Result<()> {
        let archive = &customer.archive;
        let has_archive = |domain: &Domain| customer.follows(domain);
        for (domain, target) in &self.redirects {
            if directory.domain_by_id(*domain).await?.is_some_and(|domain| has_archive(&domain)) {
                reach.add(target.clone());
            }
        }
        let Some(deadline) = deadline else { return Ok(()) };
        let follow = reach.follow(directory, &has_archive, JOURNAL_MEMBERS);
        let followed = tokio::time::timeout_at(deadline, follow).await;
        let too_slow = |_| Err(Error::Unavailable("the directory answers too slowly".into()));
        if let Err(error) = followed.unwrap_or_else(too_slow) {
            // Meaning: the message is accepted, and the archive's copy has `X-Envelope-Unexpanded` fields.
            // Remedy: see `error`. The trace has the recipients.
            tracing::warn!(%archive, %error, "cannot list the final recipients for an archive");
        }
        Ok(())
    }
}

/// Takes the journal out of a message's envelope. Returns one copy of the message for each archive and
/// customer, or several if one copy cannot list all recipients.
#[boxed]
pub async fn take_copies(
    directory: &Directory,
    message: &mut Envelope,
    now: Timestamp,
) -> Result<Vec<JournalCopy>> {
    let Some(journal) = message.journal.take() else { return Ok(Vec::new()) };
    let mut entrances = Entrances::default();
    for recipient in &journal.recipients {
        if let Some(address) = recipient.address() {
            entrances.add(directory, None, &address).await?;
        }
    }
    for (domain, target) in &journal.redirects {
        entrances.add(directory, Some(*domain), target).await?;
    }
    if journal.archives.is_empty() && journal.stopped.is_empty() && entrances.is_empty() {
        return Ok(Vec::new());
    }
    let participants = Participants::find(directory, message.origin.account, &journal, entrances).await?;
    let message = &*message;
    let envelopes = [message];
    make_copies(directory, Copied { message, envelopes: &envelopes, journal: &journal }, &participants, now)
        .await
}

/// Makes the scripts that run next note the targets of their redirects, which can be in a domain that has an archive.
pub(crate) fn note_redirects(message: &mut Envelope) {
    message.journal.get_or_insert_default();
}

/// Takes the targets that scripts have noted since [`note_redirects`], each with the domain of the script's account.
pub(crate) fn take_redirects(message: &mut Envelope) -> BTreeSet<(DomainId, Address)> {
    let redirects =
        message.journal.iter_mut().flat_map(|journal| std::mem::take(&mut journal.redirects)).collect();
    message.journal.take_if(|journal| **journal == Journal::default());
    redirects
}

/// Returns the copies for the archives of further customers that a queued message reaches through `targets`. The archive
/// of a domain that redirects it gets a copy too, because its earlier one could not name those targets.
#[boxed]
pub(crate) async fn copies_for_targets(
    directory: &Directory,
    message: &Envelope,
    targets: Targets<'_>,
    now: Timestamp,
) -> Result<Vec<JournalCopy>> {
    let Targets { members, redirects, stopped, envelopes } = targets;
    // What this server writes is not copied. Two archives that are groups could otherwise copy a message for ever.
    // Mail from quarantine has no protocol either, but it has a peer.
    let is_written_here = message.origin.protocol.is_empty() && message.origin.peer.is_none();
    if is_written_here || is_archive_copy(message.added_header.as_bytes()) {
        return Ok(Vec::new());
    }
    let mut entrances = Entrances::default();
    for (domain, target) in members.union(&redirects) {
        entrances.add(directory, Some(*domain), target).await?;
    }
    let journal = Journal { redirects: redirects.iter().cloned().collect(), stopped, ..Journal::default() };
    let mut participants = Participants::find(directory, None, &journal, entrances).await?;
    for domain in redirects.iter().map(|(domain, _)| *domain).collect::<BTreeSet<_>>() {
        participants.redirecting.extend(directory.domain_by_id(domain).await?);
    }
    make_copies(directory, Copied { message, envelopes: &envelopes, journal: &journal }, &participants, now)
        .await
}

#[boxed]
async fn make_copies(
    directory: &Directory,
    copied: Copied<'_>,
    participants: &Participants<'_>,
    now: Timestamp,
) -> Result<Vec<JournalCopy>> {
    let Copied { message, envelopes, journal } = copied;
    let mut copies = Vec::new();
    let mut octets = 0;
    let mut deadlines = BTreeMap::new();
    let customers = participants.customers(directory, &journal.archives).await?;
    for customer in &customers {
        let Customer { archive, postmaster, .. } = customer;
        let deadline = *deadlines.entry(archive.clone()).or_insert_with(|| Instant::now() + JOURNAL_TIMEOUT);
        let deadline = (octets < JOURNAL_COMMIT_OCTETS).then_some(deadline);
        let (to, routes) = recipients(directory, archive, postmaster, now).await?;
        let given = participants.known_to(customer);
        let mut reach = Reach::of_message(envelopes);
        given.iter().filter_map(SmtpAddress::address).for_each(|address| reach.add(address));
        Box::pin(journal.follow(directory, customer, &mut reach, deadline)).await?;
        for header in headers(message.logged_sender(), &given, &reach) {
            octets += header.len() + message.added_header.len();
            copies.push(JournalCopy {
                id: QueueId::new(message.origin.received),
                envelope: Envelope {
                    routes: Some(routes.clone()),
                    ..copy(message, postmaster, &to, &header)
                },
            });
        }
    }
    Ok(copies)
}

/// Resolves the address of an archive. An unknown local address is queued anyway, so that the queue reports
/// the failure. The domain's postmaster counts as the author, and the domain's own groups accept the copy.
pub(super) async fn recipients(
    directory: &Directory,
    archive: &Address,
    postmaster: &Address,
    now: Timestamp,
) -> Result<(Vec<Recipient>, Box<Routes>)> {
    let to = SmtpAddress::from(archive);
    let mut routes = Routes::new(Route::new(DeliveryPath::Journal));
    let wanted = match directory.resolve(archive).await? {
        Resolution::Deliver { accounts, forwards, groups, addressees, .. } => {
            routes.invite(&groups, postmaster.domain());
            ResolvedRecipient::local(to, accounts, &forwards, addressees)
        }
        Resolution::Unknown | Resolution::NotLocal { .. } => ResolvedRecipient::remote(to),
    };
    routes.authors.push(postmaster.clone());
    Ok((expand::expand(&[wanted], now), routes))
}

pub(super) fn copy(message: &Envelope, postmaster: &Address, to: &[Recipient], header: &str) -> Envelope {
    let is_ascii = header.is_ascii() && to.iter().all(|recipient| recipient.address.is_ascii());
    let sender = Some(SmtpAddress::from(postmaster));
    let origin = message.origin.clone();
    Envelope {
        body: message.body,
        smtp_utf8: message.smtp_utf8 || !is_ascii,
        added_header: format!("{header}{}", message.added_header),
        sender_tls: message.sender_tls,
        is_handed_over: message.is_handed_over,
        ..Envelope::new(sender, to.to_vec(), message.body_domain, origin)
    }
}

/// Returns whether the local header of a stored message is that of a copy for an archive.
pub fn is_archive_copy(local_header: &[u8]) -> bool {
    local_header.split(|octet| *octet == b'\n').any(|line| line.starts_with(b"X-Envelope-From:"))
}

/// Returns the added header of a message as a report may quote it: without the final recipients. A copy can name those of
/// all domains of a company, and the report goes to the postmaster of one of them.
pub(crate) fn without_final_recipients(added_header: &str) -> String {
    let is_kept = |line: &&str| !line.starts_with(FINAL_TO) && !line.starts_with(UNEXPANDED);
    added_header.split_inclusive('\n').filter(is_kept).collect()
}

/// Returns the header fields that record the envelope. The fields are split into parts of limited length.
/// Each part names the sender, and goes into a separate copy of the message.
fn headers(sender: String, recipients: &[SmtpAddress], reach: &Reach<'_>) -> Vec<String> {
    let from = format!("X-Envelope-From: <{sender}>\r\n");
    let mut parts = vec![from.clone()];
    let given = recipients.iter().map(|recipient| format!("X-Envelope-To: <{recipient}>\r\n"));
    let reached = reach.inside.union(&reach.outside).map(|one| ascii_field(FINAL_TO, one));
    let unexpanded = reach.unexpanded().map(|one| ascii_field(UNEXPANDED, one));
    for to in given.chain(reached).chain(unexpanded) {
        match parts.last_mut() {
            Some(part) if part.len() + to.len() <= JOURNAL_HEADER_OCTETS || *part == from => {
                part.push_str(&to)
            }
            _ => parts.push(format!("{from}{to}")),
        }
    }
    parts
}

/// Returns a field with an address, escaped as in RFC 6533 §3. Otherwise one member's address would keep the copy from
/// an archive that does not offer SMTPUTF8.
fn ascii_field(name: &str, address: &Address) -> String {
    let mut field = format!("{name}: <");
    for character in SmtpAddress::from(address).to_string().chars() {
        if character.is_ascii() {
            field.push(character);
        } else {
            let _ = write!(field, "\\x{{{:X}}}", u32::from(character));
        }
    }
    field + ">\r\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_recipient_is_in_one_part() {
        let recipients: Vec<SmtpAddress> =
            (0..5000).map(|number| format!("user{number}@a.example").parse().expect("valid")).collect();
        let parts = headers("x@b.example".into(), &recipients, &Reach::default());
        assert!(parts.len() > 1 && parts.iter().all(|part| part.len() <= JOURNAL_HEADER_OCTETS));
        assert!(parts.iter().all(|part| part.starts_with("X-Envelope-From: <x@b.example>\r\n")));
        let lines = parts.iter().flat_map(|part| part.lines().skip(1)).collect::<Vec<_>>();
        assert_eq!(lines.len(), recipients.len());
        assert_eq!(lines[4999], "X-Envelope-To: <user4999@a.example>");
        assert_eq!(headers(String::new(), &[], &Reach::default()), ["X-Envelope-From: <>\r\n"]);
    }

    #[test]
    fn reports_quote_no_final_recipients() {
        let mut reach = Reach::default();
        reach.inside.insert("member@a.example".parse().expect("valid"));
        reach.add("inner@a.example".parse().expect("valid"));
        let given = ["team@a.example".parse().expect("valid")];
        let header = headers(String::new(), &given, &reach).concat() + "Received: by\r\n here\r\n";
        assert!(header.contains("member@") && header.contains("inner@"), "{header}");
        let expected = "X-Envelope-From: <>\r\nX-Envelope-To: <team@a.example>\r\nReceived: by\r\n here\r\n";
        assert_eq!(without_final_recipients(&header), expected);
    }

    #[test]
    fn final_recipients_need_no_smtputf8() {
        let mut reach = Reach::default();
        reach.inside.insert("jörg@a.example".parse().expect("valid"));
        let expected = "X-Envelope-From: <>\r\nX-Envelope-Final-To: <j\\x{F6}rg@a.example>\r\n";
        assert_eq!(headers(String::new(), &[], &reach), [expected]);
    }
}
