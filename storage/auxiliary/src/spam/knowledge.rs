//! What is needed to judge a message: models, reputation, contacts and lists of senders.

use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Database, RangeOptions, Transaction};
use sterna_storage_types::{AccountId, DomainId, Error, Result, Secret, boxed};

use super::records::{ContactsRecord, Learner, Mark, Owner, Reputation, SenderLists};
use super::store::SpamStore;
use super::tables::{
    ACCOUNT_MODELS, ACCOUNT_REPUTATIONS, DOMAIN_MODELS, DOMAIN_REPUTATIONS, SENDER_LISTS, SPAM_CONTACTS,
    knowledge_of, models_of, reputation_of,
};

/// Maximum entries in an account's lists of allowed and blocked senders together.
///
/// Past the limit: `413`.
pub const SENDER_LIST_ENTRIES: usize = 1000;
/// Maximum size of these lists, in octets.
const SENDER_LIST_OCTETS: usize = 64 * 1024;
/// Number of records over which an account's contacts are spread, so that a sent message rewrites little.
pub(super) const CONTACT_RECORDS: u8 = 16;
/// Maximum addresses that an account has written to, and messages that it has sent, in each of its 16 records
/// of contacts.
///
/// Past the limit: the one that was used longest ago is forgotten.
const RECORD_CONTACTS: usize = 512;

/// What an account or a domain has learned.
#[derive(Default)]
pub struct Knowledge {
    /// The encoded models.
    pub models: Vec<Secret<Vec<u8>>>,
    /// The reputation of senders.
    pub reputation: Reputation,
    /// The addresses that the account has written to, and the messages that it has sent, ascending.
    pub contacts: Vec<Mark>,
    /// The account's lists.
    pub lists: SenderLists,
    /// Whether a record is left out because it cannot be read.
    pub is_damaged: bool,
}

impl SenderLists {
    pub(super) fn is_within_limits(&self) -> bool {
        self.senders.len() <= SENDER_LIST_ENTRIES && self.encode().len() <= SENDER_LIST_OCTETS
    }
}

impl Knowledge {
    fn add(&mut self, key: &[u8], octets: Secret<Vec<u8>>) -> Result<()> {
        if SPAM_CONTACTS.has(key) {
            self.contacts.extend(ContactsRecord::decode(octets.expose())?.marks);
        } else if ACCOUNT_MODELS.has(key) || DOMAIN_MODELS.has(key) {
            self.models.push(octets);
        } else if ACCOUNT_REPUTATIONS.has(key) || DOMAIN_REPUTATIONS.has(key) {
            self.reputation = Reputation::decode(octets.expose())?;
        } else if SENDER_LISTS.has(key) {
            self.lists = SenderLists::decode(octets.expose())?;
        }
        Ok(())
    }
}

#[boxed]
impl SpamStore {
    /// Reads an owner's knowledge from this node's replica, if it has one. That needs no other node. Without a replica,
    /// it reads at a recent version, which has this node's own changes.
    pub async fn knowledge(&self, owner: Owner) -> Result<Knowledge> {
        let nearest = self.sealer.nearest();
        match nearest.optimistic(self.read_knowledge(&nearest, owner)).await {
            Err(Error::TooOld) => self.current_knowledge(owner).await,
            Err(_) if self.config.local_replica().is_some() => self.current_knowledge(owner).await,
            read => read,
        }
    }

    /// Like [`Self::knowledge`], but sees every change that was made before the call.
    pub async fn current_knowledge(&self, owner: Owner) -> Result<Knowledge> {
        self.read_knowledge(&self.config, owner).await
    }

    async fn read_knowledge(&self, config: &Database, owner: Owner) -> Result<Knowledge> {
        let pairs = config.begin().range(knowledge_of(owner), RangeOptions::SNAPSHOT).collect().await?;
        let mut knowledge = Knowledge::default();
        for (key, value) in pairs {
            let octets = self.sealer.open(config, &key, &value).await?;
            knowledge.is_damaged |= octets.is_none_or(|octets| knowledge.add(&key, octets).is_err());
        }
        knowledge.contacts.sort_unstable();
        Ok(knowledge)
    }

    /// Replaces the models and the reputation of an owner in `domain`.
    pub async fn publish(
        &self,
        owner: Owner,
        domain: DomainId,
        models: &[Vec<u8>],
        reputation: &Reputation,
    ) -> Result<()> {
        let sealing = self.sealer.for_writing(domain).await?;
        let publish = async |tx: &mut Transaction| {
            tx.clear_range(models_of(owner).range());
            for (number, model) in (0..=u8::MAX).zip(models) {
                let key = models_of(owner).and(number).key();
                tx.set(key.clone(), sealing.seal(&key, model));
            }
            sealing.set(tx, reputation_of(owner), reputation);
            Ok(())
        };
        self.config.run_idempotent(publish).await
    }

