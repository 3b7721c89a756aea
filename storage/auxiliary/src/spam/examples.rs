//! The examples of each account, from which models are trained.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use sterna_storage_kv::Transaction;
use sterna_storage_types::{AccountId, BodyId, CompactSort, DomainId, Result, Secret, boxed};

use super::records::{
    Contributors, ExampleClass, ExampleEntry, IndexRecord, Learner, Mark, OriginRecord, Owner, TaskKind,
};
use super::sealing::{decode, split};
use super::store::SpamStore;
use super::tables::{SPAM_CONTRIBUTORS, SPAM_EXAMPLES, SPAM_FEATURES, SPAM_ORIGINS, examples_of};
use super::tasks::schedule;

/// A message to learn.
#[derive(Debug, Clone)]
pub struct NewExample {
    /// Its class.
    pub class: ExampleClass,
    /// What is known about it.
    pub entry: ExampleEntry,
    /// Its encoded features.
    pub features: Vec<u8>,
    /// The body of its message. The example does not expire while the account has that.
    pub body: Option<BodyId>,
}

/// The examples of an account.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ExampleIndex([Vec<ExampleEntry>; 3]);

impl ExampleIndex {
    /// Returns the examples of a class, the newest first.
    pub fn of(&self, class: ExampleClass) -> &[ExampleEntry] {
        &self.0[class as usize]
    }

    /// Adds an example in place of an earlier one of the same message, unless only that one is from a move.
    /// Returns whether it was added.
    pub fn insert(&mut self, class: ExampleClass, entry: ExampleEntry) -> bool {
        if !entry.is_moved && self.0.iter().flatten().any(|known| known.id == entry.id && known.is_moved) {
            return false;
        }
        self.0.iter_mut().for_each(|entries| entries.retain(|known| known.id != entry.id));
        self.0[class as usize].insert(0, entry);
        true
    }
}

#[boxed]
impl SpamStore {
    /// Returns the examples of an account.
    pub async fn index(&self, account: AccountId) -> Result<ExampleIndex> {
        self.read_index(&mut self.mail.begin(), account).await
    }

    pub(super) async fn read_index(&self, tx: &mut Transaction, account: AccountId) -> Result<ExampleIndex> {
        let keys = ExampleClass::ALL.map(|class| SPAM_EXAMPLES.key(account, class));
        tx.read_ahead(|| keys.clone());
        let mut index = ExampleIndex::default();
        for (entries, key) in index.0.iter_mut().zip(&keys) {
            *entries = self.sealer.get::<IndexRecord>(tx, key).await?.entries;
        }
        Ok(index)
    }

    /// Stores examples in one transaction, and drops the oldest of each class above its entry in `limits`.
    /// Schedules the training, except for sent mail, which waits for the next one.
    pub async fn add_examples(
        &self,
        learner: Learner,
        examples: &[NewExample],
        limits: [usize; 3],
    ) -> Result<()> {
        let account = learner.account;
        let sealing = self.sealer.for_writing(learner.domain).await?;
        let add = async |tx: &mut Transaction| {
            let before = self.read_index(tx, account).await?;
            let mut index = before.clone();
            let seen = tx.now().await?;
            for example in examples {
                SPAM_ORIGINS
                    .at(account, example.entry.id)
                    .set(tx, &OriginRecord { body: example.body, seen });
            }
            let mut added = BTreeMap::new();
            for example in examples.iter().filter(|example| index.insert(example.class, example.entry)) {
                added.insert(example.entry.id, &example.features);
            }
            for (class, mut entries) in ExampleClass::ALL.into_iter().zip(index.0) {
                entries.compact_sort_by_key(|entry| Reverse(entry.time_s));
                for dropped in entries.split_off(entries.len().min(limits[class as usize])) {
                    added.remove(&dropped.id);
                    SPAM_FEATURES.at(account, dropped.id).clear(tx);
                    SPAM_ORIGINS.at(account, dropped.id).clear(tx);
                }
                if entries != before.of(class) {
                    sealing.set(tx, SPAM_EXAMPLES.key(account, class), &IndexRecord { entries });
                }
            }
            for (id, features) in added {
                let key = SPAM_FEATURES.key(account, id);
                tx.set(key.clone(), sealing.seal(&key, features));
            }
            if examples.iter().any(|example| example.class != ExampleClass::Sent) {
                schedule(tx, TaskKind::Account, learner);
                schedule(tx, TaskKind::Domain, learner);
            }
            Ok(())
        };
        self.mail.run_idempotent(add).await
    }

    /// Returns the encoded features of examples, or `None` for one that is missing or damaged.
    pub async fn features(&self, examples: &[(AccountId, Mark)]) -> Result<Vec<Option<Secret<Vec<u8>>>>> {
        let keys: Vec<_> = examples.iter().map(|(account, id)| SPAM_FEATURES.key(*account, *id)).collect();
        let values = self.mail.begin().get_many(&keys, true).await?;
        let mut features = Vec::with_capacity(keys.len());
        for (key, value) in keys.iter().zip(values) {
            features.push(self.sealer.open(&self.config, key, &value.unwrap_or_default()).await?);
        }
        Ok(features)
    }

    /// Returns the accounts from which a domain has learned.
    pub async fn contributors(&self, domain: DomainId) -> Result<Contributors> {
        let value = self.mail.begin().get_snapshot(&SPAM_CONTRIBUTORS.key(domain)).await?;
        Ok(value.map(|value| decode(&value)).transpose()?.flatten().unwrap_or_default())
    }

    /// Replaces the accounts from which a domain has learned.
    pub async fn set_contributors(&self, domain: DomainId, contributors: &Contributors) -> Result<()> {
        let set = async |tx: &mut Transaction| {
            SPAM_CONTRIBUTORS.at(domain).set(tx, contributors);
            Ok(())
        };
        self.mail.run_idempotent(set).await
    }

    /// Deletes what an owner has in the mail database. An account's domain is then trained without it.
    pub(super) async fn delete_examples(&self, owner: Owner) -> Result<()> {
        if let Owner::Account(account) = owner {
            let unlist = async |tx: &mut Transaction| {
                let keys = ExampleClass::ALL.map(|class| SPAM_EXAMPLES.key(account, class));
                for (key, value) in keys.iter().zip(tx.get_many(&keys, false).await?) {
                    let Some((domain, _)) = value.as_deref().and_then(split) else { continue };
                    tx.clear(key.clone());
                    schedule(tx, TaskKind::Domain, Learner { account, domain });
                }
                Ok(())
            };
            self.mail.run_idempotent(unlist).await?;
        }
        self.mail.clear_range_in_batches(examples_of(owner)).await
    }
}
