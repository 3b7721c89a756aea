//! Merges an account's mail from a former primary region into this installation. Mail that the former primary
//! region accepted after the two regions were separated is added as new messages. Repeating the merge creates
//! no duplicates, because the transaction that adds a message also records the message's import id.

use std::collections::HashMap;

use futures::{Stream, StreamExt, TryStreamExt, stream};
use sterna_storage_kv::Database;
use sterna_storage_stores::bodies::{BodyStore, Owner, has_body, owners_of};
use sterna_storage_stores::directory::Account;
use sterna_storage_stores::mailstore::{
    ImportOutcome, ImportedMessage, MailStore, Mailbox, MailboxName, MessageMetadata, Quota,
};
use sterna_storage_types::{AccountId, ImportId, MailboxId, MailboxKey, Result, Timestamp, Uid};

use super::former::FormerPrimary;
use crate::backup::foreign_message::{self, CopiedBody, MessageBatch, is_damage};

/// Maximum references to one body that are read when mail from the former primary region is merged. The
/// references show whether the message was moved or copied.
const MERGED_BODY_OWNERS: usize = 100;
/// Messages that are looked up or copied in parallel. Each takes several round trips to the primary region.
const MERGE_CONCURRENCY: usize = 16;

/// Merges the mail of accounts from the former primary region into this installation.
pub struct AccountMerge<'a> {
    /// The former primary region.
    pub former: &'a FormerPrimary,
    /// Metadata of this installation.
    pub database: &'a Database,
    /// Mail store of this installation.
    pub mail: &'a MailStore,
    /// Body store of this installation.
    pub bodies: &'a BodyStore,
    /// Whether to only count the messages, without merging them.
    pub is_dry_run: bool,
    /// Called after each batch with the number of messages that were compared in that batch.
    pub progress: &'a (dyn Fn(u64) + Send + Sync),
}

/// Result of merging one mailbox. Counts the messages that were added to it in the former primary region
/// after the regions were separated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MergedMailbox {
    /// Name of the mailbox in the former primary region.
    pub name: MailboxName,
    /// Messages that were merged, or that would be merged if this were not a dry run.
    pub new: u64,
    /// Messages that this installation already has, or once had. There are three cases: the message was
    /// merged before; the former primary region merely moved or copied an existing message; or the message
    /// was delivered to this installation too.
    pub known: u64,
    /// Messages that cannot be read, or were refused.
    pub failed: u64,
}

/// Messages that have arrived here since the regions were separated, keyed by date and size.
type Arrivals = HashMap<(Timestamp, u64), Vec<(MailboxId, Uid)>>;

