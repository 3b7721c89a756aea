//! Carries out follow-ups: remembers messages, and sends replies, notifications and notices.

use std::time::Duration;

use sterna_gateway_message::{address, encoded_word};
use sterna_gateway_net::budget::{self, Payer};
use sterna_gateway_sieve::{Notification, Reply};
use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_kv::idempotency;
use sterna_storage_types::{Address, OperationId, Result, boxed};

use super::chain::duplicate;
use super::compose::AutomaticMessage;
use super::follow_up::{FollowUp, Received, Task};
use super::mail_filter::MailFilter;
use super::notices::Notices;
use super::personal::{Original, is_program};
use super::plan::may_redirect;
use crate::deliver::forwarding::not_forwarded_because;
use crate::deliver::paths::DeliveryPath;
use crate::deliver::routes::Route;

pub(super) const DAY_SECONDS: u64 = 24 * 60 * 60;
/// A sender gets the same automatic reply at most once in this period, unless the script sets a different
/// period.
const REPLY_SECONDS: u64 = 7 * DAY_SECONDS;

#[boxed]
impl MailFilter {
    /// Carries out all tasks. Waits until the message is remembered for `duplicate` tests, since a duplicate
    /// may follow at once. The other tasks continue in the background. A failed task is only logged, since
    /// the message itself is already stored.
    pub async fn follow_up(&self, tasks: Vec<FollowUp>) {
        let is_urgent = |one: &FollowUp| matches!(one.task, Task::Remember(..));
        let (urgent, other): (Vec<_>, Vec<_>) = tasks.into_iter().partition(is_urgent);
        self.carry_out_all(urgent).await;
        if !other.is_empty() {
            let filter = self.clone();
            self.deliverer.spawn_for(Payer::Node, async move { filter.carry_out_all(other).await });
        }
    }

    async fn carry_out_all(&self, tasks: Vec<FollowUp>) {
        for FollowUp { received, task } in tasks {
            let payer = Payer::Account(received.account.id);
            if let Err(error) = budget::on_behalf_of(payer, self.carry_out(&received, task)).await {
                let account = &received.account.address;
                // Meaning: a reply, notification or notice of `account` was not sent.
                // Remedy: see `error`.
                tracing::warn!(%account, %error, "cannot carry out an action of a mail filter script");
            }
        }
    }

    async fn carry_out(&self, received: &Received, task: Task) -> Result<()> {
        match task {
            Task::Remember(key, seconds) => self.renew(duplicate(received.account.id, &key), seconds).await,
            Task::Reply(reply, original) => self.reply(received, &reply, &original).await,
            Task::Notify { notification, original, is_of_domain } => {
                self.notify(received, &notification, &original, is_of_domain).await
            }
            Task::ReportFailure { script, text, error } => {
                self.report_failure(received, &script, &text, &error).await
            }
        }
    }

    /// Remembers a message for `seconds` from now, even if it is known. A script asks this for a known
    /// message only with `:last` (RFC 7352 §3.3).
    async fn renew(&self, operation: OperationId, seconds: u64) -> Result<()> {
        let stored = self.deliverer.database().run(async |tx| {
            let until = tx.now().await?.plus(Duration::from_secs(seconds));
            idempotency::renew_marker(tx, operation, until).await
        });
        stored.await
    }

    /// Remembers an operation for `seconds`, on all nodes. Returns whether the operation is new.
    pub(super) async fn remember(&self, operation: OperationId, seconds: u64) -> Result<bool> {
        let stored = self.deliverer.database().run(async |tx| {
            let is_new = idempotency::load_result::<()>(tx, operation).await?.is_none();
            let until = tx.now().await?.plus(Duration::from_secs(seconds));
            if is_new {
                idempotency::store_result(tx, operation, until, &())?;
            }
            Ok(is_new)
        });
        stored.await
    }

