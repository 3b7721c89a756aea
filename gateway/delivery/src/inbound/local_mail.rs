//! Accepts the mail that users of this machine have given to `sendmail`. A trusted user may name any sender and
//! recipient. Any other sends under its own name, and reaches only what mail from outside reaches, and the targets of
//! `/etc/aliases`.

use std::net::{Ipv4Addr, SocketAddr};

use bytes::Bytes;
use futures::FutureExt;
use sterna_gateway_checks::{Action, Arrival, Judge};
use sterna_gateway_message::local_mail::{self, Completion};
use sterna_gateway_net::budget::{self, Reservation};
use sterna_gateway_smtp::Peer;
use sterna_gateway_smtp::codec::parameter::{BodyKind, MailParameters, RcptParameters};
use sterna_gateway_smtp::codec::{EnhancedCode, ForwardPath, Reply, SmtpAddress};
use sterna_gateway_smtp::session::{AcceptedRcpt, Helo, RcptCommand, ReceivedMessage, Transaction};
use sterna_storage_kv::idempotency;
use sterna_storage_types::{Address, DomainId, DomainName, Live, QueueId, Timestamp, boxed};

use super::acceptor::Acceptor;
use super::group_rules::Submitted;
use super::judging::Client;
use super::message_trace::MessageTrace;
use super::receive::PendingMessage;
use super::recipients::{Admission, RELAYING_DENIED, RecipientLookup, RecipientResolver};
use super::system_aliases::{AliasTarget, SystemAliases};
use crate::deliver::envelope::{AuthorCheck, LOCAL_PROTOCOL};
use crate::deliver::expand::ResolvedRecipient;
use crate::deliver::group_senders::{self, Poster};
use crate::deliver::paths::DeliveryPath;
use crate::deliver::storage_reply::{NO_SUCH_USER, TRY_AGAIN, reply_for};
use crate::deliver::{queue_id_reservation, signatures};
use crate::dkim::SignerCache;

const LARGE_HEADER: Reply = Reply::new(552, EnhancedCode(5, 3, 4), "Header too large");
const BAD_USER_NAME: Reply = Reply::new(553, EnhancedCode(5, 1, 7), "The user's name gives no address");

/// One call of `sendmail`.
#[derive(Debug, Clone, Copy)]
pub struct LocalMail<'a> {
    /// The queue id, which is the same in each attempt.
    pub id: QueueId,
    /// The login name of the caller.
    pub user: &'a str,
    /// Whether the user may name any sender and recipient.
    pub is_trusted: bool,
    /// The value of `-f`, or empty.
    pub sender: &'a str,
    /// The value of `-F`, or empty.
    pub name: &'a str,
    /// Addresses, and names of users.
    pub recipients: &'a [String],
    /// What the program has written.
    pub input: &'a [u8],
    /// The time of the call.
    pub written: Timestamp,
    /// Where the mail for users goes.
    pub aliases: &'a SystemAliases,
    /// Why an earlier attempt has failed for good. The message then goes only to its user.
    pub refusal: Option<&'a Reply>,
}

/// Accepts mail from this machine.
pub struct LocalSubmission {
    /// Resolves the recipients.
    pub recipients: RecipientResolver,
    /// Stores the mail.
    pub acceptor: Acceptor,
    /// Judges the mail.
    pub judge: Live<Judge>,
    /// The domains' DKIM keys.
    pub signers: SignerCache,
    /// The name of the machine, which may differ from the server's.
    pub machine: DomainName,
}

/// The recipients of one message, while they are checked.
struct Addressees<'a> {
    mail: LocalMail<'a>,
    /// The authors that count for a restricted group.
    authors: &'a [Address],
    /// The domain of the server's postmaster, which stands in for that of remote recipients.
    domain: DomainId,
    admitted: Vec<AcceptedRcpt<Admission>>,
    refusal: Option<Reply>,
}

