//! Signs, queues and traces the messages that the server writes for an account.

use std::sync::Arc;

use bytes::Bytes;
use sterna_gateway_language::Language;
use sterna_gateway_message::{footer, header};
use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_auxiliary::trace::{Term, TracedSteps};
use sterna_storage_directory::{Account, Directory, Domain};
use sterna_storage_types::{Address, DomainId, DomainName, Error, QueueId, Result, Timestamp, boxed};

use super::compose::AutomaticMessage;
use crate::deliver::paths::DeliveryPath;
use crate::deliver::routes::Route;
use crate::deliver::{AutomaticMail, Deliverer, signatures};
use crate::dkim;
use crate::trace::steps;

/// Sends messages that concern an account. Cheap to clone.
#[derive(Clone)]
pub struct Notices {
    pub(super) directory: Directory,
    pub(super) deliverer: Deliverer,
    host: DomainName,
    /// See [`Self::send_to_inbox`].
    mailbox: Option<Arc<Account>>,
    /// See [`AutomaticMail::answers_confirmed`].
    pub(super) answers_confirmed: bool,
}

#[boxed]
impl Notices {
    /// Creates a sender of notices. `host` is this server's name.
    pub fn new(directory: Directory, deliverer: Deliverer, host: DomainName) -> Self {
        Self { directory, deliverer, host, mailbox: None, answers_confirmed: false }
    }

    /// Like [`Self::send`], into the account's own inbox, also if it forwards its mail and keeps no copy.
    pub async fn send_to_inbox(&self, account: &Account, subject: &str, text: &str) -> Result<()> {
        let direct =
            Self { mailbox: (!account.on_old_server).then(|| Arc::new(account.clone())), ..self.clone() };
        direct.send(account, &account.address, subject, text).await
    }

    /// Queues a text from the postmaster of the account's domain. It counts against no daily limit, so the caller
    /// must limit the notices to an address that a user has chosen.
    pub async fn send(&self, account: &Account, to: &Address, subject: &str, text: &str) -> Result<()> {
        let author = postmaster(account.address.domain())?;
        let to = SmtpAddress::from(to);
        let fields = [("To", &*to.to_string())];
        let language = self.language(account).await;
        let message = AutomaticMessage { fields: &fields, ..self.notice(&author, language, subject, text) };
        let route = Route::for_account(DeliveryPath::Notice, account.id, None);
        self.queue(account, route, &to, &message).await.map(drop)
    }

    /// Queues a text for the postmaster of a domain. Returns `false` if that address leads nowhere.
    pub(crate) async fn tell_postmaster(
        &self,
        domain: &Domain,
        language: Language,
        subject: &str,
        text: &str,
    ) -> Result<bool> {
        let author = postmaster(&domain.name)?;
        let to = SmtpAddress::from(&author);
        let fields = [("To", &*to.to_string())];
        let message = AutomaticMessage { fields: &fields, ..self.notice(&author, language, subject, text) };
        Ok(self.queue_in(domain.id, Route::new(DeliveryPath::Notice), &to, &message).await?.is_some())
    }

    fn notice<'a>(
        &'a self,
        author: &'a Address,
        language: Language,
        subject: &'a str,
        text: &'a str,
    ) -> AutomaticMessage<'a> {
        AutomaticMessage {
            author_name: language.translate("Mail server"),
            author,
            fields: &[],
            subject,
            kind: "auto-generated",
            in_reply_to: None,
            is_mime: false,
            text,
            host: self.host.as_str(),
            now: Timestamp::now(),
        }
    }

    /// Queues a message with the null reverse-path, signed by its author's domain. Scripts do not run on it.
    /// Returns `false` if a limit is reached or the address does not exist.
    pub(super) async fn queue(
        &self,
        account: &Account,
        route: Route,
        to: &SmtpAddress,
        message: &AutomaticMessage<'_>,
    ) -> Result<bool> {
        let queued = self.queue_in(account.domain, route, to, message).await?;
        if let Some(id) = queued {
            // Meaning: the server has queued a message of its own under `id`: a reply or notification from a
            // mail filter script, or a notice to the user.
            tracing::info!(%id, account = %account.address, "automatic message queued");
        }
        Ok(queued.is_some())
    }

    /// Queues the message with the key of `body_domain`. Returns what [`AutomaticMail::queue`] returns.
    async fn queue_in(
        &self,
        body_domain: DomainId,
        route: Route,
        to: &SmtpAddress,
        message: &AutomaticMessage<'_>,
    ) -> Result<Option<QueueId>> {
        let author = message.author;
        let mut octets = message.compose();
        if matches!(route.path, DeliveryPath::Vacation | DeliveryPath::Notify)
            && let Some(text) = footer_for(&self.directory, author, to).await?
        {
            for change in footer::replacements(&octets, &text).into_iter().rev() {
                octets.splice(change.range, change.octets);
            }
        }
        let octets = Bytes::from(octets);
        let signers = dkim::SignerCache::default();
        let signed = signatures::sign(&self.directory, &signers, author.domain(), octets.clone()).await;
        // An automatic message gets no second attempt, so it is rather sent unsigned.
        let signatures = signed.unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read the domain's DKIM keys, message not signed");
            String::new()
        });
        let mail = AutomaticMail {
            route,
            sender: None,
            to: to.clone(),
            message: octets.clone(),
            signatures,
            body_domain,
            written: message.now,
            answers_confirmed: self.answers_confirmed,
        };
        let queued = mail.queue_for(&self.deliverer, &self.directory, self.mailbox.clone()).await?;
        if let Some(id) = queued {
            self.deliverer.trace().record(accepted(id, message.now, author, to, &octets));
        }
        Ok(queued)
    }
}

fn postmaster(domain: &DomainName) -> Result<Address> {
    Address::new("postmaster", domain.clone()).map_err(|error| Error::Invalid(error.to_string().into()))
}

/// Returns the footer of the author's domain, if the recipient is outside it.
async fn footer_for(directory: &Directory, author: &Address, to: &SmtpAddress) -> Result<Option<String>> {
    let domain = directory.domain(author.domain()).await?;
    let Some(domain) = domain.filter(|domain| domain.footer.is_some()) else { return Ok(None) };
    let Some(to) = to.address() else { return Ok(domain.footer.clone()) };
    let receiving = directory.receiving_domain(to.domain()).await?;
    Ok(domain.footer.clone().filter(|_| receiving.is_none_or(|other| other.id != domain.id)))
}

/// Returns the first step of an automatic message, with the terms by which a search or a recall finds it.
fn accepted(id: QueueId, at: Timestamp, author: &Address, to: &SmtpAddress, message: &[u8]) -> TracedSteps {
    let author = SmtpAddress::from(author);
    let field = header::fields(&message[..header::length(message)]).find(|field| field.is("Message-ID"));
    let message_id =
        field.map(|field| String::from_utf8_lossy(&field.text()).trim_matches(['<', '>']).to_owned());
    let mut terms = Vec::from(steps::address_terms(&author, Term::Sender));
    terms.extend(message_id.clone().map(Term::MessageId));
    terms.extend(steps::address_terms(to, Term::Recipient));
    let step = steps::step_at("accepted", at)
        .with("sender", "")
        .with("author", author.to_string())
        .with("recipients", to.to_string())
        .with_some("message_id", message_id);
    TracedSteps { terms, ..step.of(id) }
}
