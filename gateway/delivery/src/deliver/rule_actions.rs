//! Carries out the rules of a domain that give no verdict. What a rule copies or redirects becomes a message of its own
//! from the domain's postmaster, so that no report or reply about it reaches the sender.

use std::collections::HashSet;
use std::fmt::Write as _;

use bytes::Bytes;
use sterna_gateway_checks::{Leg, RuleMatch};
use sterna_gateway_message::header;
use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_directory::{Directory, Domain, Resolution, RuleAction, RuleDirection};
use sterna_storage_types::{AccountId, Address, DomainId, OperationId, QueueId, Result, Timestamp, boxed};

use super::envelope::{DeliveryTarget, Envelope, LOCAL_PROTOCOL, Origin, Recipient, RuleCopy};
use super::failure::RecipientFailure;
use super::forwarding::TRACE_RECIPIENTS;
use super::journal::{self, JournalCopy};
use super::journal_customers::postmaster_of;
use super::paths::DeliveryPath;
use super::routes::Route;
use crate::trace::{Trace, origin, steps};

/// Name of the field by which a copy is recognized if it comes back. It has a keyed hash, which a sender cannot compute.
const MARK_FIELD: &str = "X-Rule-Copy";
/// Why a recipient does not get the message.
pub(crate) const REFUSED: &str = "a rule for outgoing mail refuses the message";

/// A message whose rules are carried out.
#[derive(Clone, Copy)]
pub(super) struct Actions<'a> {
    pub(super) directory: &'a Directory,
    pub(super) trace: &'a Trace,
    pub(super) id: QueueId,
    pub(super) octets: &'a Bytes,
}

/// Returns whether a rule has made the message, which a group may have distributed since.
pub(super) fn is_copy(envelope: &Envelope) -> bool {
    envelope.added_header.lines().any(|line| line.starts_with(MARK_FIELD))
}

fn has_blocked(envelope: &Envelope, account: AccountId) -> bool {
    envelope.account_verdict(account).is_some_and(|own| own.verdict.reason == "blocked-sender")
}

/// Returns whether an address is in the company of a domain.
pub(crate) async fn is_in_company(
    directory: &Directory,
    address: &SmtpAddress,
    domain: DomainId,
) -> Result<bool> {
    let Some(address) = address.address() else { return Ok(false) };
    match directory.receiving_domain(address.domain()).await? {
        Some(own) => directory.are_colleagues(own.id, domain).await,
        None => Ok(false),
    }
}

/// Returns the address by which a domain knows a recipient. It must not learn where another company forwards to.
async fn known_as(
    directory: &Directory,
    envelope: &Envelope,
    (at, leg): (usize, &Leg),
    domain: DomainId,
) -> Result<SmtpAddress> {
    let address = envelope.recipients[at].address.clone();
    let forwarder = leg.added_forwarder().map(SmtpAddress::from);
    let Some(forwarder) = forwarder.or_else(|| envelope.forwarded_by(at).cloned()) else {
        return Ok(address);
    };
    let is_known = is_in_company(directory, &forwarder, domain).await?
        || is_in_company(directory, &address, domain).await?;
    Ok(if is_known { address } else { forwarder })
}

