//! Finds the accounts that have received mail in a former primary region, and the account of this installation
//! that gets the mail of each.

use std::collections::{HashMap, HashSet};

use sterna_storage_directory::{Account, Directory, Linked};
use sterna_storage_kv::merge::Unmerged;
use sterna_storage_kv::merge::compare::unless_permanent;
use sterna_storage_mail::mailstore::{MailStore, MailboxName};
use sterna_storage_types::calendar::{DateTime, Day};
use sterna_storage_types::{AccountId, Address, DomainId, Result, Timestamp, boxed};

use super::former::FormerPrimary;
use super::merge::{AccountMerge, MergedMailbox};

/// Number of closed accounts that are read at once.
const CLOSED_ACCOUNTS_PAGE: usize = 100;

/// What the merge has done with the mail of all accounts.
#[derive(Debug, Default)]
pub struct MergedAccounts {
    /// Each mailbox that has received messages in the former primary region, with the address of its account.
    pub mailboxes: Vec<(Address, MergedMailbox)>,
    /// Accounts that only the former primary region has created, each with the number of its messages. These are
    /// not merged.
    pub missing: Vec<(Address, u64)>,
    /// Accounts that are deleted or have lost their address to another, so that their messages are not merged. Also
    /// accounts with disputed messages, mailboxes with a substitute, and twins that lack their folder, snooze or keywords.
    pub unmerged: Vec<Unmerged>,
}

#[boxed]
impl AccountMerge<'_> {
    /// Returns the accounts that are in another domain here, each with its domain in the former primary region.
    pub async fn moved_accounts(&self) -> Result<HashMap<AccountId, DomainId>> {
        let here: HashMap<_, _> = self.mail.retained_accounts().await?.into_iter().collect();
        let former = self.former.mail.retained_accounts().await?.into_iter();
        Ok(former.filter(|(id, domain)| here.get(id).is_some_and(|own| own != domain)).collect())
    }

    /// Merges the mail of all accounts. `directory` is that of this installation.
    pub async fn run_all(&self, directory: &Directory) -> Result<MergedAccounts> {
        let mut merged = MergedAccounts::default();
        for (old, domain) in self.former.mail.retained_accounts().await? {
            let received = self.count(old).await?;
            let mut requests = Vec::new();
            if !self.is_dry_run {
                // A damaged request must not hold up mail.
                unless_permanent(self.former.mail.requests_of(old).await.map(|found| requests = found))?;
            }
            if received == 0 && requests.is_empty() {
                continue;
            }
            match Counterpart::find(self.former, self.mail, directory, old, domain).await? {
                Counterpart::Missing(_) | Counterpart::Taken(..) | Counterpart::Purged(_)
                    if received == 0 => {}
                Counterpart::Missing(address) => merged.missing.push((address, received)),
                Counterpart::Taken(address, cause) => {
                    let change = format!(
                        "{cause}: {received} messages wait. If that account is another person's, rename it, \
                         delete the alias with this address, and create the account"
                    );
                    merged.unmerged.push(Unmerged::mail(address, change));
                }
                Counterpart::Found(address, account, domain) => {
                    let mailboxes = Box::pin(self.run(old, account, domain)).await?;
                    for (id, state) in requests {
                        unless_permanent(self.mail.merge_request(account, id, state).await)?;
                    }
                    if mailboxes.iter().any(|mailbox| mailbox.disputed > 0) {
                        let change = "has older mail that was released, restored or moved in the former region, \
                                      and stays withheld or deleted here";
                        merged.unmerged.push(Unmerged::change(&address, change));
                    }
                    for MergedMailbox { name, substitute, incomplete, .. } in &mailboxes {
                        merged
                            .unmerged
                            .extend(incomplete.iter().map(|date| twin_line(&address, name, *date)));
                        if let Some(substitute) = substitute {
                            let change =
                                format!("would have further readers here: its new mail is in {substitute}");
                            merged
                                .unmerged
                                .push(Unmerged::change(format!("folder {name} of {address}"), change));
                        }
                    }
                    merged.mailboxes.extend(mailboxes.into_iter().map(|mailbox| (address.clone(), mailbox)));
                }
                Counterpart::Purged(address) => {
                    let name =
                        address.map_or_else(|| format!("account {old}"), |address| address.to_string());
                    let change = "has received mail in the former region, which is not added: it is deleted";
                    merged.unmerged.push(Unmerged::change(name, change));
                }
            }
        }
        Ok(merged)
    }
}

/// Names a message that both regions have delivered by its date, and by its mailbox in the former region.
fn twin_line(address: &Address, mailbox: &MailboxName, date: Timestamp) -> Unmerged {
    let DateTime { day: Day { year, month, day }, hour, minute, second } = DateTime::from_timestamp(date);
    let date = format!("{year:04}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02} UTC");
    let change = "delivered in both regions, and lacks the folder, snooze or keywords of the gap";
    Unmerged::change(format!("message of {date} in {mailbox} of {address}"), change)
}

