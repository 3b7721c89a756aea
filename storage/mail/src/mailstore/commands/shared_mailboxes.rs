//! Lists the mailboxes that other accounts share with a user. These mailboxes count as subscribed until the
//! user unsubscribes from them.

use std::collections::{BTreeSet, HashSet};

use bytes::Bytes;
use sterna_storage_kv::{RangeOptions, Read, Transaction};
use sterna_storage_types::{AccountId, DomainId, Error, MailboxKey, Result, boxed};

use super::mailboxes::Mailbox;
use super::notifications::names_changed;
use super::subscriptions::SUBSCRIPTIONS_PER_ACCOUNT;
use crate::mailstore::records::mailbox::{
    MAILBOXES, NAMES_REVISIONS, NameAllowance, check_key_count, mailboxes_within,
};
use crate::mailstore::sharing::account_rights::AccountRights;
use crate::mailstore::sharing::collection_id::CollectionId;
use crate::mailstore::sharing::grantees::group_grants_to;
use crate::mailstore::sharing::rights::Rights;
use crate::mailstore::sharing::tables::{
    ACCOUNT_GRANTS, ACL_REVISIONS, ACLS, DOMAIN_GRANTS, GROUP_GRANTS, UNSUBSCRIBED,
};
use crate::mailstore::{MailStore, MailboxName};

/// A mailbox of another account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SharedMailbox {
    /// The mailbox. Its `subscribed` field refers to the user, not to the owner.
    pub mailbox: Mailbox,
    /// The user's rights.
    pub rights: Rights,
}

#[boxed]
impl MailStore {
    /// Returns the other accounts that grant rights to the user. An access control list may grant them to the
    /// user directly, to one of its groups, or to everyone in the user's domain.
    pub async fn accounts_shared_with(&self, user: AccountId) -> Result<Vec<AccountId>> {
        Ok(owners_of_mailboxes(&self.lists_naming(user).await?).into_iter().collect())
    }

    /// Returns the lists of other accounts that name the user, one of its groups or its domain.
    pub(super) async fn lists_naming(&self, user: AccountId) -> Result<Vec<MailboxKey>> {
        let mut tx = self.inner.db.begin();
        tx.read_ahead(|| [Read::range(ACCOUNT_GRANTS.of(user).range())]);
        if let Some(domain) = self.inner.domains.get(&user) {
            tx.read_ahead(|| {
                [DOMAIN_GRANTS.of(domain).range(), GROUP_GRANTS.of(domain).range()].map(Read::range)
            });
        }
        let domain = self.domain(&mut tx, user).await?;
        let mut lists = self.personal_grants(&mut tx, user, domain).await?;
        let pairs = tx.range(DOMAIN_GRANTS.of(domain).range(), RangeOptions::SNAPSHOT).collect().await?;
        lists.extend(DOMAIN_GRANTS.keys(&pairs)?.iter().map(|(_, list)| *list));
        lists.retain(|list| list.account != user);
        Ok(lists)
    }

