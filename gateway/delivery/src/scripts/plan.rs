//! Turns the actions of scripts into copies to file in mailboxes and recipients to forward to.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use sterna_gateway_message::{header, received};
use sterna_gateway_net::budget::{Payer, compute, copying, on_behalf_of};
use sterna_gateway_sieve::{Action, Destination, HeaderEdit, Outcome, SIEVE_HEADER_EDITS, apply_edits};
use sterna_gateway_smtp::codec::SmtpAddress;
use sterna_storage_directory::{Account, AddressGroup, DIRECTORY_PAGE_ITEMS, Directory, Domain, Resolution};
use sterna_storage_mail::mailstore::{MailStore, Mailbox, MailboxName, Quota, SpecialUse};
use sterna_storage_types::{Address, DomainId, Error, MailboxId, Result, boxed};

use super::edited_header;
use super::rejection::Rejection;
use super::results::Redirect;
use crate::deliver::envelope::Recipient;
use crate::deliver::filing::{FiledCopy, Filing, HeaderChange, RedirectEdits};
use crate::deliver::group_senders::{self, Poster};
use crate::deliver::metrics;
use crate::deliver::paths::DeliveryPath;
use crate::deliver::reach::Reach;
use crate::deliver::routes::Route;
use crate::deliver::ruling::Ruling;
use crate::deliver::sending_limits::{HOURLY_LIMIT_REACHED, LIMIT_REACHED};
use crate::deliver::{Deliverer, PreparedMessage, expand, forwarding, rule_actions};
use crate::trace::steps::StepBuilder;

/// Maximum size of the header changes for one redirect, in octets. They stay in the queue entry.
///
/// Past the limit: the original header is forwarded.
const REDIRECT_EDITS_OCTETS: usize = 4096;
/// Maximum number of members and targets of a script's target that are searched for the groups of the script's account.
///
/// Past the limit: further members are not examined, so that a redirect to a large group works under a ban on forwarding.
const EXAMINED_TARGETS: usize = 1000;

/// Returns the reason why [`may_redirect`] has returned `false`.
pub fn forwarding_refusal(account: &Account) -> &'static str {
    match account.has_left {
        true => "the user has left, so its filter forwards nothing to other domains, or to its own groups",
        false if account.pauses_filter() => {
            "the account is suspended, so its filter forwards nothing to other domains, or to its own groups"
        }
        false => "the domain allows no forwarding to other domains, or to one's own groups",
    }
}

/// Returns whether an account's scripts may redirect mail to a target. A group that the account owns counts as
/// another domain, because the account can add any address to it. The aliases, forwards and groups that others have set
/// up may lead anywhere.
#[boxed]
pub async fn may_redirect(
    directory: &Directory,
    account: &Account,
    target: Option<&Address>,
) -> Result<bool> {
    if directory.may_forward(account, None).await? {
        return Ok(true);
    }
    let Some(target) = target else { return Ok(false) };
    if !directory.may_forward(account, Some(target)).await? {
        return Ok(false);
    }
    if let Some(group) = group_of_owners(directory, account, target).await?
        && group.is_owner(&account.address)
        && names_outsider(directory, account, &group.owners).await?
    {
        return Ok(false);
    }
    let Resolution::Deliver { groups, .. } = directory.resolve(target).await? else { return Ok(true) };
    if groups.iter().any(|group| group.is_owner(&account.address)) {
        return Ok(false);
    }
    Ok(groups.is_empty() || !Box::pin(leaves_by_own_group(directory, account, target)).await?)
}

/// Returns the group of the account's domain for which `target` is the address of the owners.
async fn group_of_owners(
    directory: &Directory,
    account: &Account,
    target: &Address,
) -> Result<Option<AddressGroup>> {
    let local_part = target.local_part().to_lowercase();
    let base = local_part.split_once('+').map_or(local_part.as_str(), |(base, _)| base);
    let Some(name) = base.strip_suffix(AddressGroup::OWNERS) else { return Ok(None) };
    let Ok(address) = Address::new(name, account.address.domain().clone()) else { return Ok(None) };
    directory.group(&address).await
}

