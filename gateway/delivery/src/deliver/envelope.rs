//! The payload of a queue entry: a message's SMTP envelope and the state of each recipient. The payload is
//! written when the message is accepted, and again after each delivery attempt.
//!
//! The payload is stored in the `postcard` format, which identifies fields and variants by position. Renaming
//! them is safe; inserting or reordering them is not.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::net::IpAddr;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_gateway_checks::{AccountVerdict, Action, DomainVerdict, Verdict, spam_fields};
use sterna_gateway_net::budget::Payer;
use sterna_gateway_smtp::codec::parameter::{BodyKind, DsnReturn, Notify, SenderTls};
use sterna_gateway_smtp::codec::{ReversePath, SmtpAddress};
use sterna_storage_directory::{Addressee, Tenure};
use sterna_storage_kv::record::Record;
use sterna_storage_mail::queue::{HourlyCount, QUEUE_PAYLOAD_OCTETS};
use sterna_storage_types::{
    AccountId, Address, DomainId, Error, MailboxId, OperationId, QueueId, Result, Timestamp,
};

use super::failure::RecipientFailure;
use super::filing::{Filing, RedirectEdits};
use super::group_delivery::{GroupDelivery, ListCopy};
use super::marks::{DomainMarks, EXTERNAL_FIELD};
use super::paths::DeliveryPath;
use super::routes::{Route, Routes};
use super::submission::{FutureRelease, TrackedSubmission};

