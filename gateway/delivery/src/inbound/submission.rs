//! Policy for mail submitted by local accounts: requires a login or a declared device, and a sender address of the
//! account, completes the header, signs with DKIM, and accepts remote recipients.

use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt;
use sterna_gateway_checks::devices::Devices;
use sterna_gateway_checks::filters::milter::{MilterClient, MilterSession, Milters};
use sterna_gateway_checks::spam::Intake;
use sterna_gateway_checks::{Arrival, Check, Judge, Login, ResentAction, remove_forged_results};
use sterna_gateway_login::sasl::{Accepted, Credentials, Mechanisms, NextChallenge, Proof};
use sterna_gateway_login::session_validity::{self, SessionValidity};
use sterna_gateway_login::{Authenticator, LoginError, Protocol};
use sterna_gateway_message::{authors, cleanup, header, line_length, offload, seven_bit};
use sterna_gateway_net::budget::{self, Payer, Reservation};
use sterna_gateway_net::{Connection, Stream};
use sterna_gateway_smtp::codec::parameter::MailParameters;
use sterna_gateway_smtp::codec::{EnhancedCode as E, ForwardPath, Reply, ReversePath, SmtpAddress};
use sterna_gateway_smtp::driver::{self, MEMORY_TIMEOUT, ServerContext};
use sterna_gateway_smtp::session::{
    AcceptedRcpt, Helo, RcptCommand, ReceivedMessage, RefusedMessage, Transaction, replies,
};
use sterna_gateway_smtp::{Peer, Policy};
use sterna_storage_directory::{Account, Tenure};
use sterna_storage_mail::submissions::NewSubmission;
use sterna_storage_types::{AccountId, Address, DomainName, Live, QueueId, Result as StorageResult, boxed};

use super::acceptor::Acceptor;
use super::footer;
use super::group_rules::Submitted;
use super::judging::Client;
use super::message_trace::{self, MessageTrace, Refusal};
use super::milter_changes::MilterOutcome;
use super::outgoing_filter;
use super::receive::{PendingMessage, Submitter, queued_reply};
use super::recipients::{Admission, RecipientLookup, RecipientResolver};
use super::sender_check::{Author, NOT_YOUR_FROM, NamedAuthors, Sender, check_envelope_sender, check_header};
use super::teams;
use crate::deliver::envelope::AuthorCheck;
use crate::deliver::expand::ResolvedRecipient;
use crate::deliver::invitations::MaySendMeetings;
use crate::deliver::paths::DeliveryPath;
use crate::deliver::signatures;
use crate::deliver::storage_reply::{TRY_AGAIN, reply_for_scheduled};
use crate::dkim;
use crate::trace::steps;

const APP_PASSWORD: Reply =
    Reply::new(534, E(5, 7, 9), "Use an app password: the console creates one for each program");
const DISABLED: Reply = Reply::new(535, E(5, 7, 13), "The account is disabled");
const LOCKED: Reply = Reply::new(454, E(4, 7, 0), "Too many failed logins, try again later");
const NO_LOGINS_NOW: Reply = Reply::new(454, E(4, 7, 0), "Logins are not possible now, try again later");
const QUARANTINED: Reply = Reply::new(550, E(5, 7, 1), "A content filter holds this message back");
const NOT_DELEGATE: Reply =
    Reply::new(550, E(5, 7, 1), "Only a delegate for the calendar may send this meeting");
const REVOKED: Reply = Reply::new(421, E(4, 7, 0), "The account has changed, log in again");
const NO_DEVICE_ACCOUNT: Reply =
    Reply::new(550, E(5, 7, 1), "The account of this device is suspended or does not exist");
const DEVICE_PAUSED: Reply =
    Reply::new(550, E(5, 7, 1), "This device is paused until its account confirms it");
const LOGIN_FIRST: Reply = Reply::new(530, E(5, 7, 0), "Authentication required");