#[boxed]
impl LocalSubmission {
    /// Accepts a message. In place of a refused recipient, its user gets it. After an error with a code below 500, the
    /// caller tries again later. A message that was queued under its id is not accepted again.
    pub async fn accept(&self, mail: LocalMail<'_>, memory: Reservation) -> Result<QueueId, Reply> {
        if self.has_queued(mail.id).await? {
            return Ok(mail.id);
        }
        let directory = self.recipients.directory();
        let host = self.recipients.host();
        let (domain, postmaster) = self.postmaster().await?;
        let chosen = address(mail.sender).filter(|_| mail.is_trusted);
        let own = Address::new(mail.user, host.clone()).map_err(|_| BAD_USER_NAME)?;
        let completion = Completion {
            author: chosen.as_ref().unwrap_or(&own),
            name: mail.name,
            is_trusted: mail.is_trusted,
            host: host.as_str(),
            written: mail.written,
        };
        let completed = budget::compute(|| local_mail::complete(mail.input, &completion)).await;
        let (octets, author) = completed.ok_or(LARGE_HEADER)?;

        let authors: &[Address] = if mail.is_trusted { std::slice::from_ref(&author) } else { &[] };
        let mut to =
            Addressees { mail, authors, domain, admitted: Vec::new(), refusal: mail.refusal.cloned() };
        self.admit_all(&mut to).boxed().await?;
        let Addressees { admitted, refusal, .. } = to;

        // The server's name has no mailboxes, so reports of failures go to the postmaster.
        let sender = chosen.unwrap_or(postmaster);
        let is_hosted = directory.domain(author.domain()).await.map_err(|_| TRY_AGAIN)?.is_some();
        let signer = if is_hosted { author.domain() } else { sender.domain() };
        let octets = Bytes::from(octets);
        let signed = signatures::sign(directory, &self.signers, signer, octets.clone()).await;
        let mut fields = signed.map_err(|_| TRY_AGAIN)?;
        if let Some(refusal) = refusal {
            let reason: String =
                refusal.text().chars().filter(|one| (' '..='~').contains(one)).take(200).collect();
            fields.push_str(&format!("X-Sterna-Undelivered: {reason}\r\n"));
        }
        let sender = SmtpAddress::from(&sender);
        let smtp_utf8 =
            !sender.is_ascii() || admitted.iter().any(|one| !one.admission.wanted.address.is_ascii());
        let transaction = Transaction {
            client_helo: Helo { name: "localhost".into(), is_ehlo: true },
            sender: Some(sender).filter(|_| mail.sender != "<>"),
            parameters: MailParameters {
                body: BodyKind::EightBitMime,
                smtp_utf8,
                ..MailParameters::default()
            },
            recipients: admitted,
            recipient_octets: 0,
        };
        let message = ReceivedMessage { transaction, octets: Vec::from(octets), protocol: LOCAL_PROTOCOL };
        let mut message = PendingMessage::new(message, memory, DeliveryPath::Lmtp).with_id(mail.id);
        message.signatures = fields;
        self.store(message, mail).boxed().await
    }

    async fn has_queued(&self, id: QueueId) -> Result<bool, Reply> {
        let mut tx = self.acceptor.database().ok_or(TRY_AGAIN)?.begin();
        idempotency::is_done(&mut tx, queue_id_reservation(id)).await.map_err(|_| TRY_AGAIN)
    }

    async fn store(&self, mut message: PendingMessage, mail: LocalMail<'_>) -> Result<QueueId, Reply> {
        let peer = Peer { address: SocketAddr::from((Ipv4Addr::LOCALHOST, 0)), tls: None };
        if mail.refusal.is_none() {
            message.check_hops()?;
        }
        let submitted = Submitted::Outside { is_trusted: mail.is_trusted };
        message.check_groups(self.recipients.directory(), submitted).await?;
        let mut traced = MessageTrace::new(self.acceptor.trace(), &message, &peer, None);
        let arrival = if mail.is_trusted { Arrival::OwnMachine } else { Arrival::LocalUser };
        if !mail.is_trusted {
            // From names that user.
            message.author_check = AuthorCheck::Confirmed;
        }
        let from = Client { arrival, peer: &peer, name: None, login: None };
        message.judge(&self.judge.load(), &self.recipients, from).await?;
        // A refused message returns to its user, which cannot fail too.
        if let Some(judged) = message.judged.as_mut().filter(|_| mail.refusal.is_some())
            && judged.verdict.action == Action::Refuse
        {
            judged.verdict.action = Action::Junk;
            judged.domain_verdicts.clear();
            // Like all junk, it is not forwarded to other systems.
            for recipient in &mut message.transaction.recipients {
                let wanted = &mut recipient.admission.wanted;
                if wanted.accounts.is_empty() && wanted.groups.is_empty() {
                    wanted.external.addresses =
                        wanted.remote_addresses.iter().filter_map(SmtpAddress::address).collect();
                }
            }
        }
        traced.note_verdicts(&message);
        let accepted = match message.check_verdict() {
            Ok(()) => message.accept(&self.recipients, &self.acceptor, &peer).await,
            Err(refusal) => Err(refusal),
        };
        traced.record(self.acceptor.trace(), accepted.as_ref().map(|_| ()));
        accepted
    }

    /// Returns the default domain, and its postmaster. Without such a domain the mail has to wait.
    async fn postmaster(&self) -> Result<(DomainId, Address), Reply> {
        const NO_DOMAIN: Reply = Reply::new(451, EnhancedCode(4, 3, 5), "No default domain is set up");
        let directory = self.recipients.directory();
        let id = directory.settings().await.map_err(|_| TRY_AGAIN)?.default_domain.ok_or(NO_DOMAIN)?;
        let domain = directory.domain_by_id(id).await.map_err(|_| TRY_AGAIN)?.ok_or(NO_DOMAIN)?;
        Ok((id, Address::new("postmaster", domain.name.clone()).map_err(|_| NO_DOMAIN)?))
    }