/// A message's envelope and the state of each of its recipients.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Envelope {
    /// Address for DSNs; `None` for the null reverse-path, which never gets a DSN.
    pub sender: ReversePath,
    /// Encoding of the message's octets (BODY, RFC 6152).
    pub body: BodyKind,
    /// Whether addresses or headers need UTF-8 (RFC 6531): the next server must then offer SMTPUTF8.
    pub smtp_utf8: bool,
    /// How much of the message a DSN returns (RET, RFC 3461 §4.3).
    pub return_content: Option<DsnReturn>,
    /// ENVID as xtext (RFC 3461 §4.4).
    pub envelope_id: Option<String>,
    /// Header fields that are prepended to the stored body in every copy, each with its CRLF. They include
    /// this server's Received field. For mail that local accounts submit, they also include DKIM-Signature.
    /// In local copies, Return-Path and Delivered-To precede these fields.
    pub added_header: String,
    /// The stored body is encrypted with this domain's key. Only the copies for recipients in this domain may
    /// share the stored body.
    pub body_domain: DomainId,
    /// Where the message came from.
    pub origin: Origin,
    /// All recipients, including finished ones; never empty.
    pub recipients: Vec<Recipient>,
    /// Result of the checks on arrival; `None` for mail that is not judged, such as submitted mail, mail
    /// received over LMTP, and DSNs.
    #[serde(default)]
    pub verdict: Option<Verdict>,
    /// The mailboxes that the accounts' Sieve scripts have chosen for the message. An account that is not
    /// listed here gets one copy, in INBOX or Junk.
    #[serde(default)]
    pub filings: Vec<Filing>,
    /// The reverse-path for remote recipients of forwarded mail, in place of `sender`.
    #[serde(default)]
    pub return_path: ReversePath,
    /// Whether DSNs for failures are suppressed. If so, an undeliverable message is not bounced, but is put
    /// on hold for the operator (invariant I7 in docs/develop/architecture.md). Set in four cases:
    ///
    /// - A backup region held the message while the primary region was unavailable.
    /// - The message is from an external sender, and was merged from the queue of a former primary region.
    /// - A recipient has its mailbox on another server, and the sender may be forged or the recipient is moving.
    /// - The message is junk, and is put on hold instead of being forwarded.
    #[serde(default)]
    pub holds_on_failure: bool,
    /// The per-domain verdicts that differ from `verdict`.
    #[serde(default)]
    pub domain_verdicts: Vec<DomainVerdict>,
    /// The addresses that forward the message, each with the recipients that it forwards to.
    #[serde(default)]
    pub forwards: Vec<Forward>,
    /// The account of a shared mailbox and its Sent mailbox, if the message was submitted on behalf of that
    /// shared mailbox.
    #[serde(default)]
    pub sent_copy: Option<(AccountId, MailboxId)>,
    /// Whether a forwarded copy would fail DMARC at the next server: the author's domain has a policy of
    /// quarantine or reject, and no aligned DKIM signature is valid.
    #[serde(default)]
    pub fails_dmarc_elsewhere: bool,
    /// State of the delivery through address groups and mailing lists.
    #[serde(default)]
    pub groups: Option<GroupDelivery>,
    /// The sender's TLS requirements for delivery to other servers.
    #[serde(default)]
    pub sender_tls: SenderTls,
    /// The archives that must still get a copy of the message. Set only while a backup region holds the
    /// message, or while it is scheduled. The copies are queued when it is handed over or released.
    #[serde(default)]
    pub journal: Option<Box<Journal>>,
    /// The path by which the message reaches each recipient; `None` if an earlier release wrote the entry.
    #[serde(default)]
    pub routes: Option<Box<Routes>>,
    /// Positions of the local recipients whose scripts have not run yet, because the envelope had no space
    /// for their results or a backup region has accepted the message. The queue worker runs them before it
    /// delivers to these recipients.
    #[serde(default)]
    pub unfiltered: Vec<u32>,
    /// The header changes for redirected copies.
    #[serde(default)]
    pub redirect_edits: Vec<RedirectEdits>,
    /// The domains that mark their copies or put them into quarantine.
    #[serde(default)]
    pub marks: Vec<DomainMarks>,
    /// The sender's request for a later release.
    #[serde(default)]
    pub future_release: Option<Box<FutureRelease>>,
    /// The stored submission that shows the sender how the delivery goes.
    #[serde(default)]
    pub submission: Option<Box<TrackedSubmission>>,
    /// The verdicts of accounts that differ from their domain's.
    #[serde(default)]
    pub account_verdicts: Vec<AccountVerdict>,
    /// The domains that have applied their rules to the message, or need not. Any other domain applies them when
    /// the message reaches it. `None` if no domain does, as for DSNs and the entries of earlier releases.
    #[serde(default)]
    pub checked_domains: Option<Vec<DomainId>>,
    /// The sender's tenure when it scheduled the message; `None` for other mail, and from an earlier release.
    #[serde(default)]
    pub tenure: Option<Tenure>,
    /// Whether a backup region has handed the message over. It does so again if a promotion loses the hand-over, so
    /// local copies are recognized by their content.
    #[serde(default)]
    pub is_handed_over: bool,
    /// What is known about the address in From.
    #[serde(default)]
    pub author_check: AuthorCheck,
    /// For scheduled mail: the addresses in RCPT that lead to remote recipients which an earlier address has added,
    /// and all that lead to an account which one of them reaches from another domain.
    /// `None` for other mail, and from an earlier release.
    #[serde(default)]
    pub shared_targets: Option<Vec<Forward>>,
    /// The domain that [`Origin::account`] had when it submitted the message; `None` from an earlier release.
    #[serde(default)]
    pub submitter_domain: Option<DomainId>,
    /// Wall-clock time of the acceptance, if [`Origin::received`] has changed since.
    #[serde(default)]
    pub accepted: Option<Timestamp>,
    /// Only in the stored form: each [`Addressee::After`], by the position of its recipient.
    #[serde(default)]
    pub stored_times: BTreeMap<usize, Timestamp>,
    /// Only in the stored form: each [`Addressee::Account`], by the position of its recipient.
    #[serde(default)]
    pub stored_accounts: BTreeMap<usize, AccountId>,
    /// Only in the stored form: the positions of the recipients with [`Addressee::Group`].
    #[serde(default)]
    pub stored_groups: BTreeSet<usize>,
    /// An account to which `sender` led when the message was submitted; for a group's address, the one that has
    /// submitted it. If the address gets another user, DSNs go to that account's present address.
    #[serde(default)]
    pub sender_account: Option<AccountId>,
    /// Whose address `sender` was then.
    #[serde(default)]
    pub sender_kind: SenderKind,
    /// Number of the first recipients that have met the domains' rules after the acceptance.
    #[serde(default)]
    pub ruled: u32,
    /// The copies that these rules have asked for, until the queue worker has queued them.
    #[serde(default)]
    pub rule_copies: Vec<RuleCopy>,
    /// What a submitted message counts for against the hourly limit, when it is accepted or its scheduled time comes.
    #[serde(default)]
    pub hourly: Option<HourlyCount>,
    /// Whether the hourly limit of [`Self::sending_account`] has held the entry. It does not do so again.
    #[serde(default)]
    pub is_over_limit: bool,
    /// Whether it is an automatic reply to a confirmed sender. Such replies have an hourly count of their own.
    #[serde(default)]
    pub answers_confirmed: bool,
}

/// The copy for the target of a domain's rule. This type is stored with queued mail, so it must never change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuleCopy {
    /// The domain.
    pub domain: DomainId,
    /// The copy's sender.
    pub postmaster: Address,
    /// The rule's target.
    pub target: Address,
    /// Identifies the domain, the target and the Message-ID.
    pub mark: String,
    /// The first recipients for which the rule has matched, as the domain knows them.
    pub recipients: Vec<SmtpAddress>,
}

/// Whose address the sender of a submitted message is.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum SenderKind {
    /// It leads to [`Envelope::sender_account`] alone.
    #[default]
    Account,
    /// It is an alias of others too. They get the DSNs if that account is deleted.
    SharedAlias,
    /// It is a group's.
    Group,
}

