//! Resolves recipients at RCPT and checks their quota. Shared by all inbound roles.

use std::sync::Arc;

use sterna_gateway_smtp::codec::{EnhancedCode, ForwardPath, MailDomain, Reply, SmtpAddress};
use sterna_gateway_smtp::session::{AcceptedRcpt, RcptCommand, Transaction};
use sterna_storage_directory::{Account, Directory, Resolution, is_role};
use sterna_storage_mail::mailstore::{MailStore, Quota};
use sterna_storage_types::{AccountId, Address, DomainId, DomainName, Error, boxed};

use super::acceptor::Acceptor;
use crate::backup_mx::Primary;
use crate::deliver::expand::ResolvedRecipient;
use crate::deliver::storage_reply;
use crate::scripts::{MailFilter, ScriptCache};

/// Reply to a remote recipient if the client may not relay.
pub const RELAYING_DENIED: Reply = Reply::new(550, EnhancedCode(5, 7, 1), "Relaying denied");
/// Reply to every recipient while the server has no domain. It may have started without its data, and senders
/// must keep their mail until that is corrected.
const NO_DOMAINS: Reply = Reply::new(451, EnhancedCode(4, 3, 5), "No domain is set up here, try again later");

/// Resolves recipients. Cheap to clone.
#[derive(Clone)]
pub struct RecipientResolver {
    directory: Directory,
    quotas: QuotaSource,
    host: DomainName,
    scripts: ScriptCache,
}

/// The store that is asked whether an account has free quota.
#[derive(Clone)]
pub enum QuotaSource {
    /// This region's mail store.
    Store(MailStore),
    /// The primary region, if it answers.
    Primary(Primary),
}

impl From<MailStore> for QuotaSource {
    fn from(mail: MailStore) -> Self {
        Self::Store(mail)
    }
}

impl QuotaSource {
    async fn check(&self, account: AccountId, octets: u64, quota: Quota) -> Result<(), Error> {
        match self {
            Self::Store(mail) => mail.precheck_quota(account, octets, quota).await,
            Self::Primary(primary) => primary.check_quota(account, octets, quota).await,
        }
    }
}

/// Result of resolving a recipient.
#[derive(Debug, Clone)]
pub enum RecipientLookup {
    /// A local recipient that can accept the message.
    Local(Box<Admission>),
    /// A recipient at another system.
    Remote {
        /// The address.
        mailbox: SmtpAddress,
        /// Whether the directory replica is current. If it is not, this node is cut off from the other nodes,
        /// and the domain may have been added to the directory in the meantime.
        is_current: bool,
    },
}

/// An accepted recipient.
#[derive(Debug, Clone)]
pub struct Admission {
    /// The address and what it resolves to.
    pub wanted: ResolvedRecipient,
    /// The recipient's local domain; `None` if the recipient is remote.
    pub domain: Option<DomainId>,
}

#[boxed]
impl RecipientResolver {
    /// Creates a resolver that uses this node's directory. `host` is the name in this server's greeting.
    pub fn new(directory: Directory, quotas: impl Into<QuotaSource>, host: DomainName) -> Self {
        Self { directory, quotas: quotas.into(), host, scripts: ScriptCache::default() }
    }

    /// Returns the directory of domains and accounts.
    pub fn directory(&self) -> &Directory {
        &self.directory
    }

    /// Returns this server's host name.
    pub(super) fn host(&self) -> &DomainName {
        &self.host
    }

    /// Returns the mail store; `None` in a backup region.
    pub(super) fn mail(&self) -> Option<&MailStore> {
        match &self.quotas {
            QuotaSource::Store(mail) => Some(mail),
            QuotaSource::Primary(_) => None,
        }
    }