/// State shared by the connections of this role.
#[derive(Clone)]
pub struct Submission {
    /// Verifies logins.
    pub authenticator: Authenticator,
    /// The clients that need no login.
    pub devices: Devices,
    /// Resolves and checks recipients.
    pub recipients: RecipientResolver,
    /// Stores or queues accepted messages.
    pub acceptor: Acceptor,
    /// DKIM signers, by domain.
    pub signers: Arc<dkim::SignerCache>,
    /// Milters that are called for submitted messages.
    pub milters: Milters,
    /// Judges submitted messages.
    pub judge: Judge,
    /// Maximum number of recipients at other systems per day. It applies to accounts that have no limit of
    /// their own.
    pub recipients_per_day: u32,
    /// The policy for mail that is resent in the name of others.
    pub resent_mail: ResentAction,
    /// Lets the spam filter learn from sent mail; `None` if it does not learn.
    pub intake: Option<Intake>,
    /// Checks meetings that are sent in the name of another account; `None` if there are no calendars.
    pub may_send_meetings: Option<MaySendMeetings>,
}

/// Serves one connection to port 587 or 465, or a device's connection to port 25.
#[boxed]
pub async fn serve(service: ServerContext, latest: Live<Submission>, connection: Connection) {
    let host = service.config.load().host_name.clone();
    let submission = latest.load();
    let milters = submission.milters.session();
    let policy = SubmissionPolicy {
        latest: Some(latest),
        shared: submission,
        host,
        account: None,
        has_session: true,
        represented: None,
        mechanism: None,
        milters,
    };
    driver::serve(service, connection, policy).await;
}

/// A message that an account sends by a protocol other than SMTP.
pub struct OutgoingMessage {
    /// Return path.
    pub sender: ReversePath,
    /// Parameters of MAIL.
    pub parameters: MailParameters,
    /// Recipients, at least one.
    pub recipients: Vec<RcptCommand>,
    /// The message: lines end in CRLF; no bare CR or LF, no NUL.
    pub message: Vec<u8>,
    /// Memory reserved for the message.
    pub memory: Reservation,
    /// The submission to store, with a status for each of `recipients`. Its time and its undo status are replaced.
    /// It is not stored if a milter discards the message.
    pub submission: NewSubmission,
}

/// Why a message was not sent.
#[derive(Debug)]
pub enum SendError {
    /// The account may not use this return path.
    Sender(Reply),
    /// The account may not use an address in From or Sender.
    Author(Reply),
    /// These recipients were refused. Each entry has the recipient's index in
    /// [`OutgoingMessage::recipients`], and the reply.
    Recipients(Vec<(usize, Reply)>),
    /// The message was refused.
    Message(Reply),
}

#[boxed]
impl Submission {
    /// Sends a message for an authenticated account, with the same checks and limits as at port 587. If a
    /// recipient is refused, nothing is sent. Returns the queue id.
    pub async fn send(
        self: &Arc<Self>,
        host: &str,
        peer: &Peer,
        account: Arc<Account>,
        outgoing: OutgoingMessage,
    ) -> Result<QueueId, SendError> {
        let mut policy = SubmissionPolicy::without_session(self.clone(), host, account);
        policy.has_session = true;
        let mut transaction = Transaction {
            client_helo: Helo { name: "http".into(), is_ehlo: true },
            sender: outgoing.sender,
            parameters: outgoing.parameters,
            recipients: Vec::new(),
            recipient_octets: 0,
        };
        Box::pin(policy.check_sender(peer, &transaction)).await.map_err(SendError::Sender)?;
        let mut refused = Vec::new();
        for (position, candidate) in outgoing.recipients.into_iter().enumerate() {
            match Box::pin(policy.check_recipient(peer, &transaction, &candidate)).await {
                Ok(admission) => {
                    let RcptCommand { path, parameters } = candidate;
                    transaction.recipients.push(AcceptedRcpt { path, parameters, admission });
                }
                Err(reply) => refused.push((position, reply)),
            }
        }
        if !refused.is_empty() {
            return Err(SendError::Recipients(refused));
        }
        let message = ReceivedMessage { transaction, octets: outgoing.message, protocol: "HTTP" };
        let mut message = PendingMessage::new(message, outgoing.memory, DeliveryPath::JmapSubmission);
        let recipients = message.transaction.recipients.iter();
        let addresses = recipients.map(|one| one.admission.wanted.address.clone()).collect();
        message.options.submission = Some((outgoing.submission, addresses));
        policy.take(peer, message).boxed().await.map_err(|reply| match reply == NOT_YOUR_FROM {
            true => SendError::Author(reply),
            false => SendError::Message(reply),
        })
    }

