//! Turns the actions of scripts into copies to file in mailboxes and recipients to forward to.

use std::sync::{Arc, OnceLock};

use sterna_gateway_message::{header, received};
use sterna_gateway_sieve::{Action, Destination, HeaderEdit, Outcome};
use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_stores::directory::{Account, AddressGroup, Directory, Resolution};
use sterna_storage_stores::mailstore::{MailStore, Mailbox, MailboxName};
use sterna_storage_types::{Error, MailboxId, Result};

use super::results::recipient_octets;
use crate::deliver::envelope::Recipient;
use crate::deliver::filing::{FiledCopy, Filing, HeaderChange};
use crate::deliver::group_senders::{self, Poster};
use crate::deliver::metrics;
use crate::deliver::paths::DeliveryPath;
use crate::deliver::routes::Route;
use crate::deliver::sending_limits::LIMIT_REACHED;
use crate::deliver::{Deliverer, PreparedMessage, expand, forwarding};
use crate::trace::steps::StepBuilder;

/// The copy that a recipient gets without a script.
const USUAL_COPY: FiledCopy = FiledCopy { mailbox: None, flags: Vec::new(), edits: 0 };

/// The actions that the scripts have chosen for one recipient's message.
pub(super) struct Decision {
    pub(super) filing: Filing,
    pub(super) forwards: Vec<Recipient>,
    /// The route of `forwards`.
    pub(super) route: Route,
    pub(super) rejection: Option<String>,
    /// Steps for the message trace. Each step records either why a redirect was skipped,
    /// or that a local copy was kept because the forwarded message would fail DMARC.
    pub(super) steps: Vec<StepBuilder>,
    /// Number of `forwards` that are at other systems.
    forwarded_elsewhere: usize,
}

/// A recipient of a message, with the stores in which its folders and redirect targets are looked up.
pub(super) struct Plan<'a> {
    pub(super) directory: &'a Directory,
    pub(super) mail: &'a MailStore,
    pub(super) message: &'a PreparedMessage,
    pub(super) recipient: &'a Recipient,
    pub(super) account: &'a Account,
    /// The mailboxes that the scripts have seen.
    pub(super) mailboxes: &'a OnceLock<Vec<Mailbox>>,
    pub(super) deliverer: &'a Deliverer,
    /// Octets of recipients that redirects may add to the envelope.
    pub(super) redirect_octets: usize,
}