/// Whether the address in From is authenticated.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum AuthorCheck {
    /// This server has written or copied the message, or an earlier release has queued it. So is released mail
    /// without an invitation.
    #[default]
    NotApplicable,
    /// SPF, DKIM or a trusted ARC sealer confirms its domain, or the submitting account may use it.
    Confirmed,
    /// Nothing confirms it.
    Failed,
    /// The message has come over LMTP or from a trusted relay, or the checks are switched off.
    Unchecked,
    /// As `Confirmed`, for a message from a calendar in this domain. The domain's accounts get its content directly.
    Calendar(DomainId),
}

/// The archives that get a copy of a message, and the message's original recipients. Each copy lists those that its
/// customer may know. Further customers and their archives are found when the copies are made.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Journal {
    /// Maps each archive's address to the envelope sender for that archive's copy. The sender is a postmaster
    /// address. Empty if only a domain that the recipients lead to can have an archive.
    pub archives: BTreeMap<Address, Address>,
    /// The addresses given in RCPT.
    pub recipients: Vec<SmtpAddress>,
    /// The targets of the redirects that scripts have made so far, each with the domain of the script's account. They
    /// are not stored, because the scripts of mail that is stored with its journal run after the copies are made.
    #[serde(skip)]
    pub redirects: Vec<(DomainId, Address)>,
    /// The addresses that rules have taken out of `recipients`, each with the rule's domain. They are not stored either.
    #[serde(skip)]
    pub stopped: Vec<(DomainId, SmtpAddress)>,
}

impl Origin {
    /// Returns the origin of a message that this server writes at `time`.
    pub fn here(time: Timestamp) -> Self {
        Self {
            received: time,
            account: None,
            peer: None,
            helo_name: String::new(),
            protocol: String::new(),
            tls: None,
        }
    }
}

/// An address that forwards a message: an alias, or an account with a forwarding setting or script.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Forward {
    /// The address that the message was sent to.
    pub address: SmtpAddress,
    /// Positions in [`Envelope::recipients`] of the recipients to which this address forwards the message.
    pub recipients: Vec<u32>,
}

/// Where a message came from, and when it arrived.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// Wall-clock time at which the last octet was read.
    pub received: Timestamp,
    /// The account that submitted the message; `None` for mail from other systems and for DSNs.
    pub account: Option<AccountId>,
    /// The client's address; `None` for DSNs.
    pub peer: Option<IpAddr>,
    /// The client's name in EHLO, HELO or LHLO.
    pub helo_name: String,
    /// Protocol as in the Received field, such as `ESMTPS`.
    pub protocol: String,
    /// TLS version and cipher, such as `TLS1.3 TLS13_AES_256_GCM_SHA384`.
    pub tls: Option<String>,
}

/// The [`Origin::protocol`] of mail from `sendmail`.
pub(crate) const LOCAL_PROTOCOL: &str = "local";

/// A recipient and its delivery state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recipient {
    /// The address to deliver to. For a local recipient, the address that resolved to the account.
    pub address: SmtpAddress,
    /// ORCPT (`address-type;xtext`), for DSNs and the next server.
    pub original: Option<String>,
    /// NOTIFY; `None` if the client sent none, which means DSNs on failure and delay.
    pub notify: Option<Notify>,
    /// Whether the recipient is a local account or a remote address.
    pub target: DeliveryTarget,
    /// Delivery state.
    pub state: RecipientState,
    /// Number of delivery attempts so far.
    pub attempts: u32,
    /// Earliest time of the next attempt, by the queue's clock
    /// ([`sterna_storage_mail::queue::Queue::now`]); ignored once `state` is final.
    pub next_attempt: Timestamp,
    /// The last failed attempt, if any.
    pub last_failure: Option<LastFailure>,
    /// Whether the sender got a DSN about the delay.
    pub delay_reported: bool,
    /// Whether reporting is complete: either the DSN for the final state has been queued, or no such DSN is
    /// required.
    pub reported: bool,
    /// The addressee of a remote recipient in a local domain. `None` means [`Addressee::After`] the message's acceptance.
    /// The envelope stores it, because this record cannot get further fields.
    #[serde(skip)]
    pub addressee: Option<Addressee>,
}

/// How to deliver to a recipient.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeliveryTarget {
    /// Into a mailbox of an account of this system.
    Local {
        /// The account.
        account: AccountId,
        /// The account's domain; its key encrypts the body of this copy.
        domain: DomainId,
    },
    /// By SMTP, to the domain of the address.
    Remote,
}

/// Delivery state of a recipient.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RecipientState {
    /// Still to be delivered.
    Pending,
    /// Stored in the mailbox.
    Delivered,
    /// Accepted by another server.
    Relayed {
        /// That server's name.
        host: String,
        /// Whether that server offers the DSN extension, and therefore sends any further reports itself
        /// (RFC 3461 §5.2.2).
        dsn: bool,
        /// That server's last reply.
        reply: String,
    },
    /// Failed permanently: `last_failure` has the reason.
    Failed,
}