    /// Checks that the account can schedule a further message. The commit of the message checks that again.
    async fn check_schedule(&self, account: AccountId, parameters: &MailParameters) -> Result<(), Reply> {
        let mail = self.recipients.mail().ok_or(TRY_AGAIN)?;
        let checked = mail.submissions().check_schedule(account, parameters.size_octets.unwrap_or(0)).await;
        checked.map_err(|error| reply_for_scheduled(&error))
    }

    /// Removes a message that the account has scheduled from the queue. Returns `false` if it is released already.
    pub async fn cancel(&self, account: AccountId, id: QueueId) -> StorageResult<bool> {
        let Acceptor::Deliverer(deliverer) = &self.acceptor else { return Ok(false) };
        let is_cancelled = deliverer.queue().cancel_scheduled(account, id).await?;
        if is_cancelled {
            tracing::info!(%id, %account, "scheduled message cancelled by its sender");
            deliverer.trace().record(steps::step("cancelled").with("reason", "sender").of(id));
        }
        Ok(is_cancelled)
    }
}

pub(super) struct SubmissionPolicy {
    /// The source of `shared` at each MAIL; `None` for a single message.
    latest: Option<Live<Submission>>,
    shared: Arc<Submission>,
    host: String,
    account: Option<Arc<Account>>,
    /// Whether the account has logged in, so that its session can end.
    has_session: bool,
    /// The owner of the calendar for which the account sends as a delegate. The addresses are then that one's.
    pub(super) represented: Option<Arc<Account>>,
    /// The kind of login, for milters; `None` without one.
    mechanism: Option<&'static str>,
    milters: MilterSession,
}

impl Policy for SubmissionPolicy {
    type RecipientData = Admission;

    fn mechanisms(&self, stream: &Stream) -> Option<Mechanisms> {
        Some(self.shared.authenticator.mechanisms(stream.tls_exporter()))
    }

    fn knows_client(&self, peer: &Peer) -> bool {
        self.shared.devices.find(peer.address.ip()).is_some()
    }

    async fn authenticate(
        &mut self,
        peer: &Peer,
        credentials: &Credentials,
    ) -> Result<Option<NextChallenge>, Reply> {
        let verified =
            self.shared.authenticator.authenticate(credentials, peer.address.ip(), Protocol::Smtp).await;
        self.shared.authenticator.login_ended(Protocol::Smtp, peer.address.ip(), &verified);
        match verified {
            Ok(Accepted::Continue(next)) => Ok(Some(next)),
            Ok(Accepted::Account(account, _)) => {
                tracing::info!(peer = %peer.address, account = %account.address, "logged in");
                self.account = Some(account);
                self.mechanism = Some(match credentials.proof {
                    Proof::Password(_) => "PLAIN",
                    Proof::Token(_) => "OAUTHBEARER",
                    Proof::Scram(_) => "SCRAM-SHA-256",
                });
                Ok(None)
            }
            Err(error) => {
                let login = credentials.logged_login();
                // Meaning: `login` is the name that was tried.
                tracing::info!(peer = %peer.address, login, %error, "login refused");
                Err(match error {
                    LoginError::Invalid => replies::WRONG_LOGIN,
                    LoginError::Disabled => DISABLED,
                    LoginError::AppPasswordNeeded => APP_PASSWORD,
                    LoginError::Locked { .. } => LOCKED,
                    LoginError::Unavailable => NO_LOGINS_NOW,
                })
            }
        }
    }