    /// Remembers addresses that an account has written to and messages that it has sent, the newest last.
    pub async fn add_contacts(&self, learner: Learner, marks: &[Mark]) -> Result<()> {
        self.change_contacts(learner, marks, true).await
    }

    /// Forgets addresses that an account has written to and messages that it has sent.
    pub async fn remove_contacts(&self, learner: Learner, marks: &[Mark]) -> Result<()> {
        self.change_contacts(learner, marks, false).await
    }

    async fn change_contacts(&self, learner: Learner, marks: &[Mark], is_added: bool) -> Result<()> {
        let sealing = self.sealer.for_writing(learner.domain).await?;
        let today = self.now().await?.day();
        let number = |mark: &Mark| mark.0[0] % CONTACT_RECORDS;
        let key = |number: u8| SPAM_CONTACTS.key(learner.account, number);
        let changed: Vec<u8> =
            (0..CONTACT_RECORDS).filter(|one| marks.iter().any(|mark| number(mark) == *one)).collect();
        let change = async |tx: &mut Transaction| {
            tx.read_ahead(|| changed.iter().copied().map(key));
            for one in &changed {
                let mut contacts = self.sealer.get::<ContactsRecord>(tx, &key(*one)).await?.dated(today);
                let before = contacts.len();
                for mark in marks.iter().filter(|mark| number(mark) == *one) {
                    contacts.retain(|(known, _)| known != mark);
                    contacts.extend(is_added.then_some((*mark, today)));
                }
                contacts.drain(..contacts.len().saturating_sub(RECORD_CONTACTS));
                if is_added || contacts.len() < before {
                    sealing.set(tx, key(*one), &ContactsRecord::new(contacts));
                }
            }
            Ok(())
        };
        self.config.run_idempotent(change).await
    }

    /// Returns an account's lists of senders.
    pub async fn sender_lists(&self, account: AccountId) -> Result<SenderLists> {
        self.sealer.get(&mut self.config.begin(), &SENDER_LISTS.key(account)).await
    }

    /// Returns the lists of those of the accounts that have readable ones, from this node's replica if it has one.
    pub async fn sender_lists_of(&self, accounts: &[AccountId]) -> Result<Vec<(AccountId, SenderLists)>> {
        let keys: Vec<_> = accounts.iter().map(|account| SENDER_LISTS.key(*account)).collect();
        let config = self.sealer.nearest();
        let values = config.begin().get_many(&keys, true).await?;
        let mut found = Vec::new();
        for ((account, key), value) in accounts.iter().zip(&keys).zip(values) {
            let octets = self.sealer.open(&config, key, &value.unwrap_or_default()).await?;
            let lists = octets.and_then(|octets| SenderLists::decode(octets.expose()).ok());
            found.extend(lists.map(|lists| (*account, lists)));
        }
        Ok(found)
    }

    /// Allows (`Some(true)`), blocks or removes senders, and returns the new lists. Fails with `TooLarge` above
    /// the limits.
    pub async fn change_sender_lists(
        &self,
        learner: Learner,
        changes: &[(String, Option<bool>)],
    ) -> Result<SenderLists> {
        let sealing = self.sealer.for_writing(learner.domain).await?;
        let key = SENDER_LISTS.key(learner.account);
        let change = async |tx: &mut Transaction| {
            let mut lists: SenderLists = self.sealer.get(tx, &key).await?;
            for (sender, is_allowed) in changes {
                match is_allowed {
                    Some(is_allowed) => lists.senders.insert(sender.clone(), *is_allowed),
                    None => lists.senders.remove(sender),
                };
            }
            if !lists.is_within_limits() {
                let limit = format!(
                    "lists of senders: at most {SENDER_LIST_ENTRIES} entries and {SENDER_LIST_OCTETS} octets"
                );
                return Err(Error::TooLarge(limit.into()));
            }
            sealing.set(tx, key.clone(), &lists);
            Ok(lists)
        };
        let lists = self.config.run_idempotent(change).await?;
        self.raise_lists_version(learner.account);
        Ok(lists)
    }

    /// Deletes what an owner has learned. An account keeps its lists of senders.
    pub async fn forget(&self, owner: Owner) -> Result<()> {
        if let Owner::Account(account) = owner {
            self.count_reset(account).await?;
        }
        self.delete_examples(owner).await?;
        let forget = async |tx: &mut Transaction| {
            if let Owner::Account(account) = owner {
                tx.clear_range(SPAM_CONTACTS.of(account).range());
            }
            tx.clear_range(models_of(owner).range());
            tx.clear(reputation_of(owner));
            Ok(())
        };
        self.config.run_idempotent(forget).await
    }
}