#[boxed]
impl Actions<'_> {
    /// Carries out a rule for these recipients, each with its position, and records that in the trace.
    pub(super) async fn carry_out(
        &self,
        envelope: &mut Envelope,
        matched: &RuleMatch,
        mut recipients: Vec<(usize, &Leg)>,
    ) -> Result<()> {
        let RuleMatch { rule, code, .. } = matched;
        let Origin { peer, protocol, .. } = &envelope.origin;
        // The server's notices can contain a link that opens the account.
        let is_notice = peer.is_none() && protocol.is_empty() && envelope.submitter_domain.is_none();
        if is_notice || (is_copy(envelope) && envelope.submitter_domain == Some(matched.domain)) {
            return Ok(());
        }
        let Some(domain) = self.directory.domain_by_id(matched.domain).await? else { return Ok(()) };
        let is_sent_here = envelope.submitter_domain.is_some() || protocol == LOCAL_PROTOCOL;
        if let Some(target) = &rule.target
            && (rule.direction == RuleDirection::Incoming || !is_sent_here)
            && !self.takes_junk(target, domain.id).await?
        {
            recipients.retain(|(_, leg)| match leg.account.filter(|_| leg.domain == Some(domain.id)) {
                // A user must not escape the rule by blocking the sender.
                Some(account) if !has_blocked(envelope, account) => !envelope.is_junk_for(account, domain.id),
                _ => !envelope.is_junk(domain.id),
            });
        }
        let mut shown = Vec::new();
        for recipient in recipients.iter().take(TRACE_RECIPIENTS) {
            shown.push(known_as(self.directory, envelope, *recipient, domain.id).await?);
        }
        let mut skipped = None;
        match &rule.target {
            _ if recipients.is_empty() => skipped = Some("judged as junk"),
            _ if rule.is_trial => skipped = Some("trial"),
            Some(target) if !self.add_copy(envelope, &domain, target, &shown).await? => {
                skipped = Some("the message has come back from the target");
            }
            Some(_) if rule.action == RuleAction::Copy => {}
            Some(_) => recipients.iter().for_each(|(at, _)| envelope.finish_duplicate(*at)),
            None => {
                for (at, leg) in &recipients {
                    self.refuse(envelope, *at, leg, &domain).await?;
                }
            }
        }
        let is_stopped =
            skipped.is_none() && rule.direction == RuleDirection::Outgoing && rule.action != RuleAction::Copy;
        if is_stopped {
            self.keep_from_archives(envelope, domain.id, &recipients).await?;
        }
        let shown: Vec<String> = shown.iter().map(ToString::to_string).collect();
        // The domain stands in `recipient`, so that only its administrators see the step.
        let step = steps::step("rule_matched").with("recipient", domain.name.to_string());
        let step =
            step.with("reason", code.clone()).with("rule", rule.to_string()).with("for", shown.join(", "));
        let step = step.with_some(steps::STOPPED_BY, is_stopped.then(|| domain.name.to_string()));
        self.trace.record(step.with_some("not_applied", skipped).of(self.id));
        Ok(())
    }

    /// Returns whether a target leads only to mailboxes of the domain's company. Junk leaves for no other.
    async fn takes_junk(&self, target: &Address, domain: DomainId) -> Result<bool> {
        let Resolution::Deliver { accounts, forwards, groups, .. } = self.directory.resolve(target).await?
        else {
            return Ok(false);
        };
        for account in &accounts {
            if !self.directory.are_colleagues(account.domain, domain).await? {
                return Ok(false);
            }
        }
        Ok(!accounts.is_empty() && forwards.is_empty() && groups.is_empty())
    }

    /// Keeps the message from the archives of the other companies that a rule of `domain` has kept it from.
    async fn keep_from_archives(
        &self,
        envelope: &mut Envelope,
        domain: DomainId,
        stopped: &[(usize, &Leg)],
    ) -> Result<()> {
        let Some(mut journal) = envelope.journal.clone() else { return Ok(()) };
        let forwarders = envelope.forwarders();
        let given = |at: usize| forwarders.get(&at).copied().unwrap_or(&envelope.recipients[at].address);
        let mut unreached = HashSet::new();
        for (at, leg) in stopped {
            let is_passed_by_other = match leg.passer {
                Some(passer) => !self.directory.are_colleagues(passer, domain).await?,
                None => false,
            };
            if leg.domain.is_some() || is_passed_by_other {
                let added = leg.added_forwarder();
                unreached.insert(added.map_or_else(|| given(*at).clone(), SmtpAddress::from));
                let stopped_at = added.filter(|_| is_passed_by_other).or(leg.addresses.last());
                journal.redirects.retain(|(_, target)| Some(target) != stopped_at);
            }
        }
        for (at, _) in envelope.recipients.iter().enumerate().filter(|(_, one)| !one.is_final()) {
            unreached.remove(given(at));
        }
        let removed = journal.recipients.extract_if(.., |address| unreached.contains(&*address));
        journal.stopped.extend(removed.map(|address| (domain, address)));
        // The archives of the remaining recipients are found again when the copies are made.
        for (archive, postmaster) in std::mem::take(&mut journal.archives) {
            if unreached.is_empty() || is_in_company(self.directory, &(&postmaster).into(), domain).await? {
                journal.archives.insert(archive, postmaster);
            }
        }
        envelope.journal = Some(journal);
        Ok(())
    }

    /// Asks the queue worker for a copy. Returns `false` if the message is such a copy.
    async fn add_copy(
        &self,
        envelope: &mut Envelope,
        domain: &Domain,
        target: &Address,
        recipients: &[SmtpAddress],
    ) -> Result<bool> {
        let section = &self.octets[..header::length(self.octets)];
        let secret = self.directory.mail_secret().await?;
        let message_id = origin::message_id(section).unwrap_or_default();
        let subject = format!("{} {} {message_id}", domain.id.0, target.lookup_key());
        let key = blake3::derive_key("sterna mark of a rule's copy", secret.expose());
        let mark = blake3::keyed_hash(&key, subject.as_bytes()).to_hex()[..32].to_owned();
        let is_mark =
            |field: header::Field<'_>| field.is(MARK_FIELD) && field.value.trim_ascii() == mark.as_bytes();
        let has_returned =
            header::fields(section).chain(header::fields(envelope.added_header.as_bytes())).any(is_mark);
        let Some(postmaster) = postmaster_of(domain).filter(|_| !has_returned) else { return Ok(false) };
        match envelope.rule_copies.iter_mut().find(|known| known.mark == mark) {
            Some(known) => known.recipients.extend_from_slice(recipients),
            None => {
                let recipients = recipients.to_vec();
                let copy =
                    RuleCopy { domain: domain.id, postmaster, target: target.clone(), mark, recipients };
                envelope.rule_copies.push(copy);
            }
        }
        Ok(true)
    }

    /// Keeps the message from a recipient. If accounts forward to it, they get the message instead. Otherwise a confirmed
    /// sender gets a DSN, and the mail of any other is put on hold.
    async fn refuse(&self, envelope: &mut Envelope, at: usize, leg: &Leg, domain: &Domain) -> Result<()> {
        let due = envelope.recipients[at].next_attempt;
        let forwarder = match leg.added_forwarder().filter(|_| leg.account.is_none()).map(SmtpAddress::from) {
            _ if leg.adder.is_none() => envelope.forwarded_by(at).cloned(),
            Some(added) if is_in_company(self.directory, &added, domain.id).await? => Some(added),
            _ => None,
        };
        if let Some(forwarder) = forwarder
            && let Some(address) = forwarder.address()
            && let Resolution::Deliver { accounts, external, .. } = self.directory.resolve(&address).await?
            && !(accounts.is_empty() && external.accounts.is_empty())
        {
            envelope.finish_duplicate(at);
            for account in external.accounts {
                let target = DeliveryTarget::Local { account: account.id, domain: account.domain };
                if envelope.recipients.iter().all(|known| known.target != target) {
                    envelope.unfiltered.push(envelope.recipients.len() as u32);
                    envelope.recipients.push(Recipient::new(forwarder.clone(), target, due));
                }
            }
            return Ok(());
        }
        envelope.holds_on_failure |= !envelope.is_sender_confirmed();
        let step = steps::step("failed").with("recipient", envelope.recipients[at].address.to_string());
        let step = step.with(steps::STOPPED_BY, domain.name.to_string());
        self.trace.record(step.with("status", "5.7.1").with("reply", REFUSED).of(self.id));
        envelope.record_failure(at, RecipientFailure::permanent("5.7.1", REFUSED, None), due);
        Ok(())
    }
}