    async fn check_sender(&mut self, peer: &Peer, transaction: &Transaction<Admission>) -> Result<(), Reply> {
        if let Some(latest) =
            self.latest.as_ref().map(Live::load).filter(|one| !Arc::ptr_eq(one, &self.shared))
        {
            self.milters = latest.milters.session();
            self.shared = latest;
        }
        let is_device = self.mechanism.is_none();
        if is_device {
            self.account = None;
            let found = self.device_account(peer).await;
            self.account =
                Some(found.inspect_err(|refusal| self.record_refusal(peer, transaction, None, refusal))?);
        }
        let directory = self.shared.recipients.directory();
        let known = self.account.as_ref().ok_or(LOGIN_FIRST)?;
        let account = match self.validity(known).await {
            SessionValidity::Valid(current) => self.account.insert(current),
            SessionValidity::Revoked if is_device => return Err(NO_DEVICE_ACCOUNT),
            SessionValidity::Revoked => return Err(REVOKED),
            SessionValidity::Unknown => return Err(TRY_AGAIN),
        };
        let author = self.represented.as_deref().unwrap_or(account);
        let sender = Sender { directory, mail: self.shared.recipients.mail(), account: author };
        let mut checked = check_envelope_sender(sender, &transaction.sender).await;
        if checked.is_ok() && transaction.parameters.hold.is_some() {
            checked = self.shared.check_schedule(account.id, &transaction.parameters).await;
        }
        if checked.is_ok() {
            let client = MilterClient {
                host: &self.host,
                address: peer.address,
                helo_name: &transaction.client_helo.name,
                tls: peer.tls.as_ref(),
                name: None,
                login: Some(&account.address.to_string()),
                mechanism: self.mechanism,
            };
            checked = self.milters.sender(client, &transaction.sender, &transaction.parameters).await;
        }
        if let Err(refusal) = &checked {
            self.record_refusal(peer, transaction, None, refusal);
        }
        checked
    }

    async fn check_recipient(
        &mut self,
        peer: &Peer,
        transaction: &Transaction<Admission>,
        candidate: &RcptCommand,
    ) -> Result<Admission, Reply> {
        let size = transaction.parameters.size_octets.unwrap_or(0);
        let found = self.shared.recipients.resolve(candidate, size).await.inspect_err(|refusal| {
            self.record_refusal(peer, transaction, Some(&candidate.path), refusal);
        })?;
        let checked = self.milters.recipient(&candidate.path).await;
        checked.inspect_err(|refusal| {
            self.record_refusal(peer, transaction, Some(&candidate.path), refusal);
        })?;
        match found {
            RecipientLookup::Local(mut admission) => {
                let is_private = self.account.as_ref().is_some_and(|sender| is_private(&admission, sender));
                admission.wanted.private_to = admission.domain.filter(|_| is_private);
                Ok(*admission)
            }
            RecipientLookup::Remote { mailbox, .. } => {
                let wanted = ResolvedRecipient {
                    original: candidate.parameters.original_recipient.clone(),
                    notify: candidate.parameters.notify,
                    ..ResolvedRecipient::remote(mailbox)
                };
                Ok(Admission { wanted, domain: None })
            }
        }
    }

    fn recipient_octets(&self, data: &Admission) -> usize {
        data.wanted.queued_octets()
    }

    async fn accept_message(
        &mut self,
        peer: &Peer,
        message: ReceivedMessage<Admission>,
        memory: Reservation,
    ) -> Vec<Reply> {
        match Box::pin(self.take(peer, PendingMessage::new(message, memory, DeliveryPath::Submission))).await
        {
            Ok(id) => vec![queued_reply(id)],
            Err(reply) => vec![reply],
        }
    }

    fn message_refused(&self, peer: &Peer, refused: &RefusedMessage<Admission>) {
        self.record_refusal(peer, &refused.transaction, None, &refused.reply);
    }
}

impl SubmissionPolicy {
    /// Returns the policy for mail that the server sends for an account.
    pub(super) fn without_session(shared: Arc<Submission>, host: &str, account: Arc<Account>) -> Self {
        let milters = shared.milters.session();
        let host = host.to_owned();
        Self {
            latest: None,
            shared,
            host,
            account: Some(account),
            has_session: false,
            represented: None,
            mechanism: Some("HTTP"),
            milters,
        }
    }

    /// Returns the account as which a client without a login sends.
    async fn device_account(&self, peer: &Peer) -> Result<Arc<Account>, Reply> {
        let (network, address) = self.shared.devices.find(peer.address.ip()).ok_or(LOGIN_FIRST)?;
        let found = self.shared.recipients.directory().device(&network.to_string(), address).await;
        let (account, is_paused) = found.map_err(|_| TRY_AGAIN)?.ok_or(NO_DEVICE_ACCOUNT)?;
        if is_paused {
            return Err(DEVICE_PAUSED);
        }
        budget::charge_to(Payer::Account(account.id));
        Ok(account)
    }