    /// Returns the filter that runs Sieve scripts on the messages that `acceptor` accepts; `None` in a backup
    /// region, which has no mail store.
    pub(super) fn mail_filter(&self, acceptor: &Acceptor) -> Option<MailFilter> {
        let (QuotaSource::Store(mail), Acceptor::Deliverer(deliverer)) = (&self.quotas, acceptor) else {
            return None;
        };
        let directory = self.directory.clone();
        let host = self.host.clone();
        Some(MailFilter::with_cache(directory, mail.clone(), deliverer.clone(), host, self.scripts.clone()))
    }

    /// Resolves a recipient for a message of `size_octets`. Fails with `550 5.1.1` if the recipient does not
    /// exist, with `452 4.2.2` if it is over quota, and with `451` if the directory cannot answer.
    pub async fn resolve(&self, candidate: &RcptCommand, size_octets: u64) -> Result<RecipientLookup, Reply> {
        let (mailbox, resolution) = match &candidate.path {
            ForwardPath::Postmaster => {
                let mailbox = self.postmaster().await.map_err(lookup_failed)?;
                (mailbox, self.directory.resolve_postmaster().await.map_err(lookup_failed)?)
            }
            ForwardPath::Mailbox(mailbox) => match mailbox.address() {
                // A domain that receives the mail of its subdomains must not get that of the server's postmaster.
                Some(_) if self.is_host_role_address(mailbox) && !self.is_host_a_domain().await? => {
                    (mailbox.clone(), Resolution::NotLocal { is_current: true })
                }
                Some(address) => (
                    mailbox.clone(),
                    self.directory.resolve_addressed(&address).await.map_err(lookup_failed)?,
                ),
                None if self.is_local_domain(mailbox).await? => return Err(storage_reply::NO_SUCH_USER),
                None => return Ok(RecipientLookup::Remote { mailbox: mailbox.clone(), is_current: true }),
            },
        };
        match resolution {
            Resolution::NotLocal { .. } if self.is_host_role_address(&mailbox) => {
                let postmaster = RcptCommand { path: ForwardPath::Postmaster, ..candidate.clone() };
                Box::pin(self.resolve(&postmaster, size_octets)).await
            }
            Resolution::NotLocal { is_current } => Ok(RecipientLookup::Remote { mailbox, is_current }),
            Resolution::Unknown => Err(storage_reply::NO_SUCH_USER),
            Resolution::Deliver { accounts, forwards, groups, external, addressees } => {
                if forwards.is_empty() && !is_role(mailbox.local_part()) {
                    self.check_quota(&accounts, size_octets).await?;
                }
                let domain = self.domain_of(&mailbox, &accounts).await?;
                let mut wanted = ResolvedRecipient::local(mailbox, accounts, &forwards, addressees);
                (wanted.groups, wanted.external) = (groups, external);
                wanted.notify = candidate.parameters.notify;
                wanted.original = candidate.parameters.original_recipient.clone();
                Ok(RecipientLookup::Local(Box::new(Admission { wanted, domain: Some(domain) })))
            }
        }
    }

    /// Returns the reply to a recipient outside the local domains, for a client that may not relay.
    pub(super) async fn relay_refusal(&self) -> Reply {
        match self.has_domains().await {
            Ok(true) => RELAYING_DENIED,
            Ok(false) => NO_DOMAINS,
            Err(error) => lookup_failed(error),
        }
    }

    async fn has_domains(&self) -> Result<bool, Error> {
        // The settings are cached, and nearly every installation has a default domain.
        let has_default = self.directory.settings().await?.default_domain.is_some();
        Ok(has_default || !self.directory.domains(None, 1).await?.items.is_empty())
    }

    /// Returns whether the domain is local. An address literal names a host, never a local domain.
    async fn is_local_domain(&self, mailbox: &SmtpAddress) -> Result<bool, Reply> {
        let MailDomain::Name(name) = mailbox.domain() else { return Ok(false) };
        Ok(self.directory.receiving_domain(name).await.map_err(lookup_failed)?.is_some())
    }

    async fn is_host_a_domain(&self) -> Result<bool, Reply> {
        match self.directory.domain(&self.host).await {
            // The replica lacks the name. Mail for the server's postmaster is still accepted.
            Err(Error::Unavailable(_)) if self.directory.is_cut_off() => Ok(false),
            found => Ok(found.map_err(lookup_failed)?.is_some()),
        }
    }

