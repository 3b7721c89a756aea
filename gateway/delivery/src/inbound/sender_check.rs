//! Checks the sender addresses in the envelope and in the header. An account may send from its own addresses
//! and the aliases that allow it. It may send from the addresses of a shared mailbox if it has the `p` right on that mailbox's
//! INBOX (RFC 4314 §2.1). It may also send from a group's address if the group permits this, and on behalf of a
//! person that has granted it `p` for that purpose (RFC 5322 §3.6.2).

use std::collections::HashSet;
use std::sync::Arc;

use sterna_gateway_message::address::HeaderAddress as Written;
use sterna_gateway_message::{authors, header};
use sterna_gateway_smtp::codec::{EnhancedCode as E, Reply, ReversePath};
use sterna_storage_directory::{Account, Directory, Resolution};
use sterna_storage_mail::mailstore::{MailStore, MailboxName, Rights};
use sterna_storage_types::{AccountId, Address, DomainId, DomainName, Error, Result as StorageResult, boxed};

use super::group_rules;
use crate::deliver::storage_reply::TRY_AGAIN;

const NOT_YOUR_SENDER: Reply = Reply::new(550, E(5, 7, 1), "The sender is none of your addresses");
pub(super) const NOT_YOUR_FROM: Reply =
    Reply::new(550, E(5, 7, 1), "From or Sender is none of your addresses");
/// Reply to a header without a valid From field, or with several.
pub const BAD_FROM: Reply =
    Reply::new(554, E(5, 6, 0), "A message has one From and at most one Sender (RFC 5322 3.6)");

/// Reply to a header that exceeds the parser's limits. Such a message is refused because the unparsed part
/// could contain another From field.
const LONG_HEADER: Reply =
    Reply::new(554, E(5, 6, 0), "The header is too long: at most 1 MiB and 10000 fields are accepted");

/// Maximum number of addresses in From and Sender of resent mail that are looked up.
///
/// Past the limit: the mail is judged as if it named another local domain.
const RESENT_AUTHORS: usize = 16;

/// An account that sends mail.
pub(super) struct Sender<'a> {
    pub(super) directory: &'a Directory,
    /// The mail store, for looking up the account's rights on shared mailboxes.
    pub(super) mail: Option<&'a MailStore>,
    pub(super) account: &'a Account,
}

/// Owner of the address that a sender uses.
enum Identity {
    Own,
    Shared(Arc<Account>),
    /// A person that lets the account send on their behalf.
    Person(Arc<Account>),
}

/// The author of a message.
pub(super) struct Author {
    /// The author's first address. Its domain makes the DKIM signature.
    pub(super) address: Address,
    /// The shared mailbox, or the other person, that the first address in From belongs to.
    pub(super) shared: Option<Arc<Account>>,
    /// Whether that is a person. Sender must then be set to the account that sends the message.
    pub(super) is_on_behalf: bool,
    /// Whether the message is resent, so that From was not checked.
    pub(super) is_resent: bool,
    /// Whether the author of resent mail in a domain of this system has signed it.
    pub(super) is_signed: bool,
    /// Whose addresses From and Sender of resent mail have.
    pub(super) named: NamedAuthors,
    /// The other accounts that From and Sender name. Calendar parts of the message count as theirs.
    pub(super) others: Vec<AccountId>,
}

impl Author {
    /// Returns whether the login or a signature confirms From.
    pub(super) fn is_confirmed(&self) -> bool {
        self.named == NamedAuthors::Own || self.is_signed
    }
}

/// The addresses in From and Sender that the account may not use. Of several, the last variant counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum NamedAuthors {
    /// There are none.
    Own,
    Outside,
    /// Outside, in a domain that DMARC may align with the account's: their last two labels are equal.
    Related,
    /// In the account's domain, or invalid.
    OwnDomain,
    /// In another domain of this system.
    OtherDomain,
}

impl NamedAuthors {
    /// Returns whether Sender must name the account. An outside author's signature may cover Sender, so such mail
    /// stays as it is if it goes only to other systems. They verify the signature, and this server confirms nothing.
    pub(super) fn need_sender(self, message: &[u8], has_local_recipient: bool) -> bool {
        let section = &message[..header::length(message)];
        match self {
            Self::Own => false,
            Self::Outside => {
                has_local_recipient || !header::fields(section).any(|field| field.is("DKIM-Signature"))
            }
            Self::Related | Self::OwnDomain | Self::OtherDomain => true,
        }
    }
}