    async fn validity(&self, account: &Arc<Account>) -> SessionValidity {
        match self.has_session {
            true => session_validity::check(self.shared.recipients.directory(), account).await,
            false => SessionValidity::Valid(account.clone()),
        }
    }

    fn record_refusal(
        &self,
        peer: &Peer,
        transaction: &Transaction<Admission>,
        recipient: Option<&ForwardPath>,
        reply: &Reply,
    ) {
        let refusal = Refusal { login: self.account.as_deref(), recipient, reply };
        message_trace::record_refusal(self.shared.acceptor.trace(), peer, transaction, refusal);
    }

    pub(super) async fn take(&mut self, peer: &Peer, message: PendingMessage) -> Result<QueueId, Reply> {
        let account = self.account.clone().ok_or(LOGIN_FIRST)?;
        // A client can keep a transaction open for a long time after MAIL.
        if let SessionValidity::Revoked = self.validity(&account).await {
            return Err(REVOKED);
        }
        let mut traced = MessageTrace::new(self.shared.acceptor.trace(), &message, peer, Some(&account));
        let taken = self.accept(peer, &account, message, &mut traced).await;
        traced.record(self.shared.acceptor.trace(), taken.as_ref().map(|_| ()));
        taken
    }

    async fn accept(
        &mut self,
        peer: &Peer,
        account: &Account,
        mut message: PendingMessage,
        traced: &mut MessageTrace,
    ) -> Result<QueueId, Reply> {
        let directory = self.shared.recipients.directory();
        let author = self.check_author(account, &mut message, traced).await?;
        self.check_meetings(account, &author, &mut message).await?;
        message.sent_as.clone_from(&author.shared);
        message.author_check = if author.is_resent { AuthorCheck::Failed } else { AuthorCheck::Confirmed };
        message.check_hops()?;
        message.check_groups(directory, Submitted::By(account)).await?;
        message.submitter = Some(Submitter {
            account: account.id,
            domain: account.domain,
            recipients_per_day: account.recipients_per_day.unwrap_or(self.shared.recipients_per_day),
        });
        match message.pass_milters(&mut self.milters, &self.shared.recipients).await? {
            MilterOutcome::Delivered => {}
            MilterOutcome::Quarantined => return Err(QUARANTINED),
            // A calendar has to know, because it would hand the meeting to colleagues.
            MilterOutcome::Discarded if !self.has_session => return Err(QUARANTINED),
            MilterOutcome::Discarded => {
                traced.note_discarded();
                return Ok(message.id);
            }
        }
        remove_forged_results(&mut message.octets, std::slice::from_ref(self.shared.recipients.host()));
        apply_cleanup(&mut message, &self.host);
        Box::pin(footer::add(
            &self.shared.recipients,
            &self.shared.acceptor,
            author.address.domain(),
            &mut message,
        ))
        .await?;
        encode(&mut message).await?;
        let judged = self.judge(peer, account, &author, &mut message).boxed().await;
        traced.note_stop(&message);
        judged?;
        match message.transaction.parameters.hold {
            // The queue signs the message when it releases it.
            Some(hold) => message.options.hold = Some((hold, author.address.clone(), Tenure::of(account))),
            None if author.is_confirmed() => self.sign(&mut message, author.address.domain()).await?,
            None => {}
        }
        self.accept_and_learn(peer, account, &author.address, message).boxed().await
    }

    /// Judges a message in the form in which it is sent.
    async fn judge(
        &self,
        peer: &Peer,
        account: &Account,
        author: &Author,
        message: &mut PendingMessage,
    ) -> Result<(), Reply> {
        let Submission { judge, recipients, acceptor, .. } = &*self.shared;
        let arrival = Arrival::Account(Login {
            account: account.id,
            domain: account.domain,
            is_author_confirmed: author.is_confirmed(),
            names_other_domain: author.named == NamedAuthors::OtherDomain,
        });
        if judge.runs(arrival, Check::Viruses) || judge.runs(arrival, Check::SpamFilters) {
            outgoing_filter::check_block(acceptor, account).await?;
        }
        let login = account.address.to_string();
        message.judge(judge, recipients, Client { arrival, peer, name: None, login: Some(&login) }).await?;
        outgoing_filter::check_scans(acceptor, peer, account, message).await?;
        message.check_verdict()
    }