    /// Admits at least one recipient, or fails with a temporary error.
    async fn admit_all(&self, to: &mut Addressees<'_>) -> Result<(), Reply> {
        let mail = to.mail;
        let named: &[String] = if mail.refusal.is_some() { &[] } else { mail.recipients };
        for recipient in named {
            match self.user_name(recipient).await? {
                Some(user) => self.admit_user(to, user).await?,
                None => self.admit(to, &AliasTarget::Address(recipient.clone()), mail.is_trusted).await?,
            }
        }
        if to.refusal.is_none() && !to.admitted.is_empty() {
            return Ok(());
        }
        let before = to.admitted.len();
        self.admit_user(to, mail.user).await?;
        if to.admitted.len() == before {
            self.admit(to, &AliasTarget::Postmaster, true).await?;
        }
        if to.admitted.is_empty() { Err(TRY_AGAIN) } else { Ok(()) }
    }

    /// Returns the user, if the recipient has no domain, or a name of this machine that is no domain of the server.
    async fn user_name<'r>(&self, recipient: &'r str) -> Result<Option<&'r str>, Reply> {
        let Some((user, domain)) = recipient.rsplit_once('@') else { return Ok(Some(recipient)) };
        let short = self.machine.as_str().split('.').next().unwrap_or_default();
        let own = [
            "localhost",
            "localhost.localdomain",
            self.recipients.host().as_str(),
            self.machine.as_str(),
            short,
        ];
        if !own.iter().any(|name| name.eq_ignore_ascii_case(domain)) {
            return Ok(None);
        }
        let Ok(name) = domain.parse::<DomainName>() else { return Ok(Some(user)) };
        let hosted = self.recipients.directory().domain(&name).await.map_err(|_| TRY_AGAIN)?;
        Ok(hosted.is_none().then_some(user))
    }

    async fn admit_user(&self, to: &mut Addressees<'_>, user: &str) -> Result<(), Reply> {
        for target in to.mail.aliases.targets(user) {
            self.admit(to, &target, true).boxed().await?;
        }
        Ok(())
    }

    /// Adds a recipient, or notes its refusal. Fails only if this server cannot decide now: a full mailbox must not hold
    /// up an alert.
    async fn admit(
        &self,
        to: &mut Addressees<'_>,
        target: &AliasTarget,
        may_relay: bool,
    ) -> Result<(), Reply> {
        let checked = self.check(to, target, may_relay).boxed().await;
        match checked {
            Ok(recipient) => to.admitted.push(recipient),
            Err(reply) if reply.code() == TRY_AGAIN.code() => return Err(reply),
            Err(reply) => {
                // Meaning: the [user's own
                // mailbox](docs/reference/rare-operations.md#undeliverable-mail-of-sendmail) gets the
                // message in place of `to`.
                // Remedy: correct the address. For `Relaying denied`, add the user to `sendmail.trusted_users`.
                tracing::warn!(user = to.mail.user, to = ?target, %reply, "recipient of sendmail refused");
                to.refusal.get_or_insert(reply);
            }
        }
        Ok(())
    }

    async fn check(
        &self,
        to: &Addressees<'_>,
        target: &AliasTarget,
        may_relay: bool,
    ) -> Result<AcceptedRcpt<Admission>, Reply> {
        let path = match target {
            AliasTarget::Postmaster => ForwardPath::Postmaster,
            AliasTarget::Address(text) => {
                ForwardPath::Mailbox(SmtpAddress::from(&address(text).ok_or(NO_SUCH_USER)?))
            }
        };
        let candidate = RcptCommand { path, parameters: RcptParameters::default() };
        let admission = match self.recipients.resolve(&candidate, to.mail.input.len() as u64).await? {
            RecipientLookup::Local(admission) => *admission,
            RecipientLookup::Remote { is_current: false, .. } => return Err(TRY_AGAIN),
            RecipientLookup::Remote { .. } if !may_relay => return Err(RELAYING_DENIED),
            RecipientLookup::Remote { mailbox, .. } => {
                Admission { wanted: ResolvedRecipient::remote(mailbox), domain: Some(to.domain) }
            }
        };
        let poster = Poster { account: None, authors: to.authors };
        for group in &admission.wanted.groups {
            if !poster
                .may_write_to(self.recipients.directory(), group)
                .await
                .map_err(|error| reply_for(&error))?
            {
                return Err(Reply::with_text(550, EnhancedCode(5, 7, 1), group_senders::refusal(group)));
            }
        }
        let RcptCommand { path, parameters } = candidate;
        Ok(AcceptedRcpt { path, parameters, admission })
    }
}

/// Parses an address with an unquoted local part.
fn address(text: &str) -> Option<Address> {
    let (local, domain) = text.rsplit_once('@')?;
    Address::new(local, domain.parse().ok()?).ok()
}