impl Sender<'_> {
    /// Returns the owner of the address, or `None` if the account may not use it.
    async fn identity(&self, address: &Address) -> StorageResult<Option<Identity>> {
        if self.directory.may_send_as(self.account.id, address).await? {
            return Ok(Some(Identity::Own));
        }
        if let Some(group) = self.directory.group(address).await? {
            let is_allowed = group_rules::may_send_as(self.directory, &group, &self.account.address).await?;
            return Ok(is_allowed.then_some(Identity::Own));
        }
        let Some(mail) = self.mail else { return Ok(None) };
        let Resolution::Deliver { mut accounts, forwards, .. } = self.directory.resolve(address).await?
        else {
            return Ok(None);
        };
        accounts.extend(self.directory.accounts_on_old_server(&forwards).await?);
        for owner in accounts.into_iter().filter(|owner| owner.shared && owner.enabled) {
            if self.directory.may_send_as(owner.id, address).await? {
                let rights = mail.rights(self.account.id, owner.id, &MailboxName::inbox()).await?;
                if rights.contains(Rights::POST) {
                    return Ok(Some(Identity::Shared(owner)));
                }
            }
        }
        for person in represented_persons(self.directory, mail, self.account).await? {
            if self.directory.may_send_as(person.id, address).await? {
                return Ok(Some(Identity::Person(person)));
            }
        }
        Ok(None)
    }

    /// Classifies the addresses in From and Sender of resent mail.
    async fn named_authors(&self, addresses: &[Written<'_>]) -> StorageResult<NamedAuthors> {
        if addresses.len() > RESENT_AUTHORS {
            return Ok(NamedAuthors::OtherDomain);
        }
        let mut named = NamedAuthors::Own;
        for written in addresses {
            named = named.max(self.named_author(written).await?);
        }
        Ok(named)
    }

    /// Returns the other accounts that have one of the addresses in From and Sender of resent mail.
    async fn named_accounts(&self, addresses: &[Written<'_>]) -> StorageResult<Vec<AccountId>> {
        let mut named = Vec::new();
        for written in addresses.iter().take(RESENT_AUTHORS) {
            let Some(address) = written.to_address() else { continue };
            if let Some(account) = self.directory.account_by_address(&address).await? {
                named.push(account.id);
            } else if let Resolution::Deliver { accounts, .. } = self.directory.resolve(&address).await?
                && let [account] = &accounts[..]
                && self.directory.is_address_of(account.id, &address).await?
            {
                named.push(account.id);
            }
        }
        named.retain(|id| *id != self.account.id);
        Ok(named)
    }

    async fn named_author(&self, written: &Written<'_>) -> StorageResult<NamedAuthors> {
        let host = String::from_utf8_lossy(written.host.as_deref().unwrap_or_default());
        let Ok(name) = host.trim_end_matches('.').parse::<DomainName>() else {
            return Ok(NamedAuthors::OwnDomain);
        };
        let Some(domain) = local_domain(self.directory, &name).await? else {
            let own = self.account.address.domain().as_str();
            let is_related = own.rsplit('.').take(2).eq(name.as_str().rsplit('.').take(2));
            return Ok(if is_related { NamedAuthors::Related } else { NamedAuthors::Outside });
        };
        // The person gets no copy of resent mail, so the right to send on behalf does not count.
        if let Some(address) = written.to_address()
            && matches!(self.identity(&address).await?, Some(Identity::Own | Identity::Shared(_)))
        {
            return Ok(NamedAuthors::Own);
        }
        Ok(if domain == self.account.domain { NamedAuthors::OwnDomain } else { NamedAuthors::OtherDomain })
    }
}

/// Returns the domain of this system that `name` is, or is below.
async fn local_domain(directory: &Directory, name: &DomainName) -> StorageResult<Option<DomainId>> {
    let names = std::iter::successors(Some(name.as_str()), |name| Some(name.split_once('.')?.1));
    let names: Vec<DomainName> = names.filter_map(|name| name.parse().ok()).collect();
    for name in names {
        if let Some(domain) = directory.domain(&name).await? {
            return Ok(Some(domain.id));
        }
    }
    Ok(None)
}

/// Returns the persons that let the account send on their behalf. The right pauses while a person is suspended, or is in
/// a domain with which the account's domain cannot share.
#[boxed]
async fn represented_persons(
    directory: &Directory,
    mail: &MailStore,
    account: &Account,
) -> StorageResult<Vec<Arc<Account>>> {
    let mut persons = Vec::new();
    for id in mail.accounts_represented_by(account.id).await? {
        let Some(person) = directory.account(id).await? else { continue };
        if person.may_log_in() && mail.may_share(person.domain, account.domain).await? {
            persons.push(person);
        }
    }
    Ok(persons)
}

/// Returns whether the account may send from this address.
#[boxed]
pub async fn may_send_as(
    directory: &Directory,
    mail: &MailStore,
    account: &Account,
    address: &Address,
) -> StorageResult<bool> {
    Ok(Sender { directory, mail: Some(mail), account }.identity(address).await?.is_some())
}

/// An address from which an account may send.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SendingAddress {
    /// The address.
    pub address: Address,
    /// The display name of the account or group that it belongs to.
    pub name: String,
    /// The account that it belongs to, if that account was ever renamed.
    pub renamed_owner: Option<AccountId>,
}

