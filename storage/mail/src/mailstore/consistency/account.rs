//! Inspects one account: its record, then its mailboxes, then its usage.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use sterna_storage_bodies::consistency::stored_body;
use sterna_storage_directory::consistency::{Presence, Roster};
use sterna_storage_kv::consistency::{Fault, Inspection, Lost, Subject};
use sterna_storage_kv::table::Counter;
use sterna_storage_types::{AccountId, Address, DomainId, MailboxKey, Result};

use super::contents::Contents;
use super::{counters, mailboxes, sharing};
use crate::account_objects::ACCOUNT_REVISIONS;
use crate::mailstore::commands::mailboxes::pass_over_mailboxes;
use crate::mailstore::quota::{ACTIVITY_MARKS, DOMAIN_USAGES, USED_MESSAGES, USED_OCTETS};
use crate::mailstore::records::deferred_task::ERASE_TASKS;
use crate::mailstore::records::hold::{HoldSummary, LEGAL_HOLDS};
use crate::mailstore::records::mailbox::{MAIL_ACCOUNTS, MAILBOXES, MailAccountRecord};
use crate::mailstore::records::message::{EXPUNGED_MESSAGES, MESSAGES, SUMMARIES};

/// Stands for a domain of which no trace is left. No domain has this id.
const NO_DOMAIN: DomainId = DomainId(0);

/// An account whose mailboxes are inspected.
pub struct InspectedAccount {
    /// Its id.
    pub id: AccountId,
    /// The domain in whose usage it counts.
    pub(crate) open_domain: Option<DomainId>,
    octets: u64,
    messages: u64,
}

impl InspectedAccount {
    /// Inspects the usage, which includes `other_octets` of calendars and address books. Returns all octets.
    pub(crate) async fn inspect_usage(&self, mail: &mut Inspection<'_>, other_octets: u64) -> Result<u64> {
        let findings = mail.findings();
        mail.require_count(USED_OCTETS.key(self.id), self.octets + other_octets).await?;
        mail.require_count(USED_MESSAGES.key(self.id), self.messages).await?;
        if mail.findings() > findings {
            mail.set(ACTIVITY_MARKS.at(self.id), &());
        }
        Ok(self.octets + other_octets)
    }
}

/// Returns the prefixes after which the keys of the mail store have the ids of all accounts with mail.
pub(crate) fn account_prefixes() -> [Bytes; 5] {
    [MAIL_ACCOUNTS.all(), MAILBOXES.all(), MESSAGES.all(), EXPUNGED_MESSAGES.all(), SUMMARIES.all()]
        .map(|range| range.begin)
}

/// Inspects an account. Returns `None` if it is deleted, or never had mail. `address` is the last known one, for the case
/// that the directory has lost the account.
pub(crate) async fn inspect_account(
    mail: &mut Inspection<'_>,
    config: &mut Inspection<'_>,
    roster: &mut Roster,
    id: AccountId,
    address: Option<Address>,
) -> Result<Option<InspectedAccount>> {
    roster.note_id(id.0);
    let presence = roster.presence(config, id).await?;
    let stored = mail.get(MAIL_ACCOUNTS.at(id)).await?;
    let is_erasing = mail.has(&ERASE_TASKS.key(id)).await?;
    let first_body = first_body_domain(mail, id).await?;
    let domain = match presence {
        Presence::Open(domain) | Presence::Closed(domain) => Some(domain),
        Presence::Deleted | Presence::Purged | Presence::Unknown => first_body,
    };
    let domain = match stored.as_ref().map(|record| record.domain).or(domain) {
        Some(domain) => domain,
        // All its messages are lost, which the inspection of the mailboxes reports.
        None if has_message_keys(mail, id).await? => NO_DOMAIN,
        None => return Ok(None),
    };
    let is_closed = matches!(presence, Presence::Closed(_));
    let new = MailAccountRecord { domain, next_mailbox: 1, last_uid_validity: 0, deleted: false, is_closed };
    let mut record = stored.clone().unwrap_or(new);
    if record.deleted || is_erasing || presence == Presence::Purged {
        mail.require(MAIL_ACCOUNTS.at(id).pair(&MailAccountRecord { deleted: true, ..record })).await?;
        mail.require(ERASE_TASKS.at(id).pair(&())).await?;
        return Ok(None);
    }
    // A creation that has failed leaves empty mailboxes behind, which nobody misses.
    let is_used = first_body.is_some() || mail.get(USED_OCTETS.at(id)).await?.is_some_and(|used| used.0 > 0);
    if presence == Presence::Unknown && is_used && domain != NO_DOMAIN {
        roster.adopt(config, id, domain, address).await?;
    }
    if stored.is_none() {
        let has_mailboxes = mail.first(MAILBOXES.prefix().starting(id)).await?.is_some();
        let loss = Lost::UnknownMessages.of(Subject::Account(id)).filter(|_| !has_mailboxes);
        mail.note(MAIL_ACCOUNTS.key(id), Fault::Missing, loss);
    }
    // The skips after earlier losses may have left no other trace.
    if stored.is_none() || mail.has_gap_at(&MAIL_ACCOUNTS.key(id)) {
        (0..mail.data_losses().await?).for_each(|_| pass_over_mailboxes(&mut record));
    }
    let mut account = InspectedAccount { id, open_domain: record.open_domain(), octets: 0, messages: 0 };
    let key_domains = inspect_mailboxes(mail, &mut account, &mut record).await?;
    match stored {
        Some(stored) if stored == record => {}
        Some(_) => mail.replace(MAIL_ACCOUNTS.at(id), &record, Fault::Wrong, None),
        None => mail.set(MAIL_ACCOUNTS.at(id), &record),
    }
    // These follow the mail store in commits of their own, so a check cannot compare them.
    if mail.repairs() {
        for other in key_domains.into_iter().filter(|other| *other != domain) {
            Roster::keep_keys(config, other, domain);
        }
        if matches!(presence, Presence::Open(_)) {
            repair_hold(mail, config, id).await?;
        }
        if !mail.has(&ACCOUNT_REVISIONS.key(id)).await? {
            mail.set(ACCOUNT_REVISIONS.at(id), &Counter(1));
        }
    }
    Ok(Some(account))
}