/// A failed attempt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastFailure {
    /// Wall-clock time of the attempt.
    pub at: Timestamp,
    /// Enhanced status code, such as `4.4.1` (RFC 3463).
    pub status: String,
    /// The other server's reply, or a description of the local error.
    pub text: String,
    /// The server that replied; `None` if none did.
    pub host: Option<String>,
}

/// Maximum number of recipients in a log line. `sterna queue show` lists all of them.
const LOGGED_RECIPIENTS: usize = 20;

/// An envelope that has the addressees of its recipients in fields of its own.
#[derive(Serialize, Deserialize)]
#[serde(transparent)]
struct StoredEnvelope<'a>(Cow<'a, Envelope>);

impl Record for StoredEnvelope<'_> {
    const VERSION: u8 = Envelope::VERSION;
}

impl Record for Envelope {
    const VERSION: u8 = 1;

    fn encode(&self) -> Bytes {
        let mut stored = Cow::Borrowed(self);
        for (at, recipient) in self.recipients.iter().enumerate() {
            match recipient.addressee {
                Some(Addressee::After(time)) => _ = stored.to_mut().stored_times.insert(at, time),
                Some(Addressee::Account(id)) => _ = stored.to_mut().stored_accounts.insert(at, id),
                Some(Addressee::Group) => _ = stored.to_mut().stored_groups.insert(at),
                None => {}
            }
        }
        StoredEnvelope(stored).encode()
    }

    fn decode(value: &[u8]) -> Result<Self> {
        let mut envelope = StoredEnvelope::decode(value)?.0.into_owned();
        let times = std::mem::take(&mut envelope.stored_times);
        let accounts = std::mem::take(&mut envelope.stored_accounts);
        let groups = std::mem::take(&mut envelope.stored_groups);
        for (at, recipient) in envelope.recipients.iter_mut().enumerate() {
            let account = accounts.get(&at).copied().map(Addressee::Account);
            let group = groups.contains(&at).then_some(Addressee::Group);
            recipient.addressee = account.or(group).or(times.get(&at).copied().map(Addressee::After));
        }
        Ok(envelope)
    }
}

impl Envelope {
    /// Creates the envelope of a message in US-ASCII. The key of `body_domain` encrypts the body. The caller
    /// sets `routes`: until then no restricted group accepts the message.
    pub fn new(
        sender: ReversePath,
        recipients: Vec<Recipient>,
        body_domain: DomainId,
        origin: Origin,
    ) -> Self {
        Self {
            sender,
            body: BodyKind::SevenBit,
            smtp_utf8: false,
            return_content: None,
            envelope_id: None,
            added_header: String::new(),
            body_domain,
            origin,
            recipients,
            verdict: None,
            filings: Vec::new(),
            return_path: None,
            holds_on_failure: false,
            domain_verdicts: Vec::new(),
            account_verdicts: Vec::new(),
            forwards: Vec::new(),
            sent_copy: None,
            fails_dmarc_elsewhere: false,
            groups: None,
            sender_tls: SenderTls::Unspecified,
            journal: None,
            routes: Some(Routes::new(Route::new(DeliveryPath::Unstated))),
            unfiltered: Vec::new(),
            redirect_edits: Vec::new(),
            marks: Vec::new(),
            future_release: None,
            tenure: None,
            submission: None,
            checked_domains: None,
            is_handed_over: false,
            author_check: AuthorCheck::NotApplicable,
            shared_targets: None,
            submitter_domain: None,
            accepted: None,
            stored_times: BTreeMap::new(),
            stored_accounts: BTreeMap::new(),
            stored_groups: BTreeSet::new(),
            sender_account: None,
            sender_kind: SenderKind::Account,
            ruled: 0,
            rule_copies: Vec::new(),
            hourly: None,
            is_over_limit: false,
            answers_confirmed: false,
        }
    }

    /// Returns the route of the recipient at this position.
    pub(crate) fn route(&self, at: usize) -> Route {
        match &self.routes {
            Some(routes) => routes.of(at).clone(),
            None => Route::from_client(DeliveryPath::Unstated, self.origin.account),
        }
    }

    /// Sets the route of the recipients at these positions.
    pub fn set_route(&mut self, route: Route, recipients: &[u32]) {
        if let Some(routes) = &mut self.routes {
            routes.assign(route, recipients);
        }
    }

    /// Returns whether the message waits for the time that its sender has chosen.
    pub fn is_scheduled(&self) -> bool {
        self.future_release.as_ref().is_some_and(|release| !release.is_released)
    }

    /// Returns whether a login, SPF or DMARC confirms the envelope sender.
    pub(crate) fn is_sender_confirmed(&self) -> bool {
        self.origin.account.is_some() || self.verdict.as_ref().is_some_and(|one| one.is_sender_confirmed)
    }

    /// Returns the account that has sent the message, if there is one.
    pub fn sending_account(&self) -> Option<AccountId> {
        self.routes.as_ref().and_then(|routes| routes.usual.account).or(self.origin.account)
    }

