//! Erases the examples and contacts that stem from mail that an account no longer has (invariant I16).

use std::collections::{BTreeMap, BTreeSet};

use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{AccountId, BodyId, Result, Timestamp, boxed};

use super::knowledge::CONTACT_RECORDS;
use super::records::{ContactsRecord, ExampleClass, IndexRecord, Learner, Mark, OriginRecord, TaskKind};
use super::store::SpamStore;
use super::tables::{SPAM_CONTACTS, SPAM_EXAMPLES, SPAM_FEATURES, SPAM_ORIGINS};
use super::tasks::schedule;

/// Number of examples that one transaction changes.
const REVIEWED_TOGETHER: usize = 500;

#[boxed]
impl SpamStore {
    /// Returns the examples with a message that was last seen before a time of the store clock, with its body.
    pub async fn old_examples(
        &self,
        account: AccountId,
        before: Timestamp,
    ) -> Result<Vec<(Mark, Option<BodyId>)>> {
        let index = self.index(account).await?;
        let range = SPAM_ORIGINS.of(account).range();
        let pairs = self.mail.begin().range(range, RangeOptions::SNAPSHOT).collect().await?;
        let origins: BTreeMap<Mark, OriginRecord> =
            SPAM_ORIGINS.entries(&pairs)?.into_iter().map(|((_, id), origin)| (id, origin)).collect();
        let mut undated: Vec<(Mark, Option<BodyId>)> = Vec::new();
        for class in ExampleClass::ALL {
            let ids = index.of(class).iter().map(|entry| entry.id);
            undated.extend(ids.filter(|id| !origins.contains_key(id)).map(|id| (id, None)));
        }
        self.renew_examples(account, &undated).await?;
        let old = origins.into_iter().filter(|(_, origin)| origin.seen < before);
        Ok(old.map(|(id, origin)| (id, origin.body)).collect())
    }

    /// Notes that the account has the messages of these examples now.
    pub async fn renew_examples(
        &self,
        account: AccountId,
        examples: &[(Mark, Option<BodyId>)],
    ) -> Result<()> {
        for batch in examples.chunks(REVIEWED_TOGETHER) {
            let renew = async |tx: &mut Transaction| {
                let seen = tx.now().await?;
                for (id, body) in batch {
                    SPAM_ORIGINS.at(account, *id).set(tx, &OriginRecord { body: *body, seen });
                }
                Ok(())
            };
            self.mail.run_idempotent(renew).await?;
        }
        Ok(())
    }

    /// Deletes examples, and schedules the training without them.
    pub async fn remove_examples(&self, learner: Learner, ids: &[Mark]) -> Result<()> {
        let account = learner.account;
        for batch in ids.chunks(REVIEWED_TOGETHER) {
            let sealing = self.sealer.for_writing(learner.domain).await?;
            let remove = async |tx: &mut Transaction| {
                let index = self.read_index(tx, account).await?;
                for class in ExampleClass::ALL {
                    let mut entries = index.of(class).to_vec();
                    entries.retain(|entry| !batch.contains(&entry.id));
                    if entries.len() < index.of(class).len() {
                        sealing.set(tx, SPAM_EXAMPLES.key(account, class), &IndexRecord { entries });
                    }
                }
                for id in batch {
                    SPAM_FEATURES.at(account, *id).clear(tx);
                    SPAM_ORIGINS.at(account, *id).clear(tx);
                }
                schedule(tx, TaskKind::Account, learner);
                schedule(tx, TaskKind::Domain, learner);
                Ok(())
            };
            self.mail.run_idempotent(remove).await?;
        }
        Ok(())
    }

    /// Returns whether a contact was last seen before a time of the store clock.
    pub async fn has_old_contacts(&self, account: AccountId, before: Timestamp) -> Result<bool> {
        let mut tx = self.config.begin();
        tx.read_ahead(|| (0..CONTACT_RECORDS).map(|number| SPAM_CONTACTS.key(account, number)));
        for number in 0..CONTACT_RECORDS {
            let record: ContactsRecord =
                self.sealer.get(&mut tx, &SPAM_CONTACTS.key(account, number)).await?;
            if record.days.iter().any(|day| *day < before.day()) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Renews the contacts among `found`, and forgets the others that were last seen before a time of the store clock.
    /// Those of an earlier release count as seen now.
    pub async fn expire_contacts(
        &self,
        learner: Learner,
        found: &BTreeSet<Mark>,
        before: Timestamp,
    ) -> Result<()> {
        let today = self.now().await?.day();
        let keys: Vec<_> =
            (0..CONTACT_RECORDS).map(|number| SPAM_CONTACTS.key(learner.account, number)).collect();
        // An account without contacts must not make its domain get a key.
        if self.config.begin().get_many(&keys, true).await?.iter().all(Option::is_none) {
            return Ok(());
        }
        let sealing = self.sealer.for_writing(learner.domain).await?;
        let expire = async |tx: &mut Transaction| {
            tx.read_ahead(|| keys.clone());
            for key in &keys {
                let stored: ContactsRecord = self.sealer.get(tx, key).await?;
                let mut contacts = stored.dated(today);
                for (mark, day) in &mut contacts {
                    if found.contains(&*mark) {
                        *day = today;
                    }
                }
                contacts.retain(|(_, day)| *day >= before.day());
                let record = ContactsRecord::new(contacts);
                if record != stored {
                    sealing.set(tx, key.clone(), &record);
                }
            }
            Ok(())
        };
        self.config.run_idempotent(expire).await
    }
}