/// Returns at most `limit` addresses from which the account may send: its own first, then those of the shared mailboxes,
/// of the persons that it represents, and of its domain's groups. Spellings with a `+detail` are left out, and so are the
/// aliases of those persons, which may be private.
#[boxed]
pub async fn sending_addresses(
    directory: &Directory,
    mail: &MailStore,
    account: &Account,
    limit: usize,
) -> StorageResult<Vec<SendingAddress>> {
    let named = |addresses: Vec<Address>, owner: &Account| -> Vec<SendingAddress> {
        let renamed_owner = owner.address_since.is_some().then_some(owner.id);
        addresses
            .into_iter()
            .map(|address| SendingAddress { address, name: owner.name.clone(), renamed_owner })
            .collect()
    };
    let mut found = named(directory.sender_addresses_of(account, limit).await?, account);
    let mut has_persons = false;
    for owner in mail.accounts_shared_with(account.id).await? {
        let owner = directory.account(owner).await?;
        has_persons |= owner.as_ref().is_some_and(|owner| owner.may_log_in());
        let team = owner.filter(|team| team.shared && team.enabled);
        let Some(team) = team.filter(|_| found.len() < limit) else { continue };
        match mail.rights(account.id, team.id, &MailboxName::inbox()).await {
            Ok(rights) if rights.contains(Rights::POST) => {
                found.extend(named(directory.sender_addresses_of(&team, limit - found.len()).await?, &team));
            }
            Ok(_) | Err(Error::NotFound(_)) => {}
            Err(error) => return Err(error),
        }
    }
    if has_persons {
        for person in represented_persons(directory, mail, account).await? {
            found.extend(named(vec![person.address.clone()], &person));
        }
        found.truncate(limit);
    }
    for group in directory.groups_with_senders(account.domain).await? {
        if found.len() < limit && group_rules::may_send_as(directory, &group, &account.address).await? {
            found.push(SendingAddress { address: group.address, name: group.name, renamed_owner: None });
        }
    }
    let mut seen = HashSet::new();
    found.retain(|one| seen.insert(one.address.lookup_key()));
    Ok(found)
}

/// Checks the reverse-path. The null reverse-path is allowed: clients use it for read receipts.
pub(super) async fn check_envelope_sender(account: Sender<'_>, sender: &ReversePath) -> Result<(), Reply> {
    let Some(sender) = sender else { return Ok(()) };
    let Some(address) = sender.address() else { return Err(NOT_YOUR_SENDER) };
    match account.identity(&address).await {
        Ok(Some(_)) => Ok(()),
        Ok(None) => Err(NOT_YOUR_SENDER),
        Err(error) => {
            // Meaning: the storage did not answer; the sender tries again.
            // Remedy: see the lines on storage.
            tracing::warn!(%error, "cannot check the envelope sender");
            Err(TRY_AGAIN)
        }
    }
}

/// Checks that the account may send from all addresses in From and Sender. For resent ("redirected") mail,
/// checks Resent-From and Resent-Sender instead (RFC 5322 §3.6.6). Another person's address may only stand alone in From.
/// Sender is then not checked, because the caller replaces it.
pub(super) async fn check_header(account: Sender<'_>, message: &[u8]) -> Result<Author, Reply> {
    let section = &message[..header::length(message)];
    if header::exceeds_limits(section) {
        return Err(LONG_HEADER);
    }
    let authors = authors::authors(section);
    if authors.from_fields != 1 || authors.sender_fields > 1 || authors.from.is_empty() {
        return Err(BAD_FROM);
    }
    let mut author: Option<Author> = None;
    let is_new = authors.resent.is_empty();
    let has_one_author = authors.from.len() == 1;
    let addresses = [authors.from, authors.sender].concat();
    let unchecked = if is_new { &[][..] } else { &addresses[..] };
    let failed = |error: Error| {
        // Meaning: the storage did not answer; the sender tries again.
        // Remedy: see the lines on storage.
        tracing::warn!(%error, "cannot check From and Sender");
        TRY_AGAIN
    };
    let named = account.named_authors(unchecked).await.map_err(failed)?;
    let mut others = account.named_accounts(unchecked).await.map_err(failed)?;
    let responsible = if is_new { addresses } else { authors.resent };
    for written in &responsible {
        let address = Written::to_address(written).ok_or(BAD_FROM)?;
        let shared = match account.identity(&address).await {
            Ok(Some(Identity::Own)) => None,
            Ok(Some(Identity::Shared(owner))) => Some(owner).filter(|_| is_new),
            Ok(Some(Identity::Person(person))) if is_new && has_one_author && author.is_none() => {
                return Ok(Author {
                    address,
                    others: vec![person.id],
                    shared: Some(person),
                    is_on_behalf: true,
                    is_resent: false,
                    is_signed: false,
                    named,
                });
            }
            Ok(Some(Identity::Person(_)) | None) => return Err(NOT_YOUR_FROM),
            Err(error) => {
                tracing::warn!(%error, "cannot check From and Sender");
                return Err(TRY_AGAIN);
            }
        };
        others.extend(shared.as_ref().map(|owner| owner.id));
        let is_resent = !is_new;
        author.get_or_insert(Author {
            address,
            shared,
            is_on_behalf: false,
            is_resent,
            is_signed: false,
            named,
            others: Vec::new(),
        });
    }
    others.sort_unstable();
    others.dedup();
    Ok(Author { others, ..author.ok_or(BAD_FROM)? })
}