    /// Sends an automatic reply if a person wrote to this account. Sends nothing if that person has received
    /// the same reply recently.
    async fn reply(&self, received: &Received, reply: &Reply, original: &Original) -> Result<()> {
        let Some(sender) = &received.sender else { return Ok(()) };
        let account = &received.account;
        if original.is_automatic || is_program(sender.local_part()) {
            return Ok(());
        }
        if let Some(address) = sender.address()
            && self.directory.is_address_of(account.id, &address).await?
        {
            return Ok(());
        }
        if !self.is_addressed(received, reply, original).await? {
            tracing::info!(account = %account.address, "no automatic reply: the message does not name the recipient");
            return Ok(());
        }
        let id = account.id.0.to_be_bytes();
        let to = sender.to_string().to_lowercase();
        // The string literal is part of stored ids, so it must not change.
        let operation = OperationId::derived(&[b"sieve vacation", &id, reply.key.as_bytes(), to.as_bytes()]);
        let seconds = reply.seconds.unwrap_or(REPLY_SECONDS).clamp(60, 90 * DAY_SECONDS);
        if !self.remember(operation, seconds).await? {
            return Ok(());
        }
        let subject = match (&reply.subject, &original.subject) {
            (Some(subject), _) => subject.clone(),
            (None, Some(subject)) => format!("Auto: {subject}"),
            (None, None) => "Automated reply".into(),
        };
        let (author_name, author) = self.author(received, reply.from.as_deref()).await?;
        let message = AutomaticMessage {
            author_name: &author_name,
            author: &author,
            fields: &[("To", &sender.to_string())],
            subject: &subject,
            kind: "auto-replied",
            in_reply_to: original.message_id.as_deref().map(|id| (id, original.references.as_deref())),
            is_mime: reply.is_mime,
            text: &reply.text,
            host: self.host.as_str(),
            now: received.at,
        };
        self.send(received, DeliveryPath::Vacation, sender, &message).await
    }