    /// Returns the payer of the work on the message: the account that has sent it, or else the domain of its
    /// recipients.
    pub fn payer(&self) -> Payer {
        let group = self.routes.as_ref().and_then(|routes| routes.usual.group);
        let domain = group.map_or(self.body_domain, |(_, domain)| domain);
        self.sending_account().map_or(Payer::Domain(domain), Payer::Account)
    }

    /// Removes the results of scripts for the recipients that are final.
    pub fn remove_used_filings(&mut self) {
        let pending =
            self.recipients.iter().filter(|one| !one.is_final()).filter_map(|one| match one.target {
                DeliveryTarget::Local { account, .. } => Some(account),
                DeliveryTarget::Remote => None,
            });
        let pending: HashSet<AccountId> = pending.collect();
        self.filings.retain(|filing| pending.contains(&filing.account));
    }

    /// Encodes the record for the queue entry. Shortens other servers' replies if the entry would exceed its
    /// maximum size.
    pub fn payload(&self) -> Bytes {
        let whole = self.encode();
        if whole.len() <= QUEUE_PAYLOAD_OCTETS {
            return whole;
        }
        let shortened = |octets| {
            let mut shorter = self.clone();
            shorter.recipients.iter_mut().for_each(|recipient| recipient.shorten(octets));
            shorter.encode()
        };
        let short = shortened(100);
        if short.len() <= QUEUE_PAYLOAD_OCTETS { short } else { shortened(0) }
    }

    /// Returns the address that forwards the message to this recipient, if there is one.
    pub fn forwarded_by(&self, recipient: usize) -> Option<&SmtpAddress> {
        let position = u32::try_from(recipient).ok()?;
        let found = self.forwards.iter().find(|forward| forward.recipients.contains(&position));
        found.map(|forward| &forward.address)
    }

    /// Returns [`Self::forwarded_by`] of all recipients at once, by their positions.
    pub(crate) fn forwarders(&self) -> HashMap<usize, &SmtpAddress> {
        let mut forwarders = HashMap::new();
        for forward in &self.forwards {
            for position in &forward.recipients {
                forwarders.entry(*position as usize).or_insert(&forward.address);
            }
        }
        forwarders
    }

    /// Returns the return path and header fields that are specific to this recipient, if a mailing list has
    /// distributed the message.
    pub fn list_copy(&self, recipient: usize) -> Option<&ListCopy> {
        self.groups.as_ref()?.copies.get(recipient)
    }

    /// Leaves the scripts of all local recipients to the queue worker.
    pub(crate) fn postpone_scripts(&mut self) {
        let local = self.recipients.iter().zip(0..).filter(|(one, _)| one.target != DeliveryTarget::Remote);
        self.unfiltered = local.map(|(_, at)| at).collect();
    }

    /// Returns the result of the checks on arrival for recipients in this domain.
    pub fn verdict_for(&self, domain: DomainId) -> Option<&Verdict> {
        self.domain_verdict(domain).map(|own| &own.verdict).or(self.verdict.as_ref())
    }

    fn domain_verdict(&self, domain: DomainId) -> Option<&DomainVerdict> {
        self.domain_verdicts.iter().find(|one| one.domain == domain)
    }

    /// Returns whether the checks on arrival judged the message as junk for recipients in this domain.
    pub fn is_junk(&self, domain: DomainId) -> bool {
        self.verdict_for(domain).is_some_and(|verdict| verdict.action == Action::Junk)
    }