    /// Returns whether the address is postmaster, abuse or mailer-daemon at this server's host name. People
    /// write to these addresses because the host name appears in the server's greeting and in the sender of
    /// its DSNs (RFC 5321 §4.5.1, RFC 2142).
    fn is_host_role_address(&self, mailbox: &SmtpAddress) -> bool {
        let local = mailbox.local_part();
        let at_host = matches!(mailbox.domain(), MailDomain::Name(name) if *name == self.host);
        at_host && (is_role(local) || local.eq_ignore_ascii_case("mailer-daemon"))
    }

    /// Returns the full address for a bare `<postmaster>`. This is the configured postmaster address. If none
    /// is configured, it is `postmaster` in the default domain.
    async fn postmaster(&self) -> Result<SmtpAddress, Error> {
        let settings = self.directory.settings().await?;
        if let Some(address) = &settings.postmaster {
            return Ok(SmtpAddress::from(address));
        }
        let domain = match settings.default_domain {
            Some(id) => self.directory.domain_by_id(id).await?,
            None => None,
        };
        let name =
            domain.map(|domain| domain.name.clone()).ok_or(Error::NotFound("default domain".into()))?;
        let address =
            Address::new("postmaster", name).map_err(|error| Error::Invalid(error.to_string().into()))?;
        Ok(SmtpAddress::from(&address))
    }

    async fn domain_of(&self, mailbox: &SmtpAddress, accounts: &[Arc<Account>]) -> Result<DomainId, Reply> {
        if let Some(account) = accounts.first() {
            return Ok(account.domain);
        }
        let domain = match mailbox.address() {
            Some(address) => {
                self.directory.receiving_domain(address.domain()).await.map_err(lookup_failed)?
            }
            None => None,
        };
        match domain {
            Some(domain) => Ok(domain.id),
            None => {
                let settings = self.directory.settings().await.map_err(lookup_failed)?;
                settings.default_domain.ok_or(storage_reply::TRY_AGAIN)
            }
        }
    }

    /// Rejects the recipient only if all of its accounts are over quota. If one account has free quota, the
    /// message is accepted, and the other accounts may exceed their quota.
    async fn check_quota(&self, accounts: &[Arc<Account>], size_octets: u64) -> Result<(), Reply> {
        let mut refusal = None;
        for account in accounts {
            let limits = Quota::of(&self.directory, account).await.map_err(lookup_failed)?;
            // An unknown size counts as one octet, so that the message is rejected if the account is full.
            match self.quotas.check(account.id, size_octets.max(1), limits).await {
                Ok(()) => return Ok(()),
                Err(Error::OverQuota(_)) => refusal = Some(storage_reply::MAILBOX_FULL),
                Err(error) => return Err(lookup_failed(error)),
            }
        }
        refusal.map_or(Ok(()), Err)
    }
}

/// Returns the domains that determine the policies for a message. These are the domains of the receiving
/// accounts. If an address only forwards to other systems, the domain of that address is used.
pub(super) fn recipient_domains(transaction: &Transaction<Admission>) -> Vec<DomainId> {
    let mut domains = Vec::new();
    for AcceptedRcpt { admission, .. } in &transaction.recipients {
        let accounts = &admission.wanted.accounts;
        domains.extend(accounts.iter().map(|account| account.domain));
        domains.extend(admission.domain.filter(|_| accounts.is_empty()));
    }
    domains.sort_unstable();
    domains.dedup();
    domains
}

/// Returns a `451` reply, because a storage error must never cause a permanent rejection (invariant I6,
/// docs/develop/architecture.md).
fn lookup_failed(error: Error) -> Reply {
    // Meaning: the storage did not answer; the sender tries again.
    // Remedy: see the lines on storage.
    tracing::warn!(%error, "recipient check failed, replying 451");
    storage_reply::TRY_AGAIN
}