    /// Returns the accounts that have granted the user [`Rights::ON_BEHALF`] on their INBOX. That right is never
    /// granted to a whole domain.
    pub async fn accounts_represented_by(&self, user: AccountId) -> Result<Vec<AccountId>> {
        let mut tx = self.inner.db.begin();
        let domain = self.domain(&mut tx, user).await?;
        let mut accounts = Vec::new();
        for owner in owners_of_mailboxes(&self.personal_grants(&mut tx, user, domain).await?) {
            match self.rights(user, owner, &MailboxName::inbox()).await {
                Ok(rights) if rights.sends_on_behalf() => accounts.push(owner),
                Ok(_) | Err(Error::NotFound(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(accounts)
    }

    /// Returns the lists that name the user or one of its groups. `domain` is the user's.
    async fn personal_grants(
        &self,
        tx: &mut Transaction,
        user: AccountId,
        domain: DomainId,
    ) -> Result<Vec<MailboxKey>> {
        let pairs = tx.range(ACCOUNT_GRANTS.of(user).range(), RangeOptions::SNAPSHOT).collect().await?;
        let mut lists: Vec<_> = ACCOUNT_GRANTS.keys(&pairs)?.iter().map(|(_, list)| *list).collect();
        let range = GROUP_GRANTS.of(domain).range();
        let grants = group_grants_to(tx, self.inner.directory.get(), user, range).await?;
        lists.extend(grants.into_iter().map(|(list, _)| list));
        Ok(lists)
    }

    /// Returns for each of these accounts a number that changes with the mailboxes that it shares with the
    /// user: with their names, their access control lists, and the user's groups and subscriptions.
    pub async fn sharing_revisions(&self, user: AccountId, owners: &[AccountId]) -> Result<Vec<u64>> {
        let mut tx = self.inner.db.begin();
        tx.read_ahead(|| [Read::range(UNSUBSCRIBED.of(user).range())]);
        let revisions = |owner: &AccountId| [ACL_REVISIONS.key(*owner), NAMES_REVISIONS.key(*owner)];
        let counters: Vec<_> = owners.iter().flat_map(revisions).collect();
        let values = tx.get_many(&counters, true).await?;
        let domain = self.domain(&mut tx, user).await?;
        let range = GROUP_GRANTS.of(domain).range();
        let groups = group_grants_to(&mut tx, self.inner.directory.get(), user, range).await?;
        let hidden = unsubscribed(&mut tx, user).await?;
        let revision = |(owner, values): (&AccountId, &[Option<Bytes>])| {
            let mut hasher = blake3::Hasher::new();
            for value in values {
                hasher.update(value.as_deref().unwrap_or(&[0]));
            }
            let groups = groups.iter().filter(|(list, _)| list.account == *owner).map(|(_, group)| !*group);
            let hidden = hidden.iter().filter(|key| key.account == *owner).map(|key| key.mailbox.0);
            for number in groups.chain(hidden) {
                hasher.update(&number.to_le_bytes());
            }
            u64::from_le_bytes(*hasher.finalize().as_bytes().first_chunk().expect("the hash has 32 octets"))
        };
        Ok(owners.iter().zip(values.chunks(2)).map(revision).collect())
    }

    /// Returns the mailboxes of another account on which the user has any right, sorted by name. Returns an
    /// empty list if the account was deleted, and `None` if the names of all its mailboxes would take more
    /// than `octets` of memory.
    pub async fn mailboxes_shared_with(
        &self,
        user: AccountId,
        account: AccountId,
        octets: usize,
    ) -> Result<Option<Vec<SharedMailbox>>> {
        let mut tx = self.inner.db.begin();
        tx.read_ahead(|| {
            [MAILBOXES.prefix().starting(account), ACLS.of(account).range(), UNSUBSCRIBED.of(user).range()]
                .map(Read::range)
        });
        let relation = match self.user(&mut tx, user, account).await {
            Err(Error::NotFound(_)) => return Ok(Some(Vec::new())),
            relation => relation?,
        };
        let Some(mut mailboxes) = mailboxes_within(&mut tx, account, &mut NameAllowance(octets)).await?
        else {
            return Ok(None);
        };
        let names = mailboxes.iter().map(|(id, record)| (*id, &record.name));
        let rights = AccountRights::read(&mut tx, relation, account, names).await?;
        let hidden: HashSet<_> = unsubscribed(&mut tx, user).await?.into_iter().collect();
        mailboxes.sort_unstable_by(|(_, one), (_, other)| one.name.cmp(&other.name));
        let shared = mailboxes.into_iter().filter_map(|(mailbox, record)| {
            let rights = rights.on(&record.name);
            let subscribed = !hidden.contains(&MailboxKey { account, mailbox });
            (!rights.is_empty())
                .then(|| SharedMailbox { mailbox: record.listed(mailbox, subscribed), rights })
        });
        Ok(Some(shared.collect()))
    }

    /// Subscribes or unsubscribes a mailbox of another account. Fails with `TooLarge` if the user has
    /// unsubscribed from too many mailboxes.
    pub async fn set_shared_subscribed(
        &self,
        user: AccountId,
        mailbox: MailboxKey,
        subscribed: bool,
    ) -> Result<()> {
        let set = async |tx: &mut Transaction| subscribe_to_shared(tx, user, mailbox, subscribed).await;
        self.inner.db.run_idempotent(set).await
    }
}

fn owners_of_mailboxes(lists: &[MailboxKey]) -> BTreeSet<AccountId> {
    let of_mailboxes = lists.iter().filter(|list| CollectionId::of_mailbox(list.mailbox).is_none());
    of_mailboxes.map(|list| list.account).collect()
}

async fn unsubscribed(tx: &mut Transaction, user: AccountId) -> Result<Vec<MailboxKey>> {
    let pairs = tx.range(UNSUBSCRIBED.of(user).range(), RangeOptions::SNAPSHOT).collect().await?;
    pairs.iter().map(|(key, _)| Ok(UNSUBSCRIBED.parse(key)?.1)).collect()
}

pub(super) async fn subscribe_to_shared(
    tx: &mut Transaction,
    user: AccountId,
    mailbox: MailboxKey,
    subscribed: bool,
) -> Result<()> {
    names_changed(tx, user);
    let key = UNSUBSCRIBED.key(user, mailbox);
    if subscribed {
        tx.clear(key);
        return Ok(());
    }
    tx.set(key, Bytes::new());
    let all = UNSUBSCRIBED.of(user).range();
    check_key_count(tx, all, SUBSCRIPTIONS_PER_ACCOUNT, "unsubscribed mailboxes of others").await
}