    /// Returns the added header for copies in this domain. If the domain has its own verdict, the
    /// X-Spam fields of that verdict replace those in `added_header`. The mark of outside mail comes first.
    pub fn added_header_in(&self, domain: DomainId) -> Cow<'_, str> {
        self.marked(domain, self.judged_header_in(domain))
    }

    fn marked<'h>(&self, domain: DomainId, header: Cow<'h, str>) -> Cow<'h, str> {
        match self.marks_in(domain).is_some_and(|marks| marks.is_external) {
            true => format!("{EXTERNAL_FIELD}: yes\r\n{header}").into(),
            false => header,
        }
    }

    /// Returns the marks of the copies in this domain.
    pub fn marks_in(&self, domain: DomainId) -> Option<&DomainMarks> {
        self.marks.iter().find(|marks| marks.domain == domain)
    }

    /// Like [`Self::added_header_in`], without the mark.
    pub(crate) fn judged_header_in(&self, domain: DomainId) -> Cow<'_, str> {
        self.judged_header(self.domain_verdict(domain).map(|own| own.spam_status.as_str()))
    }

    fn judged_header(&self, spam_status: Option<&str>) -> Cow<'_, str> {
        let Some(spam_status) = spam_status else { return Cow::Borrowed(&self.added_header) };
        match spam_fields::replaced(&self.added_header, spam_status) {
            // Submitted mail has no verdict to replace.
            Cow::Borrowed(header) => [spam_status, header].concat().into(),
            replaced => replaced,
        }
    }

    /// Returns the verdict that an account has in place of its domain's.
    pub fn account_verdict(&self, account: AccountId) -> Option<&AccountVerdict> {
        self.account_verdicts.iter().find(|one| one.accounts.contains(&account))
    }

    /// Like [`Self::verdict_for`], for an account in the domain.
    pub fn verdict_of(&self, account: AccountId, domain: DomainId) -> Option<&Verdict> {
        self.account_verdict(account).map(|own| &own.verdict).or_else(|| self.verdict_for(domain))
    }

    /// Like [`Self::is_junk`], for an account in the domain.
    pub fn is_junk_for(&self, account: AccountId, domain: DomainId) -> bool {
        self.verdict_of(account, domain).is_some_and(|verdict| verdict.action == Action::Junk)
    }

    /// Like [`Self::added_header_in`], for an account in the domain.
    pub fn added_header_for(&self, account: AccountId, domain: DomainId) -> Cow<'_, str> {
        match self.account_verdict(account) {
            Some(own) => self.marked(domain, self.judged_header(Some(&own.spam_status))),
            None => self.added_header_in(domain),
        }
    }

    /// Returns the header changes with which a script has redirected the message to this recipient.
    pub fn edits_for(&self, recipient: usize) -> Option<&RedirectEdits> {
        self.redirect_edits.iter().find(|one| one.recipients.contains(&(recipient as u32)))
    }

    /// Returns the domain whose added header the scripts of a recipient in the domain `own` see and change.
    pub fn header_domain(&self, recipient: usize, own: DomainId) -> DomainId {
        self.edits_for(recipient).map_or(own, |edits| edits.domain)
    }

    /// Returns where the account's script files the message, or `None` if no script has made a decision.
    pub fn filing(&self, account: AccountId) -> Option<&Filing> {
        self.filings.iter().find(|filing| filing.account == account)
    }

    /// Encodes the record for a new queue entry. Fails with `Overloaded` if there are too many recipients:
    /// the entry must leave space for their delivery results, which are added later.
    pub fn new_payload(&self) -> Result<Bytes> {
        let payload = self.payload();
        // The results of scripts have their own limit, and a position takes at most three octets.
        let of_scripts = self.filings.iter().map(Filing::octets).sum::<usize>() + 3 * self.unfiltered.len();
        match payload.len() <= QUEUE_PAYLOAD_OCTETS / 2 + of_scripts {
            true => Ok(payload),
            false => Err(Error::Overloaded("too many recipients for one queue entry".into())),
        }
    }

    /// Returns whether every recipient is final and no DSN or copy is left to send: the queue entry can then be
    /// removed.
    pub fn is_done(&self) -> bool {
        self.rule_copies.is_empty()
            && self.recipients.iter().all(|recipient| recipient.is_final() && recipient.reported)
    }

    /// Returns the sender for the log; empty for the null reverse-path.
    pub fn logged_sender(&self) -> String {
        self.sender.as_ref().map(ToString::to_string).unwrap_or_default()
    }

    /// Returns the first recipients for the log.
    pub fn logged_recipients(&self) -> String {
        let shown = self.recipients.iter().take(LOGGED_RECIPIENTS);
        shown.map(|recipient| recipient.address.to_string()).collect::<Vec<_>>().join(",")
    }

    /// Resets each failed recipient to pending if its failure has not been reported in a DSN (`reported` is
    /// `false`). The next attempt resolves these addresses again. Returns whether any recipient was reset.
    pub fn reopen_unreported(&mut self) -> bool {
        let is_unreported = |one: &&mut Recipient| one.state == RecipientState::Failed && !one.reported;
        let mut has_any = false;
        for recipient in self.recipients.iter_mut().filter(is_unreported) {
            (recipient.state, recipient.target) = (RecipientState::Pending, DeliveryTarget::Remote);
            has_any = true;
        }
        has_any
    }

    /// Sets a recipient's final state, and decides from NOTIFY (RFC 3461 §4.1) whether a DSN is due. No DSN
    /// is ever due to the null reverse-path.
    pub fn finish_recipient(&mut self, recipient: usize, state: RecipientState) {
        let nobody = self.sender.is_none();
        if let Some(recipient) = self.recipients.get_mut(recipient) {
            let wanted = recipient.notify.unwrap_or(Notify { success: false, failure: true, delay: true });
            recipient.reported = nobody
                || match &state {
                    RecipientState::Pending => false,
                    RecipientState::Delivered => !wanted.success,
                    // A server that offers the DSN extension sends further reports itself.
                    RecipientState::Relayed { dsn, .. } => *dsn || !wanted.success,
                    RecipientState::Failed => !wanted.failure,
                };
            recipient.state = state;
        }
    }

    /// Finishes a recipient because other recipients get its copies. It then stands for no account: if the queue moved
    /// one of the others to that destination later, it would count as served.
    pub(crate) fn finish_duplicate(&mut self, at: usize) {
        (self.recipients[at].target, self.recipients[at].addressee) = (DeliveryTarget::Remote, None);
        self.finish_recipient(at, RecipientState::Delivered);
    }

    /// Records a failed attempt: a temporary failure is retried at `next_attempt`, a permanent one is final.
    pub fn record_failure(&mut self, recipient: usize, failure: RecipientFailure, next_attempt: Timestamp) {
        let RecipientFailure { is_temporary, status, text, host } = failure;
        if let Some(recipient) = self.recipients.get_mut(recipient) {
            recipient.attempts += 1;
            recipient.next_attempt = next_attempt;
            recipient.last_failure = Some(LastFailure { at: Timestamp::now(), status, text, host });
        }
        if !is_temporary {
            self.finish_recipient(recipient, RecipientState::Failed);
        }
    }
}