    /// Checks the addresses in the header. If From is not the account's, Sender names the account.
    async fn check_author(
        &self,
        account: &Account,
        message: &mut PendingMessage,
        traced: &mut MessageTrace,
    ) -> Result<Author, Reply> {
        let directory = self.shared.recipients.directory();
        let mail = self.shared.recipients.mail();
        let sender = Sender { directory, mail, account: self.represented.as_deref().unwrap_or(account) };
        let mut author = check_header(sender, &message.octets).await?;
        if self.represented.is_some() {
            author.is_on_behalf = true;
            author.shared.clone_from(&self.represented);
        }
        let is_local = message.transaction.recipients.iter().any(|one| one.admission.domain.is_some());
        if author.named >= NamedAuthors::OwnDomain {
            let octets = Bytes::from(std::mem::take(&mut message.octets));
            let is_signed = self.shared.judge.is_signed_by_author(&octets, message.received).await;
            message.octets = Vec::from(octets);
            author.is_signed = is_signed == Some(true);
            if self.shared.resent_mail == ResentAction::Refuse && !is_signed.ok_or(TRY_AGAIN)? {
                return Err(NOT_YOUR_FROM);
            }
        }
        let needs_sender = author.named.need_sender(&message.octets, is_local);
        if author.is_on_behalf || needs_sender {
            authors::set_sender(&mut message.octets, &account.name, &account.address);
            traced.note_sender(&account.address);
        }
        if author.is_on_behalf {
            traced.note_on_behalf(&author.address, &account.address);
        }
        Ok(author)
    }

    /// Refuses a meeting that an account sends or resends in the name of another account, without a right to the
    /// calendar. The recipients do not matter: a forward, a group or a mail filter can send any copy to another system.
    async fn check_meetings(
        &self,
        account: &Account,
        author: &Author,
        message: &mut PendingMessage,
    ) -> Result<(), Reply> {
        let is_due = self.represented.is_none() && !author.others.is_empty();
        let (true, Some(may_send)) = (is_due, &self.shared.may_send_meetings) else { return Ok(()) };
        let octets = Bytes::from(std::mem::take(&mut message.octets));
        let mut is_allowed = Ok(true);
        for other in &author.others {
            if matches!(is_allowed, Ok(true)) {
                is_allowed = may_send(account.id, *other, octets.clone()).await;
            }
        }
        message.octets = Vec::from(octets);
        match is_allowed {
            Ok(true) => Ok(()),
            Ok(false) => Err(NOT_DELEGATE),
            Err(error) => {
                // Meaning: the storage did not answer, or memory is short; the sender tries again.
                // Remedy: see the lines on storage.
                tracing::warn!(id = %message.id, %error, "cannot check the right to send a meeting");
                Err(TRY_AGAIN)
            }
        }
    }

    /// Stores a checked message. All accounts that get the answers to `author` will recognize them.
    async fn accept_and_learn(
        &self,
        peer: &Peer,
        account: &Account,
        author: &Address,
        message: PendingMessage,
    ) -> Result<QueueId, Reply> {
        let lesson = self.shared.intake.as_ref().map(|intake| {
            let recipients = message
                .transaction
                .recipients
                .iter()
                .filter_map(|one| one.admission.wanted.address.address());
            (intake, intake.prepare(account.id, &message.octets, recipients))
        });
        let team = message.sent_as.as_ref().map(|team| team.id);
        let addresses = teams::copied_addresses(&message.transaction, account.domain);
        let id = message.accept(&self.shared.recipients, &self.shared.acceptor, peer).await?;
        if let Some((intake, sent)) = lesson {
            let directory = self.shared.recipients.directory();
            let mut colleagues = teams::colleagues(directory, account, author).await;
            let copied = teams::copied(directory, account, &addresses).await;
            colleagues.extend(copied);
            intake.sent(sent, team, &colleagues);
        }
        Ok(id)
    }