impl AccountMerge<'_> {
    /// Counts the messages that an account received only in the former primary region. Used for accounts that
    /// do not exist in this installation.
    pub async fn count(&self, old: AccountId) -> Result<u64> {
        let mut count = 0;
        for mailbox in self.former.mail.mailboxes(old).await? {
            let records = self.received_alone(old, mailbox.id).await?;
            count += records.try_fold(0, async |count, _| Ok(count + 1)).await?;
        }
        Ok(count)
    }

    /// Merges the mail of the former primary region's account `old` into `account`. Returns the mailboxes
    /// that had received messages. Quotas are ignored.
    pub async fn run(&self, old: AccountId, account: &Account) -> Result<Vec<MergedMailbox>> {
        let mut mailboxes = Vec::new();
        let mut arrivals = None;
        for mailbox in self.former.mail.mailboxes(old).await? {
            let mut records = std::pin::pin!(self.received_alone(old, mailbox.id).await?);
            let mut merged = MergedMailbox::of(&mailbox);
            let mut target = None;
            loop {
                let batch = next_batch(&mut records).await?;
                if batch.is_empty() {
                    break;
                }
                let arrivals = match &mut arrivals {
                    Some(arrivals) => arrivals,
                    none => none.insert(self.arrivals(account.id).await?),
                };
                let new = self.unknown(&batch, account.id, arrivals).await?;
                merged.known += (batch.len() - new.len()) as u64;
                (self.progress)(batch.len() as u64);
                if self.is_dry_run || new.is_empty() {
                    merged.new += new.len() as u64;
                    continue;
                }
                let mailbox = match target {
                    Some(target) => target,
                    None => *target.insert(self.ensure_mailbox(&mailbox, account.id).await?),
                };
                self.add(&new, account, mailbox, &mut merged).await?;
            }
            if merged != MergedMailbox::of(&mailbox) {
                mailboxes.push(merged);
            }
        }
        Ok(mailboxes)
    }

    /// Returns the messages that a mailbox of the former primary region received after the regions were
    /// separated.
    async fn received_alone(
        &self,
        account: AccountId,
        mailbox: MailboxId,
    ) -> Result<impl Stream<Item = Result<MessageMetadata>> + Send + use<'_>> {
        let first = self.mail.first_lost_uid(self.former.loss, MailboxKey { account, mailbox }).await?;
        Ok(self.former.mail.records(account, mailbox, first..=Uid::MAX).map_ok(|(_, record)| record))
    }

    /// Returns the messages that have arrived in this installation since the regions were separated.
    async fn arrivals(&self, account: AccountId) -> Result<Arrivals> {
        let mut arrivals = Arrivals::new();
        for mailbox in self.mail.mailboxes(account).await? {
            let key = MailboxKey { account, mailbox: mailbox.id };
            let first = self.mail.first_lost_uid(self.former.loss, key).await?;
            let mut records = std::pin::pin!(self.mail.records(account, mailbox.id, first..=Uid::MAX));
            while let Some((uid, record)) = records.try_next().await? {
                let alike = (record.internal_date, record.size_octets);
                arrivals.entry(alike).or_default().push((mailbox.id, uid));
            }
        }
        Ok(arrivals)
    }

    /// Returns the messages in `batch` that this installation does not have and never had.
    async fn unknown<'r>(
        &self,
        batch: &'r [MessageMetadata],
        account: AccountId,
        arrivals: &mut Arrivals,
    ) -> Result<Vec<&'r MessageMetadata>> {
        let ids: Vec<_> = batch.iter().map(merge_id).collect();
        let lookups: Vec<_> = batch.iter().map(|record| self.was_elsewhere(record)).collect();
        let elsewhere: Vec<bool> = stream::iter(lookups).buffered(MERGE_CONCURRENCY).try_collect().await?;
        let imported = self.mail.imported(account, &ids).await?;
        let mut unknown = Vec::new();
        for ((record, merged_before), was_elsewhere) in batch.iter().zip(imported).zip(elsewhere) {
            if merged_before.is_some() {
                // An earlier merge added this message, so `arrivals` may list it. Remove it from that list,
                // so that it is not mistaken for a duplicate of another message.
                self.take_arrival(record, account, arrivals).await?;
            } else if !was_elsewhere && !self.take_arrival(record, account, arrivals).await? {
                unknown.push(record);
            }
        }
        Ok(unknown)
    }

    /// Returns whether the message was already in a mailbox or in the queue before the regions were
    /// separated. Such a message is not new mail: the former primary region has moved or copied it.
    async fn was_elsewhere(&self, record: &MessageMetadata) -> Result<bool> {
        if has_body(&mut self.database.begin(), record.body).await? {
            return Ok(true);
        }
        // This installation may have deleted the body after the separation. So also check whether, in the
        // former primary region, a message from before the separation refers to the body.
        let mut tx = self.former.database.begin();
        for owner in owners_of(&mut tx, record.body, Some(MERGED_BODY_OWNERS)).await? {
            if let Owner::Message { mailbox, uid } | Owner::Expunged { mailbox, uid } = owner
                && uid < self.mail.first_lost_uid(self.former.loss, mailbox).await?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns whether the same message has arrived here too. That happens if a backup region handed the
    /// message to the former primary region but received no acknowledgement. The backup region then sends the
    /// message again, to this installation. Removes the matching message from `arrivals`.
    async fn take_arrival(
        &self,
        record: &MessageMetadata,
        account: AccountId,
        arrivals: &mut Arrivals,
    ) -> Result<bool> {
        let Some(alike) = arrivals.get_mut(&(record.internal_date, record.size_octets)) else {
            return Ok(false);
        };
        let text = match foreign_message::hash(&self.former.mail, record).await {
            Ok(text) => text,
            // `add` counts the damaged message as failed.
            Err(error) if is_damage(&error) => return Ok(false),
            Err(error) => return Err(error),
        };
        for (position, (mailbox, uid)) in alike.iter().enumerate() {
            if foreign_message::has_text(self.mail, MailboxKey { account, mailbox: *mailbox }, *uid, text)
                .await?
            {
                alike.swap_remove(position);
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the mailbox with the same id and UIDVALIDITY as `old`, even if it has another name now. If
    /// there is none, returns the mailbox with the same name, and creates it if necessary.
    async fn ensure_mailbox(&self, old: &Mailbox, account: AccountId) -> Result<MailboxId> {
        let present = self.mail.mailboxes(account).await?;
        let same_id = present.iter().find(|mailbox| mailbox.id == old.id);
        let is_same = |mailbox: &&Mailbox| mailbox.uid_validity == old.uid_validity;
        if let Some(mailbox) =
            same_id.filter(is_same).or_else(|| present.iter().find(|mailbox| mailbox.name == old.name))
        {
            return Ok(mailbox.id);
        }
        let created = foreign_message::ensure_mailbox(self.mail, account, &old.name, None).await?;
        self.mail.set_subscribed(account, &old.name, old.subscribed).await?;
        Ok(created)
    }

    async fn add(
        &self,
        records: &[&MessageMetadata],
        account: &Account,
        mailbox: MailboxId,
        merged: &mut MergedMailbox,
    ) -> Result<()> {
        let FormerPrimary { mail, bodies, .. } = self.former;
        let mut messages = Vec::with_capacity(records.len());
        let body = CopiedBody::New(account.domain);
        let copies =
            records.iter().map(|record| foreign_message::copy(mail, bodies, record, self.bodies, body));
        let copies = stream::iter(copies.collect::<Vec<_>>()).buffered(MERGE_CONCURRENCY);
        for (record, copied) in records.iter().zip(copies.collect::<Vec<_>>().await) {
            match copied {
                Ok(message) => {
                    let id = merge_id(record);
                    messages.push(ImportedMessage {
                        copy: id,
                        source: id,
                        content: id,
                        message: Some(message),
                    });
                }
                Err(error) if is_damage(&error) => {
                    tracing::error!(account = %account.address, mailbox = %merged.name, uid = %record.uid, %error, "message of the former primary region cannot be read");
                    merged.failed += 1;
                }
                Err(error) => return Err(error),
            }
        }
        for outcome in self.mail.import(account.id, mailbox, &messages, Quota::default()).await? {
            match outcome {
                Ok(ImportOutcome::Stored) => merged.new += 1,
                Ok(ImportOutcome::Existed | ImportOutcome::TextNeeded) => merged.known += 1,
                Err(error) => {
                    tracing::error!(
                        account = %account.address, mailbox = %merged.name, %error,
                        "cannot import a message from the former primary region"
                    );
                    merged.failed += 1;
                }
            }
        }
        Ok(())
    }
}

impl MergedMailbox {
    fn of(mailbox: &Mailbox) -> Self {
        Self { name: mailbox.name.clone(), new: 0, known: 0, failed: 0 }
    }
}

/// Returns the messages for the next commit; an empty list at the end.
async fn next_batch(
    records: &mut (impl Stream<Item = Result<MessageMetadata>> + Unpin),
) -> Result<Vec<MessageMetadata>> {
    let mut batch = MessageBatch::default();
    while !batch.is_full()
        && let Some(record) = records.try_next().await?
    {
        batch.push(record);
    }
    Ok(batch.records)
}

/// Returns the import id that marks the message as merged. The id is the same no matter which node of the
/// former primary region supplies the data.
fn merge_id(record: &MessageMetadata) -> ImportId {
    let mut hasher = blake3::Hasher::new_derive_key("sterna 1 message of a former primary region");
    hasher.update(&record.account.0.to_be_bytes());
    hasher.update(&record.mailbox.0.to_be_bytes());
    hasher.update(&record.uid.get().to_be_bytes());
    hasher.update(&record.body.0);
    let mut id = [0; 16];
    hasher.finalize_xof().fill(&mut id);
    ImportId(id)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use sterna_storage_kv::{KeyRange, MemoryEngine, RangeOptions, Transaction, record_data_loss};
    use sterna_storage_stores::bodies::BodyStoreConfig;
    use sterna_storage_stores::directory::{Directory, NewAccount, NewDomain};
    use sterna_storage_stores::mailstore::{FlagChange, MailStoreConfig, NewMessage};
    use sterna_storage_types::{Flags, Secret, SystemFlag, UidSet};

    use super::*;
    use crate::migrate::InstallationDatabases;

    const KEY: [u8; 32] = [7; 32];

    struct Region {
        database: Database,
        bodies: BodyStore,
        mail: MailStore,
    }

    impl Region {
        async fn over(database: Database, folder: &Path) -> Self {
            let objects = BodyStore::local_folder(folder).await.expect("a folder");
            let config = BodyStoreConfig::default();
            let bodies = BodyStore::open(database.clone(), objects, Secret::new(KEY), config).await;
            let bodies = bodies.expect("opens");
            let mail = MailStore::new(database.clone(), bodies.clone(), MailStoreConfig::default());
            Self { database, bodies, mail }
        }

        /// Adds a message, and returns its UID.
        async fn add(&self, account: &Account, mailbox: MailboxId, text: &str) -> Uid {
            let message = NewMessage {
                body: self.bodies.write(account.domain, text.as_bytes()).await.expect("stages").into(),
                local_header: "Received: here\r\n".into(),
                summary: "summary".into(),
                flags: Flags::default(),
                internal_date: Timestamp::from_secs(1_800_000_000),
            };
            let added = self.mail.append(account.id, mailbox, vec![message], Quota::default());
            added.await.expect("appends").uids[0]
        }

        async fn mailbox(&self, account: &Account, name: &str) -> MailboxId {
            self.mail.mailbox(account.id, &name.parse().expect("a name")).await.expect("exists").id
        }

        /// Returns the texts of the messages in a mailbox.
        async fn texts(&self, account: &Account, name: &str) -> Vec<String> {
            let mailbox = self.mailbox(account, name).await;
            let mut records = std::pin::pin!(self.mail.records(account.id, mailbox, Uid::MIN..=Uid::MAX));
            let mut texts = Vec::new();
            while let Some((_, record)) = records.try_next().await.expect("lists") {
                let body = self.bodies.open_body(record.body).await.expect("opens");
                let text = body.read_all(0..body.len()).await.expect("reads");
                texts.push(String::from_utf8(text.to_vec()).expect("a text"));
            }
            texts
        }
    }

    /// Returns a database with the same content.
    async fn copy_of(database: &Database) -> Database {
        let all = KeyRange::new(vec![0], vec![0xff]);
        let pairs = database.begin().range(all, RangeOptions::SNAPSHOT).collect().await.expect("reads");
        let copy = Database::new(MemoryEngine::new());
        let write = async |tx: &mut Transaction| {
            pairs.iter().for_each(|(key, value)| tx.set(key.clone(), value.clone()));
            Ok(())
        };
        copy.run(write).await.expect("commits");
        copy
    }

    #[tokio::test]
    async fn merge_adds_each_lost_message_once() {
        let folder = tempfile::tempdir().expect("a folder");
        let south = Region::over(Database::new(MemoryEngine::new()), &folder.path().join("south")).await;
        let directory = Directory::open(south.database.clone()).await.expect("opens");
        directory.create_domain(NewDomain::named("a.example".parse().expect("a name"))).await.expect("made");
        let ann = NewAccount::at("ann@a.example".parse().expect("an address"));
        let ann = directory.create_account(ann, |id, domain| south.mail.init_account(id, domain));
        let ann = ann.await.expect("made");
        let inbox = south.mailbox(&ann, "INBOX").await;
        south.add(&ann, inbox, "deleted").await;
        let moved = south.add(&ann, inbox, "moved").await;

        // The regions are separated: north continues without the last commits of south.
        let north = Region::over(copy_of(&south.database).await, &folder.path().join("north")).await;
        // These two messages have the same date and size.
        south.add(&ann, inbox, "south alone").await;
        south.add(&ann, inbox, "handed over").await;
        let archive = south.mailbox(&ann, "Archive").await;
        let moved = UidSet::from_iter([moved]);
        south.mail.move_messages(ann.id, inbox, archive, &moved).await.expect("moves");
        let new = south.mail.create_mailbox(ann.id, &"New".parse().expect("a name"), None).await;
        south.add(&ann, new.expect("created").id, "filed").await;

        let databases =
            || InstallationDatabases { mail: south.database.clone(), config: south.database.clone() };
        let open = async || {
            let bucket = BodyStore::local_folder(folder.path().join("south")).await.expect("a folder").into();
            FormerPrimary::open(databases(), bucket, Secret::new(KEY).into(), &north.mail).await
        };
        assert!(open().await.is_err(), "there was no promotion");
        for _ in 0..2 {
            // Record the loss twice, as if an interrupted promotion had been repeated.
            record_data_loss(&north.database).await.expect("commits");
        }
        north.mail.skip_lost_ids().await.expect("skips");
        let deleted = UidSet::from_iter([Uid::MIN]);
        let flag = FlagChange::Add(Flags::system(&[SystemFlag::Deleted]));
        north.mail.store_flags(ann.id, inbox, &deleted, &flag, None).await.expect("stores");
        north.mail.expunge(ann.id, inbox, Some(&deleted)).await.expect("expunges");
        north.add(&ann, inbox, "handed over").await;

        let former = open().await.expect("opens");
        let run = async |is_dry_run| {
            let Region { database, mail, bodies } = &north;
            let progress = &|_| {};
            let merge = AccountMerge { former: &former, database, mail, bodies, is_dry_run, progress };
            let merged = merge.run(ann.id, &ann).await.expect("merges");
            merged.into_iter().map(|one| (one.name.to_string(), one.new, one.known)).collect::<Vec<_>>()
        };
        let expected = [("Archive".to_owned(), 0, 1), ("INBOX".to_owned(), 1, 1), ("New".to_owned(), 1, 0)];
        assert_eq!(run(true).await, expected);
        assert_eq!(run(false).await, expected);
        assert_eq!(north.texts(&ann, "INBOX").await, ["moved", "handed over", "south alone"]);
        assert_eq!(north.texts(&ann, "New").await, ["filed"]);
        assert!(run(false).await.iter().all(|(_, new, _)| *new == 0), "a merge can be repeated");

        let uids = north.mail.records(ann.id, inbox, Uid::MIN..=Uid::MAX).map_ok(|(uid, _)| uid);
        let uids: Vec<Uid> = uids.try_collect().await.expect("lists");
        let merged = UidSet::from_iter([uids[2]]);
        north.mail.store_flags(ann.id, inbox, &merged, &flag, None).await.expect("stores");
        north.mail.expunge(ann.id, inbox, Some(&merged)).await.expect("expunges");
        run(false).await;
        assert_eq!(north.texts(&ann, "INBOX").await, ["moved", "handed over"]);
    }
}