impl Recipient {
    /// Creates a pending recipient without attempts.
    pub fn new(address: SmtpAddress, target: DeliveryTarget, now: Timestamp) -> Self {
        Self {
            address,
            original: None,
            notify: None,
            target,
            state: RecipientState::Pending,
            attempts: 0,
            next_attempt: now,
            last_failure: None,
            delay_reported: false,
            reported: false,
            addressee: None,
        }
    }

    /// Returns the account for which a remote recipient stands, if that is known.
    pub fn relayed_account(&self) -> Option<AccountId> {
        self.addressee.and_then(Addressee::account)
    }

    /// Returns whether both get the same copy. An equal address is not enough: it may have got another user, and
    /// that of a local recipient may have become a group.
    pub(crate) fn has_same_destination(&self, other: &Self) -> bool {
        self.target == other.target
            && (self.target != DeliveryTarget::Remote
                || (self.address == other.address && self.relayed_account() == other.relayed_account()))
    }

    /// Returns the text that identifies the copy of a remote recipient in stored records, in any spelling of its address.
    pub(crate) fn remote_key(&self) -> String {
        let address = self.address.to_string().to_lowercase();
        self.relayed_account().map(|account| format!("{address} {}", account.0)).unwrap_or(address)
    }

    fn shorten(&mut self, octets: usize) {
        let cut = |text: &mut String| text.truncate(text.floor_char_boundary(octets));
        if let RecipientState::Relayed { host, reply, .. } = &mut self.state {
            [host, reply].into_iter().for_each(cut);
        }
        if let Some(failure) = &mut self.last_failure {
            cut(&mut failure.text);
            failure.host.iter_mut().for_each(cut);
        }
    }

    /// Returns whether the state is final.
    pub fn is_final(&self) -> bool {
        self.state != RecipientState::Pending
    }

    /// Returns the address in the form that the directory uses, or `None` for an address literal.
    pub fn directory_address(&self) -> Option<Address> {
        self.address.address()
    }

    /// Like [`Self::directory_address`], if the recipient is remote and pending.
    pub(crate) fn remote_address(&self) -> Option<Address> {
        (self.target == DeliveryTarget::Remote && !self.is_final()).then(|| self.directory_address())?
    }
}

/// Returns the id of the operation that stores a message in an account. The id is the same for every attempt
/// on every node, so the copy is stored once. Stored ids are derived from the string `deliver`, so do not
/// change that string.
pub fn local_operation(queue_id: QueueId, account: AccountId) -> OperationId {
    OperationId::derived(&[b"deliver", &queue_id.0, &account.0.to_be_bytes()])
}

#[cfg(test)]
mod tests {
    use sterna_gateway_checks::VirusScan;

    use super::*;

    fn envelope(recipients: Vec<Recipient>) -> Envelope {
        Envelope {
            sender: None,
            body: BodyKind::EightBitMime,
            smtp_utf8: true,
            return_content: Some(DsnReturn::Headers),
            envelope_id: Some("QQ314159".into()),
            added_header: "Received: from x\r\n".into(),
            body_domain: DomainId(3),
            origin: Origin {
                received: Timestamp::from_secs(1_700_000_000),
                account: None,
                peer: Some("192.0.2.1".parse().expect("an address")),
                helo_name: "x.example".into(),
                protocol: "ESMTP".into(),
                tls: None,
            },
            recipients,
            verdict: Some(Verdict {
                action: Action::Junk,
                reason: "dmarc-fail".into(),
                score_tenths: 50,
                is_sender_confirmed: false,
                virus_scan: VirusScan::NotScanned,
            }),
            filings: Vec::new(),
            return_path: None,
            holds_on_failure: true,
            domain_verdicts: Vec::new(),
            forwards: Vec::new(),
            sent_copy: None,
            fails_dmarc_elsewhere: false,
            groups: None,
            sender_tls: SenderTls::Unspecified,
            journal: None,
            routes: None,
            account_verdicts: Vec::new(),
            checked_domains: None,
            unfiltered: Vec::new(),
            redirect_edits: Vec::new(),
            marks: Vec::new(),
            future_release: None,
            tenure: None,
            submission: None,
            is_handed_over: false,
            author_check: AuthorCheck::NotApplicable,
            shared_targets: None,
            submitter_domain: None,
            accepted: None,
            stored_times: BTreeMap::new(),
            stored_accounts: BTreeMap::new(),
            stored_groups: BTreeSet::new(),
            sender_account: None,
            sender_kind: SenderKind::Account,
            ruled: 0,
            rule_copies: Vec::new(),
            hourly: None,
            is_over_limit: false,
            answers_confirmed: false,
        }
    }