    /// Signs the message with the DKIM keys of the author's domain. `name` is the domain or domain alias in
    /// the author's address, and becomes the signing domain.
    async fn sign(&self, message: &mut PendingMessage, name: &DomainName) -> Result<(), Reply> {
        let directory = self.shared.recipients.directory();
        let signers = &self.shared.signers;
        let octets = Bytes::from(std::mem::take(&mut message.octets));
        let signed = signatures::sign(directory, signers, name, octets.clone()).await;
        // The signing task has dropped its clone of `octets`, so this does not copy the message.
        message.octets = Vec::from(octets);
        message.signatures = signed.map_err(|_| TRY_AGAIN)?;
        Ok(())
    }
}

/// Returns whether another domain or another account decides where this address forwards to.
fn is_private(admission: &Admission, sender: &Account) -> bool {
    let Admission { wanted, domain } = admission;
    let mut accounts = wanted.accounts.iter().chain(&wanted.external.accounts);
    *domain != Some(sender.domain) || accounts.any(|account| account.id != sender.id)
}

/// A function that re-encodes a message.
type Encoder = fn(&[u8]) -> Vec<u8>;

/// Returns the encoder that the message needs, if any. Encoding must precede signing, because later changes
/// would break the signature. Mail to other servers is converted to US-ASCII (RFC 6376 §5.3). The conversion
/// is skipped if an envelope address is not ASCII, because the message then needs SMTPUTF8 anyway. It is also
/// skipped if another server has already signed the message, as with redirected mail.
fn encoder(message: &PendingMessage) -> Option<Encoder> {
    let Transaction { sender, recipients, .. } = &message.transaction;
    let is_remote = recipients.iter().any(|recipient| recipient.admission.domain.is_none());
    let mut addresses =
        sender.iter().chain(recipients.iter().map(|recipient| &recipient.admission.wanted.address));
    if is_remote && !message.octets.is_ascii() && addresses.all(SmtpAddress::is_ascii) {
        let section = &message.octets[..header::length(&message.octets)];
        let is_signed = header::fields(section).any(|field| field.is("DKIM-Signature"));
        // If an author's local part is not ASCII, the conversion would remove that address from From
        // (RFC 6857 §3.1.8), and other servers would refuse the message.
        let authors = authors::authors(section).from;
        let keeps_authors =
            authors.iter().all(|author| author.mailbox.as_deref().is_none_or(<[u8]>::is_ascii));
        if !is_signed && keeps_authors {
            return Some(seven_bit::to_seven_bit);
        }
    }
    line_length::has_long_line(&message.octets).then_some(line_length::shorten_lines)
}

/// Encodes a message if necessary. If there is not enough memory, the message is sent unchanged, because many
/// servers also accept it without the encoding.
async fn encode(message: &mut PendingMessage) -> Result<(), Reply> {
    let Some(encode) = encoder(message) else { return Ok(()) };
    // Reserve memory for the message and for its encoded form, which is at most 50% longer.
    let needed_octets = message.octets.len() / 2 * 5;
    if message.memory.grow_to(needed_octets, MEMORY_TIMEOUT).await.is_err() {
        // Meaning: some servers may refuse the message.
        // Remedy: raise `limits.session_octets`.
        tracing::warn!(id = %message.id, "not enough memory to encode the message, leaving it unchanged");
        return Ok(());
    }
    let octets = Bytes::from(std::mem::take(&mut message.octets));
    let encoded = offload::run(octets, encode).await;
    message.octets = encoded.map_err(|_| TRY_AGAIN)?;
    message.memory.shrink_to(message.octets.capacity());
    Ok(())
}

/// Adds Date and Message-ID if they are missing, and removes Bcc (RFC 6409 §8). The message is changed in its
/// own buffer, so only the header needs a temporary copy.
fn apply_cleanup(message: &mut PendingMessage, host: &str) {
    let octets = &message.octets;
    let delay = message.transaction.parameters.hold.map(|hold| hold.delay(message.received));
    let fix = cleanup::clean_up(octets, host, message.received.plus(delay.unwrap_or_default()));
    if fix.is_empty() {
        return;
    }
    let pieces: Vec<&[u8]> = fix.pieces(octets).collect();
    let Some((rest, front)) = pieces.split_last() else { return };
    let front = front.concat();
    let replaced = octets.len() - rest.len();
    message.octets.splice(..replaced, front);
}