/// Inspects all mailboxes, and adds up their usage. Returns the domains whose keys their messages need.
async fn inspect_mailboxes(
    mail: &mut Inspection<'_>,
    account: &mut InspectedAccount,
    record: &mut MailAccountRecord,
) -> Result<BTreeSet<DomainId>> {
    let id = account.id;
    let mailboxes = mailboxes::inspect(mail, id, record).await?;
    sharing::inspect_inheritance(mail, id, &mailboxes).await?;
    let mut key_domains = BTreeSet::new();
    for (mailbox, own) in &mailboxes.records {
        let mailbox = MailboxKey { account: id, mailbox: *mailbox };
        let contents = Contents::inspect(mail, mailbox, own.deleted.is_none()).await?;
        key_domains.extend(&contents.key_domains);
        if own.deleted.is_none() {
            let counters = counters::inspect(mail, &contents, own.uid_validity).await?;
            account.octets += counters.size_octets;
            account.messages += u64::from(counters.messages);
        }
    }
    Ok(key_domains)
}

async fn has_message_keys(mail: &mut Inspection<'_>, id: AccountId) -> Result<bool> {
    Ok(mail.first(MESSAGES.prefix().starting(id)).await?.is_some()
        || mail.first(EXPUNGED_MESSAGES.prefix().starting(id)).await?.is_some()
        || mail.first(SUMMARIES.prefix().starting(id)).await?.is_some())
}

/// Returns the domain of the first body that a message of the account has.
async fn first_body_domain(mail: &mut Inspection<'_>, id: AccountId) -> Result<Option<DomainId>> {
    let mut messages = MESSAGES.rows_in(MESSAGES.prefix().starting(id));
    while let Some((_, _, message)) = messages.next(mail).await? {
        if let Some(body) = stored_body(mail, message.body).await? {
            return Ok(Some(body.domain));
        }
    }
    let mut expunged = EXPUNGED_MESSAGES.rows_in(EXPUNGED_MESSAGES.prefix().starting(id));
    while let Some((_, _, kept)) = expunged.next(mail).await? {
        if let Some(body) = stored_body(mail, kept.message.body).await? {
            return Ok(Some(body.domain));
        }
    }
    Ok(None)
}

/// Keeps a legal hold that only one of the two stores still knows.
async fn repair_hold(mail: &mut Inspection<'_>, config: &mut Inspection<'_>, id: AccountId) -> Result<()> {
    if mail.has(&LEGAL_HOLDS.key(id)).await? {
        return Roster::require_hold(config, id).await;
    }
    if Roster::is_held(config, id).await? {
        let hold = HoldSummary { since: mail.now().await?, reason: String::new() };
        mail.replace(LEGAL_HOLDS.at(id), &hold, Fault::Missing, Lost::Record.of(Subject::Account(id)));
    }
    Ok(())
}

/// Compares the sum of each domain's shards with the octets of its open accounts.
pub(crate) async fn inspect_domain_usages(
    mail: &mut Inspection<'_>,
    expected: BTreeMap<DomainId, u64>,
) -> Result<()> {
    let mut lacking = expected;
    let mut shards = DOMAIN_USAGES.rows();
    while let Some((_, (domain, _), octets)) = shards.next(mail).await? {
        let rest = lacking.entry(domain).or_default();
        *rest = rest.wrapping_sub(octets.0);
    }
    for (domain, rest) in lacking.into_iter().filter(|(_, rest)| *rest != 0) {
        let first = mail.get(DOMAIN_USAGES.at(domain, 0)).await?.unwrap_or_default();
        mail.replace(DOMAIN_USAGES.at(domain, 0), &Counter(first.0.wrapping_add(rest)), Fault::Wrong, None);
    }
    Ok(())
}