    #[test]
    fn envelope_of_older_release_has_no_later_fields() {
        let written = Envelope { verdict: None, holds_on_failure: false, ..envelope(Vec::new()) };
        let octets = written.encode();
        // Each field that was added later takes one octet if it has its default.
        for missing in 1..=25 {
            assert_eq!(Envelope::decode(&octets[..octets.len() - missing]).expect("decodes"), written);
        }
    }

    #[test]
    fn envelope_encoding_round_trips() {
        let now = Timestamp::from_secs(1_700_000_000);
        let mut recipient = Recipient::new(
            "\"a b\"@[IPv6:2001:db8::1]".parse().expect("valid"),
            DeliveryTarget::Local { account: AccountId(7), domain: DomainId(3) },
            now,
        );
        recipient.notify = Some(Notify::NEVER);
        recipient.last_failure =
            Some(LastFailure { at: now, status: "4.2.2".into(), text: "full".into(), host: None });
        let relayed =
            [Addressee::After(now), Addressee::Account(AccountId(8)), Addressee::Group].map(|addressee| {
                Recipient { target: DeliveryTarget::Remote, addressee: Some(addressee), ..recipient.clone() }
            });
        let envelope = envelope([&[recipient][..], &relayed].concat());
        assert_eq!(Envelope::decode(&envelope.encode()).expect("own record"), envelope);
        assert!(!envelope.is_done() && !envelope.recipients[0].is_final());
    }

    #[test]
    fn envelope_fits_queue_entry_limit() {
        let now = Timestamp::from_secs(1_700_000_000);
        let failed = |number: usize| {
            let address = format!("somebody.{number}@x.example").parse().expect("valid");
            let mut recipient = Recipient::new(address, DeliveryTarget::Remote, now);
            let status = "4.2.0".into();
            let text = "é".repeat(400);
            recipient.last_failure =
                Some(LastFailure { at: now, status, text, host: Some("mx.x.example".into()) });
            recipient
        };
        for (count, least) in [(10, 800), (10_000, 100), (20_000, 0)] {
            let payload = envelope((0..count).map(failed).collect()).payload();
            assert!(payload.len() <= QUEUE_PAYLOAD_OCTETS, "{count}: {}", payload.len());
            let kept = Envelope::decode(&payload).expect("own record");
            assert_eq!(kept.recipients.len(), count);
            let failure = kept.recipients[count - 1].last_failure.as_ref().expect("noted");
            assert_eq!(failure.text.len(), least, "{count}");
        }
    }

    #[test]
    fn delivery_reports_follow_notify_option() {
        let due = |sender: Option<&str>, notify, state| {
            let now = Timestamp::from_secs(1);
            let mut recipient =
                Recipient::new("b@x.example".parse().expect("valid"), DeliveryTarget::Remote, now);
            recipient.notify = notify;
            let sender = sender.map(|sender| sender.parse().expect("valid"));
            let mut envelope = Envelope { sender, ..envelope(vec![recipient]) };
            envelope.finish_recipient(0, state);
            !envelope.is_done()
        };
        let success = Some(Notify { success: true, failure: false, delay: false });
        let relayed = |dsn| RecipientState::Relayed { host: "mx".into(), dsn, reply: "250".into() };
        assert!(due(Some("a@x.example"), None, RecipientState::Failed));
        assert!(!due(Some("a@x.example"), None, RecipientState::Delivered));
        assert!(due(Some("a@x.example"), success, RecipientState::Delivered));
        assert!(!due(Some("a@x.example"), success, RecipientState::Failed));
        assert!(due(Some("a@x.example"), success, relayed(false)));
        assert!(!due(Some("a@x.example"), success, relayed(true)));
        assert!(!due(Some("a@x.example"), Some(Notify::NEVER), RecipientState::Failed));
        assert!(
            !due(None, success, RecipientState::Failed) && !due(None, success, RecipientState::Delivered)
        );
    }

    #[test]
    fn operation_ids_differ_by_message_and_account() {
        let one = QueueId([1; 10]);
        let other = QueueId([2; 10]);
        assert_eq!(local_operation(one, AccountId(1)), local_operation(one, AccountId(1)));
        assert_ne!(local_operation(one, AccountId(1)), local_operation(one, AccountId(2)));
        assert_ne!(local_operation(one, AccountId(1)), local_operation(other, AccountId(1)));
    }
}