    /// Returns whether the message's header lists the account as a recipient, either by one of the account's
    /// addresses or by an address in `:addresses`.
    async fn is_addressed(&self, received: &Received, reply: &Reply, original: &Original) -> Result<bool> {
        let further = reply.addresses.iter().flat_map(|one| address::parse(one.as_bytes()));
        let mut known: Vec<String> =
            further.filter_map(|one| one.to_address()).map(|one| one.lookup_key()).collect();
        known.extend(received.recipient.address().map(|one| one.lookup_key()));
        known.push(received.account.address.lookup_key());
        if original.addressed_to.iter().any(|one| known.contains(&one.lookup_key())) {
            return Ok(true);
        }
        for address in &original.addressed_to {
            if self.directory.is_address_of(received.account.id, address).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the name and the address in `from` if the account may use that address, or else the account's.
    async fn author(&self, received: &Received, from: Option<&str>) -> Result<(String, Address)> {
        let account = &received.account;
        if let Some(mailbox) = from.and_then(|from| address::parse(from.as_bytes()).into_iter().next())
            && let Some(wanted) = mailbox.to_address()
            && self.directory.may_send_as(account.id, &wanted).await?
        {
            let name = mailbox.name.as_deref().map(encoded_word::decode);
            return Ok((name.as_deref().unwrap_or(&account.name).to_owned(), wanted));
        }
        Ok((account.name.clone(), account.address.clone()))
    }

    /// Sends a notification (RFC 5436 §2.7), unless the incoming message is marked as automatic. This
    /// exception keeps notifications from causing further notifications.
    async fn notify(
        &self,
        received: &Received,
        wanted: &Notification,
        original: &Original,
        is_of_domain: bool,
    ) -> Result<()> {
        if original.is_auto_submitted {
            return Ok(());
        }
        let mailto = &wanted.mailto;
        let default = format!("New message from {}", original.from);
        let subject = wanted.message.as_ref().or(mailto.subject.as_ref()).or(original.subject.as_ref());
        let text = format!(
            "From: {}\nSubject: {}\n",
            original.from,
            original.subject.as_deref().unwrap_or_default()
        );
        let importance = match wanted.importance {
            1 => "high",
            3 => "low",
            _ => "",
        };
        let (author_name, author) = self.author(received, wanted.from.as_deref()).await?;
        // The field must be ASCII.
        let kind = match SmtpAddress::from(&author).to_string() {
            owner if owner.is_ascii() => format!("auto-notified; owner-email={owner:?}"),
            _ => format!("auto-notified; owner-token={}", received.account.id.0),
        };
        let message = AutomaticMessage {
            author_name: &author_name,
            author: &author,
            fields: &[
                ("To", &mailto.to.join(", ")),
                ("Cc", &mailto.cc.join(", ")),
                ("Importance", importance),
            ],
            subject: subject.unwrap_or(&default),
            kind: &kind,
            in_reply_to: None,
            is_mime: false,
            text: mailto.body.as_ref().unwrap_or(&text),
            host: self.host.as_str(),
            now: received.at,
        };
        for address in mailto.to.iter().chain(&mailto.cc) {
            let Ok(to) = address.parse::<SmtpAddress>() else { continue };
            let account = &received.account;
            // A notification can quote the message.
            if !is_of_domain && !may_redirect(&self.directory, account, to.address().as_ref()).await? {
                continue;
            }
            self.send(received, DeliveryPath::Notify, &to, &message).await?;
        }
        Ok(())
    }

    /// Notifies the owner that a script has failed, at most once a day for the same script text and error.
    async fn report_failure(&self, received: &Received, name: &str, text: &str, error: &str) -> Result<()> {
        let account = &received.account;
        let id = account.id.0.to_be_bytes();
        // The string literal is part of stored ids, so it must not change.
        let operation = OperationId::derived(&[b"sieve failure", &id, text.as_bytes(), error.as_bytes()]);
        if !self.remember(operation, DAY_SECONDS).await? {
            return Ok(());
        }
        let language = self.notices().language(account).await;
        let quoted = format!("{name:?}");
        let opening =
            language.translate_with("Your mail filter script {name} has failed:", &[("name", &quoted)]);
        let closing = language.translate(
            "Messages for which it fails are in INBOX. Correct the script, or choose another one. You get this \
             notice at most once a day.",
        );
        let text = format!("{opening}\n\n    {error}\n\n{closing}\n");
        let to = SmtpAddress::from(&account.address);
        let message = AutomaticMessage {
            author_name: language.translate("Mail filter"),
            author: &account.address,
            fields: &[("To", &to.to_string())],
            subject: language.translate("Your mail filter has failed"),
            kind: "auto-generated",
            in_reply_to: None,
            is_mime: false,
            text: &text,
            host: self.host.as_str(),
            now: received.at,
        };
        self.send(received, DeliveryPath::Notice, &to, &message).await
    }

    /// Queues a message with the null reverse-path, signed by its author's domain. Scripts do not run on it.
    pub(super) async fn send(
        &self,
        received: &Received,
        path: DeliveryPath,
        to: &SmtpAddress,
        message: &AutomaticMessage<'_>,
    ) -> Result<()> {
        let route = Route::for_account(path, received.account.id, received.submitter);
        let mut notices = self.notices();
        notices.answers_confirmed = path == DeliveryPath::Vacation && received.is_sender_confirmed;
        if !notices.queue(&received.account, route, to, message).await?
            && let Some(id) = received.id
        {
            let reason = "no automatic message: a limit is reached, or the address does not exist";
            let step = not_forwarded_because(&received.recipient, std::iter::once(to.to_string()), reason);
            self.deliverer.trace().record(step.of(id));
        }
        Ok(())
    }

    pub(super) fn notices(&self) -> Notices {
        Notices::new(self.directory.clone(), self.deliverer.clone(), self.host.clone())
    }
}