impl Plan<'_> {
    /// Turns the actions into copies to file and recipients to forward to. The inner error contains an action
    /// that cannot be carried out, and the reason.
    pub(super) async fn decide(
        &self,
        outcome: &Outcome,
    ) -> Result<std::result::Result<Decision, (Action, String)>> {
        let edits = outcome.edits.iter().map(change).collect();
        let mut decision = Decision {
            filing: Filing { account: self.account.id, copies: Vec::new(), edits },
            forwards: Vec::new(),
            route: Route::for_account(
                DeliveryPath::Redirect,
                self.account.id,
                self.message.envelope.origin.account,
            ),
            rejection: None,
            steps: Vec::new(),
            forwarded_elsewhere: 0,
        };
        for action in &outcome.actions {
            let failure = match action {
                Action::File(filing) => {
                    let mailbox = self.mailbox(&filing.destination).await?;
                    let edits = u32::try_from(filing.edits).unwrap_or(u32::MAX);
                    let copy = |mailbox| FiledCopy { mailbox, flags: filing.flags.clone(), edits };
                    mailbox.map(|mailbox| add_copy(&mut decision.filing, copy(mailbox))).err()
                }
                Action::Redirect { address, .. } => self.redirect(address, &mut decision).await?.err(),
                Action::Reject { reason } => {
                    decision.rejection = Some(reason.clone());
                    None
                }
                Action::Reply(_) | Action::Notify(_) => None,
            };
            if let Some(reason) = failure {
                return Ok(Err((action.clone(), reason)));
            }
        }
        let may_be_refused = decision.forwarded_elsewhere > 0 && self.message.envelope.fails_dmarc_elsewhere;
        if may_be_refused && decision.filing.copies.is_empty() {
            add_copy(&mut decision.filing, USUAL_COPY);
            decision.steps.push(forwarding::copy_kept(self.account.address.to_string()));
        }
        Ok(Ok(decision))
    }

    /// Returns the mailbox for a copy, and creates the mailbox if necessary. `None` means the mailbox that
    /// the message would go to without a script.
    async fn mailbox(
        &self,
        destination: &Destination,
    ) -> Result<std::result::Result<Option<MailboxId>, String>> {
        let name = match destination {
            Destination::Keep => return Ok(Ok(None)),
            Destination::Folder(name) => {
                let mut mailboxes = self.mailboxes.get().into_iter().flatten();
                let found = mailboxes.find(|mailbox| mailbox.name.as_str() == name);
                return Ok(Ok(found.map(|mailbox| mailbox.id)));
            }
            Destination::NewFolder(name) => name,
        };
        let parsed = match name.parse::<MailboxName>() {
            Ok(parsed) => parsed,
            Err(error) => return Ok(Err(format!("fileinto: cannot create the folder {name:?}: {error}"))),
        };
        match self.mail.create_mailbox(self.account.id, &parsed, None).await {
            Ok(mailbox) => Ok(Ok(Some(mailbox.id))),
            // The delivery of another message has just created the mailbox.
            Err(Error::Exists(_)) => Ok(Ok(Some(self.mail.mailbox(self.account.id, &parsed).await?.id))),
            Err(error @ (Error::TooLarge(_) | Error::Invalid(_))) => {
                Ok(Err(format!("fileinto: cannot create the folder {name:?}: {error}")))
            }
            Err(error) => Err(error),
        }
    }

    /// Adds the recipients of a redirect. If the target is an address of the account itself, or the account
    /// has redirected this message before, the message is kept instead. So it is if a right or a limit
    /// forbids the redirect.
    async fn redirect(
        &self,
        address: &str,
        decision: &mut Decision,
    ) -> Result<std::result::Result<(), String>> {
        let Ok(target) = address.parse::<SmtpAddress>() else {
            return Ok(Err(format!("redirect: {address:?} is not a mail address")));
        };
        let section = &self.message.octets[..header::length(&self.message.octets)];
        let is_loop = received::was_delivered_to(section, &self.account.address)
            || self
                .recipient
                .directory_address()
                .is_some_and(|own| received::was_delivered_to(section, &own));
        let is_own = match target.address() {
            Some(address) => self.directory.may_send_as(self.account.id, &address).await?,
            None => false,
        };
        // Junk is never forwarded, because other servers would regard this server as the source of the junk.
        let is_junk = self.message.envelope.is_junk(self.account.domain);
        if is_junk {
            let targets = std::iter::once(target.to_string());
            decision.steps.push(forwarding::not_forwarded(&self.recipient.address, targets));
        }
        if is_loop || is_own || is_junk {
            add_copy(&mut decision.filing, USUAL_COPY);
            return Ok(Ok(()));
        }
        let resolved = match target.address() {
            Some(address) => self.directory.resolve(&address).await?,
            None => Resolution::NotLocal { is_current: true },
        };
        let shown = target.to_string();
        let (wanted, groups, elsewhere) = match resolved {
            Resolution::NotLocal { .. } => (expand::ResolvedRecipient::remote(target), Vec::new(), 1),
            Resolution::Unknown => return Ok(Err(format!("redirect: {address} does not exist"))),
            Resolution::Deliver { accounts, forwards, groups, external } => (
                expand::ResolvedRecipient::local(target, accounts, &forwards),
                groups,
                external.addresses.len(),
            ),
        };
        let new = expand::expand(&[wanted], self.recipient.next_attempt);
        let elsewhere = decision.forwarded_elsewhere + elsewhere;
        let obstacle = if let Some(refusal) = self.group_refusal(&groups).await? {
            refusal
        } else if recipient_octets(&decision.forwards) + recipient_octets(&new) > self.redirect_octets {
            "the message has too many recipients".to_owned()
        } else if !self.deliverer.is_within_limits(self.directory, &decision.route, elsewhere).await? {
            metrics::sending_limit_reached();
            LIMIT_REACHED.to_owned()
        } else {
            decision.forwarded_elsewhere = elsewhere;
            decision.forwards.extend(new);
            return Ok(Ok(()));
        };
        let id = self.message.id;
        let account = &self.account.address;
        tracing::warn!(%id, %account, reason = obstacle, "redirect not carried out, message kept");
        let step =
            forwarding::not_forwarded_because(&self.recipient.address, std::iter::once(shown), &obstacle);
        decision.steps.push(step);
        add_copy(&mut decision.filing, USUAL_COPY);
        Ok(Ok(()))
    }

    /// Returns why one of these groups would refuse the account's redirect, if one would.
    async fn group_refusal(&self, groups: &[Arc<AddressGroup>]) -> Result<Option<String>> {
        let poster = Poster { account: Some(self.account), authors: &[] };
        for group in groups {
            let is_bounce = group.is_list && self.message.envelope.sender.is_none();
            if is_bounce || !poster.may_write_to(self.directory, group).await? {
                return Ok(Some(group_senders::refusal(group)));
            }
        }
        Ok(None)
    }
}

fn change(edit: &HeaderEdit) -> HeaderChange {
    match edit {
        HeaderEdit::Add { last: false, name, value } => HeaderChange::AddFirst(name.clone(), value.clone()),
        HeaderEdit::Add { last: true, name, value } => HeaderChange::AddLast(name.clone(), value.clone()),
        HeaderEdit::Delete(position) => HeaderChange::Delete(u32::try_from(*position).unwrap_or(u32::MAX)),
    }
}

/// Adds a copy, unless the filing already has a copy for the same mailbox.
fn add_copy(filing: &mut Filing, copy: FiledCopy) {
    if !filing.copies.iter().any(|known| known.mailbox == copy.mailbox) {
        filing.copies.push(copy);
    }
}
