//! Signs, queues and traces the messages that the server writes for an account.

use bytes::Bytes;
use sterna_gateway_message::{footer, header};
use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_auxiliary::trace::{Term, TracedSteps};
use sterna_storage_directory::{Account, Directory};
use sterna_storage_types::{Address, DomainName, Error, QueueId, Result, Timestamp, boxed};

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
}

#[boxed]
impl Notices {
    /// Creates a sender of notices. `host` is this server's name.
    pub fn new(directory: Directory, deliverer: Deliverer, host: DomainName) -> Self {
        Self { directory, deliverer, host }
    }

    /// Queues a text from the postmaster of the account's domain. It counts against no daily limit, so the caller
    /// must limit the notices to an address that a user has chosen.
    pub async fn send(&self, account: &Account, to: &Address, subject: &str, text: &str) -> Result<()> {
        let author = Address::new("postmaster", account.address.domain().clone())
            .map_err(|error| Error::Invalid(error.to_string().into()))?;
        let to = SmtpAddress::from(to);
        let language = self.language(account).await;
        let message = AutomaticMessage {
            author_name: language.translate("Mail server"),
            author: &author,
            fields: &[("To", &to.to_string())],
            subject,
            kind: "auto-generated",
            in_reply_to: None,
            is_mime: false,
            text,
            host: self.host.as_str(),
            now: Timestamp::now(),
        };
        self.queue(account, Route::for_account(DeliveryPath::Notice, account.id, None), &to, &message).await
    }

    /// Queues a message with the null reverse-path, signed by its author's domain. Scripts do not run on it.
    pub(super) async fn queue(
        &self,
        account: &Account,
        route: Route,
        to: &SmtpAddress,
        message: &AutomaticMessage<'_>,
    ) -> Result<()> {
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
            body_domain: account.domain,
            written: message.now,
        };
        if let Some(id) = mail.queue(&self.deliverer, &self.directory).await? {
            // Meaning: the server has queued a message of its own under `id`: a reply or notification from a
            // mail filter script, or a notice to the user.
            tracing::info!(%id, account = %account.address, "automatic message queued");
            self.deliverer.trace().record(accepted(id, message.now, author, to, &octets));
        }
        Ok(())
    }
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