/// What this installation has in place of an account of the former primary region.
pub(super) enum Counterpart {
    /// This account, which may be closed.
    Found(Address, AccountId, DomainId),
    /// Nothing: only the former region has created it.
    Missing(Address),
    /// Nothing, and an account that may be another person's has its address. The text says so for a report, with the evidence.
    Taken(Address, String),
    /// Nothing: it is deleted for good.
    Purged(Option<Address>),
}

impl Counterpart {
    /// Finds the counterpart of `old`, which is in `domain`. `mail` and `directory` are those of this installation.
    #[boxed]
    pub(super) async fn find(
        former: &FormerPrimary,
        mail: &MailStore,
        directory: &Directory,
        old: AccountId,
        domain: DomainId,
    ) -> Result<Self> {
        let open = former.directory.account(old).await?.map(|account| account.address.clone());
        let address = match directory.account(old).await? {
            Some(account) => Some(account.address.clone()),
            None if open.is_some() => open.clone(),
            None => closed_address(directory, domain, old).await?,
        };
        let Some(address) = address else { return Ok(Self::Purged(None)) };
        if let Some(domain) = mail.retained_domain(old).await? {
            return Ok(Self::Found(address, old, domain));
        }
        // The address of a purged account may belong to someone else now.
        if open.is_none() || mail.had_account_at(former.loss, old).await? {
            return Ok(Self::Purged(Some(address)));
        }
        let Some(account) = directory.account_by_address(&address).await? else {
            return Ok(Self::Missing(address));
        };
        // An older account is someone else's: the former region has renamed or deleted it.
        if mail.had_account_at(former.loss, account.id).await? {
            return Ok(Self::Taken(address, "an older account has the address here".to_owned()));
        }
        let doubt = match are_different_people(former, directory, old, account.id).await? {
            Some(true) => Some("a sync or SCIM shows that the account here is another person's".to_owned()),
            Some(false) => None,
            None => doubt_without_source(former, directory, old, &account).await?,
        };
        Ok(match doubt {
            Some(cause) => Self::Taken(address, cause),
            None => Self::Found(address, account.id, account.domain),
        })
    }
}

/// Returns why `account` does not get the mail of the former region's account `old`. The address alone proves
/// nothing: both must have the same name, or an administrator must have confirmed the account with an alias.
#[boxed]
async fn doubt_without_source(
    former: &FormerPrimary,
    directory: &Directory,
    old: AccountId,
    account: &Account,
) -> Result<Option<String>> {
    if former.directory.account(old).await?.is_some_and(|old| is_same_name(&old.name, &account.name)) {
        return Ok(None);
    }
    let alias = format!("merge-{:.40}@{}", account.address.local_part(), account.address.domain());
    if let Ok(address) = alias.parse::<Address>()
        && directory.is_address_of(account.id, &address).await?
        // A user can make such an alias without an administrator.
        && directory.personal_aliases(account.id).await?.iter().all(|own| own.address.lookup_key() != address.lookup_key())
    {
        return Ok(None);
    }
    Ok(Some(format!(
        "the account here may be another person's (if it is the same person's, give it the alias {alias})"
    )))
}

/// Returns whether one source, such as an LDAP directory, has different entries for the former region's account `old` and
/// for `account`. Returns `None` if no source can tell.
#[boxed]
async fn are_different_people(
    former: &FormerPrimary,
    directory: &Directory,
    old: AccountId,
    account: AccountId,
) -> Result<Option<bool>> {
    let there = former.directory.last_link_of(Linked::Account(old)).await?;
    let here = directory.last_link_of(Linked::Account(account)).await?;
    let Some((there, here)) = there.zip(here).filter(|(there, here)| there.source == here.source) else {
        return Ok(None);
    };
    // Each region chooses its own id for a SCIM user. The data of its link stands for the provider's `externalId`.
    Ok(match here.source.starts_with("scim:") {
        true => (!there.data.is_empty() && !here.data.is_empty()).then(|| there.data != here.data),
        false => Some(there.id != here.id),
    })
}

/// Returns whether two names have the same words, as "Ann Lee" and "Lee, Ann" do.
fn is_same_name(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|name| {
        let words =
            name.split(|character: char| !character.is_alphanumeric()).filter(|word| !word.is_empty());
        words.map(str::to_lowercase).collect::<HashSet<_>>()
    });
    !one.is_empty() && one == other
}

/// Returns the address that a closed account had.
async fn closed_address(directory: &Directory, domain: DomainId, id: AccountId) -> Result<Option<Address>> {
    let Some(domain) = directory.domain_by_id(domain).await? else { return Ok(None) };
    let mut after: Option<String> = None;
    loop {
        let page =
            directory.restorable_accounts(&domain.name, after.as_deref(), CLOSED_ACCOUNTS_PAGE).await?;
        let found = page.items.into_iter().find(|account| account.id == id);
        after = page.next;
        if found.is_some() || after.is_none() {
            return Ok(found.map(|account| account.address));
        }
    }
}