/// Returns whether the target leads to a group that the account owns, and that has a member in another domain. One with
/// more than a page of members counts as such a group.
async fn leaves_by_own_group(directory: &Directory, account: &Account, target: &Address) -> Result<bool> {
    let mut reach = Reach::default();
    reach.add(target.clone());
    let is_any = |_: &Domain| true;
    reach.follow(directory, &is_any, EXAMINED_TARGETS).await?;
    for group in &reach.groups {
        if !group.is_owner(&account.address) {
            continue;
        }
        let page = directory.group_members(group, None, DIRECTORY_PAGE_ITEMS).await?;
        let members: Vec<Address> = page.items.into_iter().map(|member| member.address).collect();
        if page.next.is_some() || names_outsider(directory, account, &members).await? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns whether the account may not forward to one of the addresses.
async fn names_outsider(directory: &Directory, account: &Account, addresses: &[Address]) -> Result<bool> {
    for address in addresses {
        if !directory.may_forward(account, Some(address)).await? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The actions that the scripts have chosen for one recipient's message.
pub(super) struct Decision {
    pub(super) filing: Filing,
    pub(super) redirects: Vec<Redirect>,
    /// The route of `redirects`.
    pub(super) route: Route,
    pub(super) rejection: Option<Rejection>,
    /// Steps for the message trace. Each step records either why a redirect was skipped,
    /// or that a local copy was kept because the forwarded message would fail DMARC.
    pub(super) steps: Vec<StepBuilder>,
    /// Number of recipients in `redirects` that are at other systems.
    forwarded_elsewhere: usize,
    /// Whether one of those gets a header whose changes break a DKIM signature.
    breaks_signature: bool,
}

/// A recipient of a message, with the stores in which its folders and redirect targets are looked up.
pub(super) struct Plan<'a> {
    pub(super) directory: &'a Directory,
    pub(super) mail: &'a MailStore,
    pub(super) message: &'a PreparedMessage,
    pub(super) recipient: &'a Recipient,
    /// Position of `recipient` in the envelope.
    pub(super) position: usize,
    pub(super) account: &'a Account,
    /// The mailboxes that the scripts have seen.
    pub(super) mailboxes: &'a OnceLock<Vec<Mailbox>>,
    pub(super) deliverer: &'a Deliverer,
    /// Octets of recipients that redirects may add to the envelope.
    pub(super) redirect_octets: usize,
}

impl Plan<'_> {
    /// Turns the actions into copies to file and recipients to forward to. The inner error contains an action
    /// that cannot be carried out, and the reason. `of_domain` are the actions of the domain's scripts.
    pub(super) async fn decide(
        &self,
        outcome: &Outcome,
        of_domain: &[&Action],
    ) -> Result<std::result::Result<Decision, (Action, String)>> {
        let edits = outcome.edits.iter().map(change).collect();
        let mut decision = Decision {
            filing: Filing { account: self.account.id, copies: Vec::new(), edits },
            redirects: Vec::new(),
            route: Route::for_account(
                DeliveryPath::Redirect,
                self.account.id,
                self.message.envelope.origin.account,
            ),
            rejection: None,
            steps: Vec::new(),
            forwarded_elsewhere: 0,
            breaks_signature: false,
        };
        for action in &outcome.actions {
            let failure = match action {
                Action::File(filing) => {
                    let mailbox = self.mailbox(&filing.destination).await?;
                    let copy = |mailbox| FiledCopy { mailbox, ..FiledCopy::usual(filing.edits) };
                    mailbox
                        .map(|mailbox| {
                            self.add_copy(&mut decision.filing, copy(mailbox)).flags.clone_from(&filing.flags)
                        })
                        .err()
                }
                Action::Redirect { address, edits } => {
                    let edits = &outcome.edits[..*edits];
                    self.redirect(address, edits, of_domain.contains(&action), &mut decision).await?.err()
                }
                Action::Reject { reason, is_exact } => {
                    decision.rejection = Some(Rejection::new(reason, *is_exact));
                    None
                }
                Action::Reply(_) | Action::Notify(_) => None,
            };
            if let Some(reason) = failure {
                return Ok(Err((action.clone(), reason)));
            }
        }
        let may_be_refused = decision.forwarded_elsewhere > 0 && self.message.envelope.fails_dmarc_elsewhere;
        if (may_be_refused || decision.breaks_signature) && decision.filing.copies.is_empty() {
            self.add_copy(&mut decision.filing, FiledCopy::usual(outcome.edits.len()));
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
            Ok(mailbox) => {
                self.subscribe(&mailbox.name).await;
                Ok(Ok(Some(mailbox.id)))
            }
            // The delivery of another message has just created the mailbox.
            Err(Error::Exists(_)) => Ok(Ok(Some(self.mail.mailbox(self.account.id, &parsed).await?.id))),
            Err(error @ (Error::TooLarge(_) | Error::Invalid(_))) => {
                Ok(Err(format!("fileinto: cannot create the folder {name:?}: {error}")))
            }
            Err(error) => Err(error),
        }
    }

    /// Subscribes a new mailbox and its new superiors, since many programs show only subscribed mailboxes. A
    /// failure is no reason to refuse the message.
    async fn subscribe(&self, name: &MailboxName) {
        let known = self.mailboxes.get().map_or(&[][..], Vec::as_slice);
        let mut names: Vec<MailboxName> = name.superiors().collect();
        names.retain(|superior| !known.iter().any(|mailbox| mailbox.name == *superior));
        names.insert(0, name.clone());
        for name in names {
            if let Err(error) = self.mail.set_subscribed(self.account.id, &name, true).await {
                // Meaning: a script has filed mail into a mailbox that mail programs may not show.
                // Remedy: let the user subscribe to it.
                tracing::warn!(account = %self.account.address, %error, "cannot subscribe a new mailbox");
                return;
            }
        }
    }

    /// Adds a copy, unless the filing already has one for the same mailbox. Returns that mailbox's copy.
    fn add_copy<'f>(&self, filing: &'f mut Filing, copy: FiledCopy) -> &'f mut FiledCopy {
        let is_junk = self.message.envelope.is_junk_for(self.account.id, self.account.domain);
        let is_usual = |one: &&Mailbox| match is_junk {
            true => one.special_use == Some(SpecialUse::Junk),
            false => one.name.is_inbox(),
        };
        let usual = self.mailboxes.get().into_iter().flatten().find(is_usual).map(|mailbox| mailbox.id);
        let known = filing.copies.iter().position(|known| known.mailbox.or(usual) == copy.mailbox.or(usual));
        let position = known.unwrap_or(filing.copies.len());
        filing.copies.extend(known.is_none().then_some(copy));
        &mut filing.copies[position]
    }

    /// Returns the header changes with which another script has redirected the message to this recipient.
    pub(super) fn earlier_edits(&self) -> Vec<HeaderEdit> {
        self.message.envelope.edits_for(self.position).map(RedirectEdits::header_edits).unwrap_or_default()
    }

    /// Returns the header changes for a redirect, and whether they break a signature. Returns `None` if there
    /// are none, if they are too large, if they hide the sender or name an author as which the account may not send,
    /// or if the domain of one of the `targets` objects to the changed message.
    async fn redirect_edits(
        &self,
        edits: &[HeaderEdit],
        targets: &[Arc<Account>],
    ) -> Result<Option<(RedirectEdits, bool)>> {
        if edits.is_empty() {
            return Ok(None);
        }
        let PreparedMessage { id, envelope, octets, .. } = self.message;
        let domain = envelope.header_domain(self.position, self.account.domain);
        let stored =
            RedirectEdits { recipients: Vec::new(), domain, edits: edits.iter().map(change).collect() };
        let compare = compute(|| {
            let added = envelope.added_header_in(domain);
            let section =
                Some(&octets[..header::length(octets)]).filter(|one| !header::exceeds_limits(one))?;
            let after = |edits: &[HeaderEdit]| apply_edits(added.as_bytes(), section, edits);
            let changed = after(edits);
            let received = after(&self.earlier_edits());
            if edited_header::hides_sender(&received, &changed) {
                return None;
            }
            let authors = edited_header::new_authors(&received, &changed)?;
            Some((authors, edited_header::breaks_signature(&after(&[]), &changed)))
        });
        if edits.len() <= SIEVE_HEADER_EDITS
            && stored.octets() <= REDIRECT_EDITS_OCTETS
            && let Some((authors, breaks_signature)) =
                on_behalf_of(Payer::Account(self.account.id), compare).await
        {
            let mut is_allowed = true;
            for author in &authors {
                is_allowed &= self.directory.may_send_as(self.account.id, author).await?;
            }
            if is_allowed && !Box::pin(self.is_objected_to(edits, domain, targets)).await? {
                return Ok(Some((stored, breaks_signature)));
            }
        }
        // Meaning: the redirected copy lacks the header changes of the account's script.
        // Remedy: look at the account's script.
        tracing::warn!(%id, account = %self.account.address, "header changes not allowed, original header redirected");
        Ok(None)
    }

    /// Returns whether the checks of another domain find something against the changed message. That domain's verdict
    /// is for the original, and also holds for its other copies, so the changes must not decide it.
    async fn is_objected_to(
        &self,
        edits: &[HeaderEdit],
        header_domain: DomainId,
        targets: &[Arc<Account>],
    ) -> Result<bool> {
        let PreparedMessage { envelope, octets, .. } = self.message;
        let own = self.account.domain;
        let others: Vec<_> = targets.iter().filter(|target| target.domain != own).collect();
        if others.is_empty() {
            return Ok(false);
        }
        let change =
            || Bytes::from(apply_edits(envelope.added_header_in(header_domain).as_bytes(), octets, edits));
        let check = async { self.ruling().objects_to(envelope, &compute(change).await, own, &others).await };
        on_behalf_of(Payer::Account(self.account.id), copying(octets.len(), check)).await
    }

    fn ruling(&self) -> Ruling<'_> {
        Ruling { deliverer: self.deliverer, directory: self.directory }
    }

    /// Adds the recipients of a redirect. If the target is an address of the account itself, or the account
    /// has redirected this message before, the message is kept instead. So it is if a right or a limit
    /// forbids the redirect.
    async fn redirect(
        &self,
        address: &str,
        edits: &[HeaderEdit],
        is_of_domain: bool,
        decision: &mut Decision,
    ) -> Result<std::result::Result<(), String>> {
        let Ok(target) = address.parse::<SmtpAddress>() else {
            return Ok(Err(format!("redirect: {address:?} is not a mail address")));
        };
        // Junk is never forwarded, because other servers would regard this server as the source of the junk.
        let is_junk = self.message.envelope.is_junk_for(self.account.id, self.account.domain);
        if is_junk {
            let targets = std::iter::once(target.to_string());
            decision.steps.push(forwarding::not_forwarded(&self.recipient.address, targets));
        }
        if is_junk || self.leads_back(&target).await? {
            self.add_copy(&mut decision.filing, FiledCopy::usual(edits.len()));
            return Ok(Ok(()));
        }
        let is_allowed =
            is_of_domain || may_redirect(self.directory, self.account, target.address().as_ref()).await?;
        if !is_allowed {
            let refusal = forwarding_refusal(self.account);
            self.keep_instead(target.to_string(), refusal, edits.len(), decision);
            return Ok(Ok(()));
        }
        let PreparedMessage { envelope, octets, .. } = self.message;
        if Box::pin(self.ruling().refuses_redirect(envelope, octets, self.account.domain, target.address()))
            .await?
        {
            self.keep_instead(target.to_string(), rule_actions::REFUSED, edits.len(), decision);
            return Ok(Ok(()));
        }
        Box::pin(self.add_target(target, edits, decision)).await.map(Ok)
    }

    /// Adds the recipients behind a target to which the account may redirect, or else keeps the message.
    async fn add_target(
        &self,
        target: SmtpAddress,
        edits: &[HeaderEdit],
        decision: &mut Decision,
    ) -> Result<()> {
        let resolved = match target.address() {
            Some(address) => self.directory.resolve(&address).await?,
            None => Resolution::NotLocal { is_current: true },
        };
        let shown = target.to_string();
        let named = target.address();
        let hosted = named.clone().filter(|_| matches!(resolved, Resolution::Deliver { .. }));
        let (wanted, groups, elsewhere) = match resolved {
            Resolution::NotLocal { .. } => (expand::ResolvedRecipient::remote(target), Vec::new(), 1),
            Resolution::Unknown => {
                self.keep_instead(shown, "the address does not exist", edits.len(), decision);
                return Ok(());
            }
            Resolution::Deliver { accounts, forwards, groups, external, addressees } => (
                expand::ResolvedRecipient::local(target, accounts, &forwards, addressees),
                groups,
                external.addresses.len(),
            ),
        };
        if self.are_full(&wanted.accounts).await? {
            self.keep_instead(shown, "the mailbox is full", edits.len(), decision);
            return Ok(());
        }
        let (changes, breaks_signature) =
            Box::pin(self.redirect_edits(edits, &wanted.accounts)).await?.unzip();
        let recipients = expand::expand(&[wanted], self.recipient.next_attempt);
        let new = Redirect { target: named, recipients, edits: changes };
        let octets = new.octets() + decision.redirects.iter().map(Redirect::octets).sum::<usize>();
        decision.breaks_signature |= elsewhere > 0 && breaks_signature == Some(true);
        let elsewhere = decision.forwarded_elsewhere + elsewhere;
        let obstacle = if let Some(refusal) = self.group_refusal(&groups).await? {
            refusal
        } else if octets > self.redirect_octets {
            "the message has too many recipients".to_owned()
        } else if !self.deliverer.is_within_limits(self.directory, &decision.route, elsewhere).await? {
            metrics::sending_limit_reached();
            LIMIT_REACHED.to_owned()
        } else if let Some(hosted) = &hosted
            && !self.deliverer.admit_hosted(self.directory, self.account.id, hosted).await?
        {
            metrics::sending_limit_reached();
            HOURLY_LIMIT_REACHED.to_owned()
        } else {
            decision.forwarded_elsewhere = elsewhere;
            decision.redirects.push(new);
            return Ok(());
        };
        self.keep_instead(shown, &obstacle, edits.len(), decision);
        Ok(())
    }

    /// Returns whether there are accounts, and the message exceeds the quota of each, so that RCPT would refuse it.
    async fn are_full(&self, accounts: &[Arc<Account>]) -> Result<bool> {
        for account in accounts {
            let limits = Quota::of(self.directory, account).await?;
            match self.mail.check_quota(account.id, self.message.octets.len() as u64, limits).await {
                Err(Error::OverQuota(_)) => {}
                // The delivery meets any other error again, and retries.
                _ => return Ok(false),
            }
        }
        Ok(!accounts.is_empty())
    }

    /// Returns whether the target is an address of the account itself, or the account has had this message before.
    async fn leads_back(&self, target: &SmtpAddress) -> Result<bool> {
        let section = &self.message.octets[..header::length(&self.message.octets)];
        let is_loop = received::was_delivered_to(section, &self.account.address)
            || self
                .recipient
                .directory_address()
                .is_some_and(|own| received::was_delivered_to(section, &own));
        match target.address() {
            Some(address) if !is_loop => self.directory.is_address_of(self.account.id, &address).await,
            _ => Ok(is_loop),
        }
    }

    /// Keeps the message in place of a redirect to `target`, and records why.
    fn keep_instead(&self, target: String, obstacle: &str, edits: usize, decision: &mut Decision) {
        let id = self.message.id;
        let account = &self.account.address;
        // Meaning: an account's filters have reached a limit, or a group refuses the account.
        // Remedy: look at the account's script.
        tracing::warn!(%id, %account, reason = obstacle, "redirect not carried out, message kept");
        let step =
            forwarding::not_forwarded_because(&self.recipient.address, std::iter::once(target), obstacle);
        decision.steps.push(step);
        self.add_copy(&mut decision.filing, FiledCopy::usual(edits));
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