impl RuleCopy {
    /// Returns the id that is the same for all queue entries which stem from the message `original`.
    pub(crate) fn key(&self, original: QueueId) -> OperationId {
        OperationId::derived(&[b"copy by rule", &original.0, self.mark.as_bytes()])
    }

    /// Returns the copy of a message that stems from `original`. If it cannot be delivered, it is put on hold.
    pub(crate) async fn of(
        &self,
        directory: &Directory,
        message: &Envelope,
        original: QueueId,
        now: Timestamp,
    ) -> Result<JournalCopy> {
        let mut header = format!("{MARK_FIELD}: {}\r\n", self.mark);
        for recipient in &self.recipients {
            let _ = write!(header, "X-Rule-Recipient: <{recipient}>\r\n");
        }
        let (to, mut routes) = journal::recipients(directory, &self.target, &self.postmaster, now).await?;
        routes.original = Some(original);
        // An account in `origin` would show the entry to the administrators of the sender's domain.
        let account = message.sending_account();
        routes.usual = Route::from_client(DeliveryPath::Journal, account);
        let peer = message.origin.peer.filter(|_| account.is_none());
        let copy = journal::copy(message, &self.postmaster, &to, &header);
        let envelope = Envelope {
            // A bounce of the copy could match the rule again, and so on.
            sender: copy.sender.clone().filter(|_| message.sender.is_some()),
            added_header: header + &message.judged_header_in(self.domain),
            // The verdicts of the recipients' accounts do not count for the target.
            verdict: message.verdict_for(self.domain).filter(|_| message.is_junk(self.domain)).cloned(),
            origin: Origin { account: None, peer, ..message.origin.clone() },
            routes: Some(routes),
            holds_on_failure: true,
            checked_domains: Some(vec![self.domain]),
            submitter_domain: Some(self.domain),
            ..copy
        };
        Ok(JournalCopy { id: QueueId::new(Timestamp::now()), envelope })
    }
}
