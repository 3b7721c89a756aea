//! Merges an account's mail from a former primary region into this installation. Mail that the former primary
//! region accepted after the two regions were separated is added as new messages, and stays deleted or withheld
//! if it was there. Repeating the merge creates no duplicates, because the transaction that adds a message also
//! records the message's import id.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use bytes::Bytes;
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt, stream};
use sterna_storage_bodies::BodyStore;
use sterna_storage_kv::Database;
use sterna_storage_mail::mailstore::{
    BodyRef, BodySource, CopyOrigin, ImportOutcome, MailStore, Mailbox, MailboxName, MergedCopy, MergedTwin,
    MessageMetadata, NewMessage, Quota, RetainedCopy, RetainedMailbox, SpecialUse, WithheldMessage,
};
use sterna_storage_types::{
    AccountId, BodyId, DomainId, Error, ImportId, MailboxId, MailboxKey, Result, Timestamp, Uid, boxed,
};

use super::former::FormerPrimary;
use super::twins::Twins;
use crate::backup::foreign_message::{MessageBatch, is_damage};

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
    /// Those of the known messages that the former region shows, and that stay hidden or purged here. A dry run does
    /// not count them.
    pub disputed: u64,
    /// The unshared mailbox that has taken the messages, because the one with their name has further readers here.
    pub substitute: Option<MailboxName>,
    /// The dates of the messages that both regions have delivered, and that lack their snooze, their keywords
    /// or their rescue from Trash or Junk here.
    pub incomplete: Vec<Timestamp>,
}

/// A mailbox of the former primary region, while it is merged.
struct MailboxMerge {
    old: RetainedMailbox,
    /// The first UID from after the separation.
    first: Uid,
    /// The account that gets the messages, and its domain.
    account: AccountId,
    domain: DomainId,
    /// The mailbox that gets them, once it is needed.
    target: Option<MailboxId>,
    /// Whether it is in Trash or Junk only here, and so counts as deleted here.
    is_discarded: bool,
    merged: MergedMailbox,
    /// The notes of the account's invitations that the former region has not applied, by their bodies.
    invitations: Arc<HashMap<BodyId, (Timestamp, Bytes)>>,
}

impl MailboxMerge {
    /// Returns whether a mailbox here is this very one. In two accounts, equal ids mean nothing.
    fn is_same(&self, own: &Mailbox) -> bool {
        let old = &self.old.mailbox;
        !self.is_discarded
            && self.old.account == self.account
            && own.id == old.id
            && own.uid_validity == old.uid_validity
    }
}

#[boxed]
impl AccountMerge<'_> {
    /// Counts the messages that an account received only in the former primary region.
    pub(super) async fn count(&self, old: AccountId) -> Result<u64> {
        let former = &self.former.mail;
        let mut count = 0;
        for mailbox in former.retained_mailboxes(old).await? {
            let first = self.mail.first_lost_uid(self.former.loss, mailbox.key()).await?;
            let mut copies =
                former.shown_copies(&mailbox, first).chain(former.hidden_copies(&mailbox, first));
            while copies.try_next().await?.is_some() {
                count += 1;
            }
        }
        Ok(count)
    }

    /// Merges the mail of the former primary region's account `old` into `account`, which is in `domain` and may
    /// be closed. Returns the mailboxes that had received messages. Quotas are ignored.
    pub async fn run(
        &self,
        old: AccountId,
        account: AccountId,
        domain: DomainId,
    ) -> Result<Vec<MergedMailbox>> {
        let former = &self.former.mail;
        let mut twins = Twins::read(self.former, self.mail, account).await?;
        // An error in calendars must not hold up mail. `merge_groupware` reports it.
        let invitations = Arc::new(self.former.groupware.waiting_invitations(old).await.unwrap_or_default());
        let mut discarded = Vec::new();
        if old == account {
            discarded = self.mail.discarded_mailboxes(account, &self.former.database).await?;
        }
        let mut mailboxes = Vec::new();
        for old in former.retained_mailboxes(old).await? {
            let first = self.mail.first_lost_uid(self.former.loss, old.key()).await?;
            let merged = MergedMailbox {
                name: old.mailbox.name.clone(),
                new: 0,
                known: 0,
                failed: 0,
                disputed: 0,
                substitute: None,
                incomplete: Vec::new(),
            };
            let invitations = invitations.clone();
            let is_discarded = discarded.contains(&old.mailbox.id);
            mailboxes.push(MailboxMerge {
                old,
                first,
                account,
                domain,
                target: None,
                is_discarded,
                merged,
                invitations,
            });
        }
        // Hidden copies come last. If one took the twin of a shown copy, the user would see the message twice.
        for is_hidden in [false, true] {
            for mailbox in &mut mailboxes {
                let copies = match is_hidden {
                    false => former.shown_copies(&mailbox.old, mailbox.first),
                    true => former.hidden_copies(&mailbox.old, mailbox.first),
                };
                Box::pin(self.merge_copies(copies.fuse().boxed(), mailbox, &mut twins)).await?;
            }
        }
        if old == account && !self.is_dry_run {
            self.mail
                .merge_new_own_seen(&self.former.database, self.former.loss, account, &twins.bodies)
                .await?;
        }
        mailboxes.retain(|MailboxMerge { merged, .. }| merged.new + merged.known + merged.failed > 0);
        // A repeated merge adds no message, and must report the substitutes too.
        let present = self.mail.mailboxes(account).await?;
        for mailbox in &mut mailboxes {
            if !present.iter().any(|own| mailbox.is_same(own)) {
                let name = mailbox.old.substitute_name(1)?;
                mailbox.merged.substitute = present.iter().any(|own| own.name == name).then_some(name);
            }
        }
        Ok(mailboxes.into_iter().map(|mailbox| mailbox.merged).collect())
    }

    async fn merge_copies(
        &self,
        mut copies: BoxStream<'static, Result<RetainedCopy>>,
        mailbox: &mut MailboxMerge,
        twins: &mut Twins<'_>,
    ) -> Result<()> {
        loop {
            let batch = next_batch(&mut copies).await?;
            let compared = batch.len() as u64;
            if batch.is_empty() {
                return Ok(());
            }
            let new = self.unknown(batch, mailbox, twins).await?;
            mailbox.merged.known += compared - new.len() as u64;
            (self.progress)(compared);
            if self.is_dry_run || new.is_empty() {
                mailbox.merged.new += new.len() as u64;
            } else {
                Box::pin(self.add(&new, mailbox, twins)).await?;
            }
        }
    }

    /// Returns the copies in `batch` that this installation does not have and never had. Repeats the restores of
    /// older messages, and the changes of messages that have arrived in both regions.
    async fn unknown(
        &self,
        batch: Vec<RetainedCopy>,
        mailbox: &mut MailboxMerge,
        twins: &mut Twins<'_>,
    ) -> Result<Vec<RetainedCopy>> {
        let account = mailbox.account;
        let former = &self.former.mail;
        let separation = self.former.separation();
        let ids: Vec<_> = batch.iter().map(|copy| merge_id(&copy.record)).collect();
        let lookups: Vec<_> = batch
            .iter()
            .map(|copy| self.mail.origin_of(former, &separation, &copy.record, account))
            .collect();
        let origins: Vec<CopyOrigin> =
            stream::iter(lookups).buffered(MERGE_CONCURRENCY).try_collect().await?;
        let imported = self.mail.imported(account, &ids).await?;
        let mut unknown = Vec::new();
        let mut matched = Vec::new();
        for (at, copy) in batch.into_iter().enumerate() {
            if imported[at].is_some() {
                // The copy that an earlier merge has added must not be mistaken for the twin of another one.
                twins.take(&copy.record).await?;
                if imported[at] == Some(MergedTwin::INCOMPLETE) {
                    mailbox.merged.incomplete.push(copy.record.internal_date);
                }
                continue;
            }
            match origins[at] {
                CopyOrigin::New => match twins.take(&copy.record).await? {
                    Some(body) => matched.extend(self.merge_twin(&copy, body, mailbox).await?),
                    None => unknown.push(copy),
                },
                _ if copy.hidden.is_some() || self.is_dry_run => {}
                CopyOrigin::Delivered => {
                    matched.extend(self.merge_twin(&copy, copy.record.body, mailbox).await?);
                }
                CopyOrigin::Restored(from, uid) => {
                    let to = self.target(mailbox).await?;
                    match self.mail.restore(from, &[uid], to, Quota::default()).await {
                        Ok(_) => matched.push(ids[at]),
                        // The account is closed.
                        Err(Error::NotFound(_)) => mailbox.merged.disputed += 1,
                        Err(error) => return Err(error),
                    }
                }
                CopyOrigin::Known => matched.push(ids[at]),
                CopyOrigin::Disputed => mailbox.merged.disputed += 1,
            }
        }
        if !matched.is_empty() && !self.is_dry_run {
            // The copies here may be purged before the merge is repeated.
            self.mail.mark_merged(account, &matched).await?;
        }
        Ok(unknown)
    }

    /// Applies the changes of a shown copy to its twin, the message here with `body`. Returns the copy's id if the
    /// caller must mark it as merged.
    async fn merge_twin(
        &self,
        copy: &RetainedCopy,
        body: BodyId,
        mailbox: &mut MailboxMerge,
    ) -> Result<Option<ImportId>> {
        let id = merge_id(&copy.record);
        if self.is_dry_run || copy.hidden.is_some() {
            return Ok(Some(id));
        }
        let account = mailbox.account;
        let special_use = mailbox.old.mailbox.special_use;
        let mut target = self.snooze_target(mailbox).await?;
        if target.is_none() {
            let present = self.mail.mailboxes(account).await?;
            let same = present.iter().find(|own| mailbox.is_same(own) && own.special_use == special_use);
            target = same.map(|own| own.id);
        }
        let twin = MergedTwin {
            record: &copy.record,
            id,
            account,
            domain: mailbox.domain,
            body,
            mailbox: target,
            is_in_snoozed: special_use == Some(SpecialUse::Snoozed),
        };
        if self.mail.merge_twin(&self.former.mail, twin).await? {
            mailbox.merged.incomplete.push(copy.record.internal_date);
            return Ok(None);
        }
        Ok(Some(id))
    }

    /// Returns the mailbox for snoozed mail, if the former mailbox is one too, and may give it its messages.
    async fn snooze_target(&self, mailbox: &MailboxMerge) -> Result<Option<MailboxId>> {
        let old = &mailbox.old;
        if old.mailbox.special_use != Some(SpecialUse::Snoozed) || old.deleted.is_some() {
            return Ok(None);
        }
        self.mail.snooze_target(mailbox.account, &self.former.database, old.account, &old.mailbox.name).await
    }

    /// Returns the mailbox with the same id and UIDVALIDITY as the former one, even if it has another name now.
    /// If there is none, returns the mailbox with the same name, and creates it if necessary. The messages of a
    /// deleted mailbox are hidden, so INBOX takes them in place of a new mailbox. Snoozed messages go to the mailbox for
    /// snoozed mail, whatever its name. Only the same mailbox may have readers that the former one lacks.
    async fn target(&self, mailbox: &mut MailboxMerge) -> Result<MailboxId> {
        if let Some(target) = mailbox.target {
            return Ok(target);
        }
        if let Some(target) = self.snooze_target(mailbox).await? {
            mailbox.target = Some(target);
            return Ok(target);
        }
        let account = mailbox.account;
        let old = &mailbox.old.mailbox;
        let present = self.mail.mailboxes(account).await?;
        let target = if let Some(same) = present.iter().find(|own| mailbox.is_same(own)) {
            same.id
        } else {
            let is_gone = mailbox.old.deleted.is_some() && present.iter().all(|own| own.name != old.name);
            let name = if is_gone { MailboxName::inbox() } else { old.name.clone() };
            self.mail.merge_target(account, &name, &self.former.database, &mailbox.old).await?
        };
        mailbox.target = Some(target);
        Ok(target)
    }

    async fn add(
        &self,
        copies: &[RetainedCopy],
        mailbox: &mut MailboxMerge,
        twins: &mut Twins<'_>,
    ) -> Result<()> {
        let account = mailbox.account;
        let target = MailboxKey { account, mailbox: self.target(mailbox).await? };
        let bodies = self.new_bodies(copies, mailbox.domain).await?;
        let merged = &mut mailbox.merged;
        let mut prepared = Vec::with_capacity(copies.len());
        let mut sources = Vec::with_capacity(copies.len());
        for copy in copies {
            let one = match bodies[&copy.record.body].clone() {
                Ok(body) => self.prepare(copy, body, account).await,
                Err(error) => Err(error),
            };
            match one {
                Ok(one) => {
                    let invitation = mailbox.invitations.get(&copy.record.body).cloned();
                    sources.push((copy, one.fingerprint));
                    prepared.push(MergedCopy { invitation, ..one });
                }
                Err(error) if is_damage(&error) => {
                    let uid = copy.record.uid;
                    // Meaning: a merge leaves the message out, and counts it as failed.
                    // Remedy: see `error`, and the report of the merge.
                    tracing::error!(%account, mailbox = %merged.name, %uid, %error, "message of the former primary region cannot be read");
                    merged.failed += 1;
                }
                Err(error) => return Err(error),
            }
        }
        let outcomes = self.mail.add_merged(target, &prepared).await?;
        let mut existing = Vec::new();
        for (outcome, source) in outcomes.into_iter().zip(sources) {
            match outcome {
                Ok(ImportOutcome::Stored) => merged.new += 1,
                Ok(ImportOutcome::Existed | ImportOutcome::TextNeeded) => {
                    merged.known += 1;
                    existing.push(source);
                }
                Err(error) => {
                    // Meaning: a merge leaves the message out, and counts it as failed.
                    // Remedy: see `error`, and the report of the merge.
                    tracing::error!(
                        %account, mailbox = %merged.name, %error,
                        "cannot import a message from the former primary region"
                    );
                    merged.failed += 1;
                }
            }
        }
        // The queue has delivered these here, maybe after the search for twins.
        let mut matched = Vec::new();
        for (copy, fingerprint) in existing {
            if let Some(fingerprint) = fingerprint
                && let Some(body) = self.mail.first_body(fingerprint).await?
            {
                twins.bodies.entry(copy.record.body).or_insert(body);
                matched.extend(self.merge_twin(copy, body, mailbox).await?);
            } else {
                matched.push(merge_id(&copy.record));
            }
        }
        if !matched.is_empty() {
            self.mail.mark_merged(account, &matched).await?;
        }
        Ok(())
    }

    /// Returns a body of this installation for each body of the copies.
    async fn new_bodies(
        &self,
        copies: &[RetainedCopy],
        domain: DomainId,
    ) -> Result<HashMap<BodyId, Result<BodySource>>> {
        let mut old = BTreeMap::new();
        for RetainedCopy { record, .. } in copies {
            old.insert(record.body, record.size_octets.saturating_sub(record.local_header_octets.into()));
        }
        let writes: Vec<_> = old.iter().map(|(id, size)| self.new_body(*id, *size, domain)).collect();
        let written: Vec<_> = stream::iter(writes).buffered(MERGE_CONCURRENCY).collect().await;
        Ok(old.into_keys().zip(written).collect())
    }

    /// Returns the body that an earlier copy has got, so that all copies remain one message. Otherwise writes it.
    async fn new_body(&self, old: BodyId, size: u64, domain: DomainId) -> Result<BodySource> {
        match self.mail.merged_body(old, domain).await? {
            Some(id) => Ok(BodyRef { id, size }.into()),
            None => Ok(self.former.copy_body(old, self.bodies, domain).await?.into()),
        }
    }

    async fn prepare(&self, copy: &RetainedCopy, body: BodySource, account: AccountId) -> Result<MergedCopy> {
        let RetainedCopy { record, hidden } = copy;
        let former = &self.former.mail;
        let summary = former.summary_with_expunged(record.account, record.mailbox, record.uid).await?;
        let message = NewMessage {
            body,
            local_header: former.local_header(record).await?,
            summary: summary.unwrap_or_default(),
            flags: record.flags.clone(),
            internal_date: record.internal_date,
        };
        let (mut fingerprint, mut former_first_body) = (None, None);
        // Only delivered copies have a local header.
        if !message.local_header.is_empty() {
            let text = match message.fingerprint_octets() {
                0 => Bytes::new(),
                octets => self.former.read_front(record.body, self.bodies, octets).await?,
            };
            let own = message.fingerprint(account, &text);
            fingerprint = Some(own);
            former_first_body = former.first_body(own).await?;
        }
        // The time until the merge does not count: nobody could restore or release the copy then.
        let shift = self.database.now().await?.since(self.former.now());
        let is_quarantined = hidden.is_some_and(|hidden| hidden.is_quarantined());
        let listed = self.former.quarantine.get(&record.body).filter(|_| is_quarantined).cloned();
        Ok(MergedCopy {
            id: merge_id(record),
            former_body: record.body,
            message,
            is_spared: record.is_spared,
            fingerprint,
            former_first_body,
            hidden: hidden.map(|hidden| hidden.shifted(shift)),
            quarantine: listed.map(|(id, listed)| {
                let since = listed.since.plus(shift);
                (id, WithheldMessage { since, expires: listed.expires.plus(shift), ..listed })
            }),
            invitation: None,
        })
    }
}

/// Returns the copies for the next commit; an empty list at the end.
async fn next_batch(copies: &mut BoxStream<'static, Result<RetainedCopy>>) -> Result<Vec<RetainedCopy>> {
    let mut batch = MessageBatch::default();
    let mut states = Vec::new();
    while !batch.is_full()
        && let Some(copy) = copies.try_next().await?
    {
        batch.push(copy.record);
        states.push(copy.hidden);
    }
    Ok(batch
        .records
        .into_iter()
        .zip(states)
        .map(|(record, hidden)| RetainedCopy { record, hidden })
        .collect())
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
    use std::time::Duration;

    use sterna_storage_auxiliary::spam::{Learner, SpamStore};
    use sterna_storage_bodies::BodyStoreConfig;
    use sterna_storage_directory::{
        Account, Directory, FilterScript, Link, LinkEdit, Linked, NewAccount, NewDomain,
    };
    use sterna_storage_groupware::{
        CollectionKind, CollectionSettings, Components, GroupwareStore, Lane, NoMeetings,
    };
    use sterna_storage_kv::{KeyRange, MemoryEngine, RangeOptions, Transaction, record_data_loss};
    use sterna_storage_mail::mailstore::{
        AclChange, Arrival, Delivery, ExpiryTime, FlagChange, Grantee, INVITATION_NOTES, ImportedMessage,
        KEYWORDS_PER_MESSAGE, MailStoreConfig, MailboxTarget, NamedAddress, Quarantine, Rights, RightsChange,
        StoreFlags, StoredIdentity,
    };
    use sterna_storage_types::{Flags, OperationId, QueueId, Secret, SystemFlag, UidSet};

    use super::*;
    use crate::migrate::InstallationDatabases;
    use crate::standby::merge_accounts::MergedAccounts;
    use crate::standby::merge_groupware::merge_groupware;
    use crate::standby::merge_new_accounts::NewAccountsMerge;

    const KEY: [u8; 32] = [7; 32];

    struct Region {
        database: Database,
        bodies: BodyStore,
        mail: MailStore,
    }

    impl Region {
        async fn over(database: Database, folder: &Path) -> Self {
            Self::with(database, folder, BodyStoreConfig::default()).await
        }

        async fn with(database: Database, folder: &Path, config: BodyStoreConfig) -> Self {
            let objects = BodyStore::local_folder(folder).await.expect("a folder");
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

        async fn create_ann(&self) -> Account {
            let directory = Directory::open(self.database.clone()).await.expect("opens");
            let domain = NewDomain::named("a.example".parse().expect("a name"));
            directory.create_domain(domain).await.expect("made");
            let ann = NewAccount::at("ann@a.example".parse().expect("an address"));
            let ann = directory.create_account(ann, |id, domain| self.mail.init_account(id, domain));
            Account::clone(&ann.await.expect("made"))
        }

        /// Creates an account with an id that the other region does not use.
        async fn create_eve(&self) -> (Directory, Account) {
            let directory = Directory::open(self.database.clone()).await.expect("opens");
            directory.skip_lost_ids().await.expect("skips");
            let address = "eve@a.example".parse().expect("an address");
            let eve = NewAccount { name: "Eve Lee".into(), ..NewAccount::at(address) };
            let eve = directory.create_account(eve, |id, domain| self.mail.init_account(id, domain)).await;
            (directory, Account::clone(&eve.expect("made")))
        }

        async fn open_former(&self, former: &Self, folder: &Path) -> FormerPrimary {
            let databases =
                InstallationDatabases { mail: former.database.clone(), config: former.database.clone() };
            let bucket = BodyStore::local_folder(folder).await.expect("a folder").into();
            FormerPrimary::open(databases, bucket, Secret::new(KEY).into(), &self.mail).await.expect("opens")
        }

        async fn merge_all(&self, former: &Self, folder: &Path) -> MergedAccounts {
            let Self { database, mail, bodies } = self;
            let former = &self.open_former(former, folder).await;
            let merge = AccountMerge { former, database, mail, bodies, is_dry_run: false, progress: &|_| {} };
            merge.run_all(&Directory::open(database.clone()).await.expect("opens")).await.expect("merges")
        }

        async fn promote(&self) {
            record_data_loss(&self.database).await.expect("commits");
            self.mail.record_state_at_loss().await.expect("commits");
            self.mail.skip_lost_ids().await.expect("skips");
        }

        /// Merges an account of `former`, whose bodies are in `folder`. Returns the added and the failed messages.
        async fn merge(&self, former: &Self, folder: &Path, account: &Account) -> [u64; 2] {
            let merged = self.merged_mailboxes(former, folder, account).await;
            [merged.iter().map(|one| one.new).sum(), merged.iter().map(|one| one.failed).sum()]
        }

        async fn merged_mailboxes(
            &self,
            former: &Self,
            folder: &Path,
            account: &Account,
        ) -> Vec<MergedMailbox> {
            let Self { database, mail, bodies } = self;
            let databases =
                InstallationDatabases { mail: former.database.clone(), config: former.database.clone() };
            let bucket = BodyStore::local_folder(folder).await.expect("a folder").into();
            let former = FormerPrimary::open(databases, bucket, Secret::new(KEY).into(), mail).await;
            let former = &former.expect("opens");
            let merge = AccountMerge { former, database, mail, bodies, is_dry_run: false, progress: &|_| {} };
            merge.run(account.id, account.id, account.domain).await.expect("merges")
        }

        async fn mailbox(&self, account: &Account, name: &str) -> MailboxId {
            self.mail.mailbox(account.id, &name.parse().expect("a name")).await.expect("exists").id
        }

        async fn delete(&self, account: &Account, mailbox: MailboxId, uid: Uid) {
            let uids = UidSet::from_iter([uid]);
            let flag = FlagChange::Add(Flags::system(&[SystemFlag::Deleted]));
            self.mail.store_flags(account.id, mailbox, &uids, &flag, None).await.expect("stores");
            self.mail.expunge(account.id, mailbox, Some(&uids)).await.expect("expunges");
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
    async fn upload_during_separation_survives_only_if_kept() {
        for (is_kept, expected) in [(true, [1, 0]), (false, [0, 1])] {
            let folder = tempfile::tempdir().expect("a folder");
            let south = Region::over(Database::new(MemoryEngine::new()), folder.path()).await;
            let ann = south.create_ann().await;
            let inbox = south.mailbox(&ann, "INBOX").await;
            let body = south.bodies.write(ann.domain, &vec![b'x'; 300 << 10]).await.expect("uploads");
            // Both regions use one bucket, and north knows only that the upload has begun.
            let config = BodyStoreConfig { upload_timeout: Duration::ZERO, ..BodyStoreConfig::default() };
            let north = Region::with(copy_of(&south.database).await, folder.path(), config).await;
            let message = NewMessage {
                body: body.into(),
                local_header: "".into(),
                summary: "".into(),
                flags: Flags::default(),
                internal_date: Timestamp::from_secs(1_800_000_000),
            };
            south.mail.append(ann.id, inbox, vec![message], Quota::default()).await.expect("appends");
            north.promote().await;
            if is_kept {
                north.bodies.keep_lost_uploads().await.expect("commits");
            }
            // The copied clock may be behind the time of the upload.
            let begun = south.database.now().await.expect("reads");
            while north.database.now().await.expect("reads") < begun {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
            // The first run abandons the upload, and the second deletes its object.
            for _ in 0..2 {
                north.bodies.run_gc().await.expect("collects");
            }
            let north = Region::over(north.database, folder.path()).await;
            assert_eq!(north.merge(&south, folder.path(), &ann).await, expected);
        }
    }

    #[tokio::test]
    async fn calendar_of_gap_waits_for_its_account() {
        let folder = tempfile::tempdir().expect("a folder");
        let south = Region::over(Database::new(MemoryEngine::new()), folder.path()).await;
        let north = Region::over(copy_of(&south.database).await, folder.path()).await;
        let [there, here] =
            [&south, &north].map(|one| GroupwareStore::new(one.mail.clone(), Secret::new(KEY).into()));
        let old = south.create_ann().await.id;
        let settings = CollectionSettings {
            name: "work".into(),
            components: Components::EVENT,
            is_default: true,
            properties: BTreeMap::new(),
        };
        let edit = there.edit();
        let create = edit
            .run(async |tx| edit.open(tx, old).await?.create_collection(CollectionKind::Calendar, &settings));
        create.await.expect("commits");
        north.promote().await;
        let merge = async |is_dry_run| {
            let databases =
                InstallationDatabases { mail: south.database.clone(), config: south.database.clone() };
            let bucket = BodyStore::local_folder(folder.path()).await.expect("a folder").into();
            let former = FormerPrimary::open(databases, bucket, Secret::new(KEY).into(), &north.mail).await;
            let directory = Directory::open(north.database.clone()).await.expect("opens");
            merge_groupware(&former.expect("opens"), &here, &directory, &NoMeetings, is_dry_run)
                .await
                .expect("merges")
        };
        assert_eq!(merge(false).await[0].object, "calendars and contacts of ann@a.example");
        let ann = north.create_ann().await.id;
        for is_dry_run in [true, false] {
            assert_eq!(merge(is_dry_run).await, []);
            assert_eq!(here.is_used(ann).await.expect("reads"), !is_dry_run);
        }
    }

    #[tokio::test]
    async fn waiting_invitations_follow_their_merged_messages() {
        let folder = tempfile::tempdir().expect("a folder");
        let south = Region::over(Database::new(MemoryEngine::new()), folder.path()).await;
        let ann = south.create_ann().await;
        let north = Region::over(copy_of(&south.database).await, folder.path()).await;
        let [there, here] =
            [&south, &north].map(|one| GroupwareStore::new(one.mail.clone(), Secret::new(KEY).into()));
        let inbox = south.mailbox(&ann, "INBOX").await;
        let mut uids = Vec::new();
        for (second, note) in (1..).zip(["done", "claimed", "moved"]) {
            let uid = south.add(&ann, inbox, note).await;
            let mut tx = south.database.begin();
            INVITATION_NOTES.at(ann.id, Timestamp::from_secs(second), inbox, uid).set(&mut tx, &note.into());
            tx.commit().await.expect("commits");
            uids.push(uid);
        }
        let done = there.claim(ann.id, Lane::Incoming).await.expect("claims").expect("a task");
        there.finish_task(&done).await.expect("finishes");
        there.claim(ann.id, Lane::Incoming).await.expect("claims").expect("a task");
        let archive = south.mailbox(&ann, "Archive").await;
        south.mail.move_messages(ann.id, inbox, archive, &UidSet::from_iter([uids[2]])).await.expect("moves");
        north.promote().await;
        for expected in [&["claimed", "moved"][..], &[]] {
            north.merge(&south, folder.path(), &ann).await;
            let mut notes = Vec::new();
            while let Some(task) = here.claim(ann.id, Lane::Incoming).await.expect("claims") {
                let (mailbox, uid) = task.message.expect("has a message");
                let record = north.mail.record_with_expunged(ann.id, mailbox, uid).await.expect("exists");
                let body = north.bodies.open_body(record.body).await.expect("opens");
                assert_eq!(body.read_all(0..body.len()).await.expect("reads"), task.payload);
                here.finish_task(&task).await.expect("finishes");
                notes.push(task.payload);
            }
            assert_eq!(notes, expected);
        }
    }

    #[tokio::test]
    async fn requests_for_release_follow_former_region() {
        let folder = tempfile::tempdir().expect("a folder");
        let south = Region::over(Database::new(MemoryEngine::new()), folder.path()).await;
        let ann = south.create_ann().await;
        let withhold = async |text: &str| {
            let id = QueueId::new(Timestamp::now());
            let message = NewMessage {
                body: south.bodies.write(ann.domain, text.as_bytes()).await.expect("stages").into(),
                local_header: "".into(),
                summary: "summary".into(),
                flags: Flags::default(),
                internal_date: Timestamp::from_secs(1_800_000_000),
            };
            let quarantine =
                Some(Quarantine { reason: "test".into(), retention: Duration::from_secs(86_400) });
            let delivery = Delivery {
                operation: OperationId::random(),
                account: ann.id,
                target: MailboxTarget::Inbox,
                message,
                limits: Quota::default(),
                arrival: Some(Arrival { id, is_queued: true, quarantine, source: None, invitation: None }),
            };
            south.mail.deliver(delivery).await.expect("delivers");
            id
        };
        let older = withhold("older").await;
        let declined = withhold("declined").await;
        south.mail.request_release(ann.id, declined).await.expect("commits");
        let north = Region::over(copy_of(&south.database).await, folder.path()).await;
        let open = south.mail.release_requests(ann.domain, None, 10).await.expect("lists");
        south.mail.decline_requests(&open).await.expect("commits");
        let newer = withhold("the newest").await;
        for id in [older, newer] {
            south.mail.request_release(ann.id, id).await.expect("commits");
        }
        north.promote().await;

        let Region { database, mail, bodies } = &north;
        let databases =
            InstallationDatabases { mail: south.database.clone(), config: south.database.clone() };
        let bucket = BodyStore::local_folder(folder.path()).await.expect("a folder").into();
        let former = FormerPrimary::open(databases, bucket, Secret::new(KEY).into(), mail).await;
        let former = &former.expect("opens");
        mail.merge_arrivals(former.mail()).await.expect("merges");
        let merge = AccountMerge { former, database, mail, bodies, is_dry_run: false, progress: &|_| {} };
        merge.run_all(&Directory::open(database.clone()).await.expect("opens")).await.expect("merges");
        let open = mail.release_requests(ann.domain, None, 10).await.expect("lists");
        let ids: Vec<_> = open.iter().map(|request| request.id).collect();
        assert!(ids.len() == 2 && ids.contains(&older) && ids.contains(&newer), "{ids:?}");
    }

    #[tokio::test]
    async fn account_created_again_gets_no_forward_or_share() {
        let script = |name: &str, text: &str| FilterScript { name: name.into(), text: text.into() };
        let create_eve = async |region: &Region| {
            let (directory, eve) = region.create_eve().await;
            (directory, eve.id)
        };
        for including in [None, Some("account"), Some("domain")] {
            let is_included = including.is_some();
            let folder = tempfile::tempdir().expect("a folder");
            let south = Region::over(Database::new(MemoryEngine::new()), folder.path()).await;
            let ann = south.create_ann().await;
            let north = Region::over(copy_of(&south.database).await, folder.path()).await;
            let (directory, old) = create_eve(&south).await;
            directory.put_script(old, &script("extra", "redirect \"bob@b.example\";")).await.expect("stored");
            directory.activate_script(old, Some("extra")).await.expect("commits");
            let bcc = Some(vec![NamedAddress { name: None, email: "bob@b.example".into() }]);
            let signed = StoredIdentity { text_signature: "Eve".into(), ..StoredIdentity::default() };
            let identity = StoredIdentity { bcc, ..signed.clone() };
            south.mail.change_identity(old, [1; 8], |_| Ok(Some(identity.clone()))).await.expect("stored");
            for (owner, user) in [(old, ann.id), (ann.id, old)] {
                let rights = RightsChange::Add(Rights::ALL);
                let share = AclChange { grantee: Grantee::Account(user), is_negative: false, rights };
                south.mail.change_acl(owner, &MailboxName::inbox(), share).await.expect("shared");
            }
            north.promote().await;
            let (directory, eve) = create_eve(&north).await;
            let own = script("own", "require \"include\"; include :optional \"extra\";");
            if including == Some("domain") {
                directory.put_script(ann.domain, &own).await.expect("stored");
            } else if is_included {
                directory.put_script(eve, &own).await.expect("stored");
                directory.activate_script(eve, Some("own")).await.expect("commits");
            }

            let Region { database, mail, .. } = &north;
            let databases =
                InstallationDatabases { mail: south.database.clone(), config: south.database.clone() };
            let bucket = BodyStore::local_folder(folder.path()).await.expect("a folder").into();
            let former = FormerPrimary::open(databases, bucket, Secret::new(KEY).into(), mail).await;
            let former = &former.expect("opens");
            let spam = &SpamStore::new(database.clone(), database.clone(), Secret::new(KEY).into());
            let merge = NewAccountsMerge { former, mail, directory: &directory, spam };
            let left = merge.run().await.expect("merges").unmerged;
            let objects: Vec<_> = left.iter().map(|line| line.object.as_str()).collect();
            let mut expected =
                vec!["Reply-To and Bcc of eve@a.example", "choice of the active script of eve@a.example"];
            expected.extend(is_included.then_some("script \"extra\" of eve@a.example"));
            assert_eq!(objects, expected);
            let scripts = directory.script_set(eve).await.expect("reads");
            assert_eq!(scripts.active.as_deref(), (including == Some("account")).then_some("own"));
            assert_eq!(scripts.scripts.contains_key("extra"), !is_included);
            assert_eq!(mail.identity(eve, [1; 8]).await.expect("reads"), Some(signed));
            for user in [ann.id, eve] {
                assert!(mail.accounts_shared_with(user).await.expect("reads").is_empty());
            }

            // A repeated merge does not bring back what was deleted here.
            mail.change_identity(eve, [1; 8], |_| Ok(None)).await.expect("deleted");
            merge.run().await.expect("merges");
            assert_eq!(mail.identity(eve, [1; 8]).await.expect("reads"), None);
        }
    }

    #[tokio::test]
    async fn mail_of_gap_gets_no_new_readers() {
        let name = |text: &str| text.parse::<MailboxName>().expect("a name");
        let folder = tempfile::tempdir().expect("a folder");
        let south = Region::over(Database::new(MemoryEngine::new()), folder.path()).await;
        let ann = south.create_ann().await;
        let north = Region::over(copy_of(&south.database).await, folder.path()).await;
        south.add(&ann, south.mailbox(&ann, "INBOX").await, "delivered").await;
        for text in ["Plans", "INBOX/New"] {
            let created = south.mail.create_mailbox(ann.id, &name(text), None).await.expect("created");
            south.add(&ann, created.id, text).await;
        }
        north.promote().await;
        north.mail.create_mailbox(ann.id, &name("Plans"), None).await.expect("created");
        for text in ["Plans", "INBOX"] {
            let rights = RightsChange::Add(Rights::READ);
            let share = AclChange { grantee: Grantee::Domain, is_negative: false, rights };
            north.mail.change_acl(ann.id, &name(text), share).await.expect("shared");
        }
        for _ in 0..2 {
            let left = north.merge_all(&south, folder.path()).await.unmerged;
            assert!(left.len() == 1 && left[0].object == "folder Plans of ann@a.example", "{left:?}");
        }
        assert_eq!(north.texts(&ann, "INBOX").await, ["delivered"]);
        assert!(north.texts(&ann, "Plans").await.is_empty());
        for (mailbox, text) in [("Plans (merged)", "Plans"), ("INBOX/New", "INBOX/New")] {
            assert_eq!(north.texts(&ann, mailbox).await, [text]);
            let acl = north.mail.acl(ann.id, Some(&name(mailbox))).await.expect("reads");
            assert!(acl.entries().is_empty(), "{mailbox}");
        }
    }

    #[tokio::test]
    async fn folder_discarded_here_gets_no_new_mail() {
        let name = |text: &str| text.parse::<MailboxName>().expect("a name");
        let folder = tempfile::tempdir().expect("a folder");
        let south = Region::over(Database::new(MemoryEngine::new()), folder.path()).await;
        let ann = south.create_ann().await;
        let folders = ["X", "X/Kid", "Trash/Old"];
        for text in folders {
            south.mail.create_mailbox(ann.id, &name(text), None).await.expect("created");
        }
        let north = Region::over(copy_of(&south.database).await, folder.path()).await;
        for text in folders {
            south.add(&ann, south.mailbox(&ann, text).await, text).await;
        }
        north.promote().await;
        for (from, to) in [("X", "Trash/X"), ("Trash/Old", "Trash/Older")] {
            north.mail.rename_mailbox(ann.id, &name(from), &name(to)).await.expect("renamed");
        }
        for _ in 0..2 {
            north.merge_all(&south, folder.path()).await;
            assert!(north.texts(&ann, "Trash/X").await.is_empty());
            for (mailbox, text) in [("X", "X"), ("X/Kid", "X/Kid"), ("Trash/Older", "Trash/Old")] {
                assert_eq!(north.texts(&ann, mailbox).await, [text]);
            }
        }
    }

    #[tokio::test]
    async fn account_of_another_person_gets_no_mail() {
        // The id of a SCIM user differs in each region.
        for (source, id, data, is_same) in [
            ("ldap", "one", "other", true),
            ("ldap", "other", "one", false),
            ("scim:a.example", "other", "one", true),
            ("scim:a.example", "other", "other", false),
        ] {
            let create = async |region: &Region, id: &str, data: &str| {
                let (directory, eve) = region.create_eve().await;
                let link = Link {
                    source: source.into(),
                    id: id.into(),
                    object: Linked::Account(eve.id),
                    aliases: Vec::new(),
                    is_active: true,
                    is_gone: false,
                    has_suspended: false,
                    data: data.into(),
                    given_details: 0,
                };
                directory.edit_links(&[LinkEdit::new(None, link)]).await.expect("linked");
                eve
            };
            let folder = tempfile::tempdir().expect("a folder");
            let south = Region::over(Database::new(MemoryEngine::new()), folder.path()).await;
            south.create_ann().await;
            let north = Region::over(copy_of(&south.database).await, folder.path()).await;
            let old = create(&south, "one", "one").await;
            south.add(&old, south.mailbox(&old, "INBOX").await, "private").await;
            north.promote().await;
            let eve = create(&north, id, data).await;
            let MergedAccounts { missing, unmerged, .. } = north.merge_all(&south, folder.path()).await;
            assert!(missing.is_empty());
            let cause = "another person's: 1 messages wait";
            assert_eq!(unmerged.iter().any(|line| line.is_mail && line.change.contains(cause)), !is_same);
            assert_eq!(north.texts(&eve, "INBOX").await.len(), usize::from(is_same));
        }
    }

    #[tokio::test]
    async fn account_created_again_gets_nothing_that_drops_mail() {
        for text in [
            "discard;",
            "require \"ereject\"; ereject \"no\";",
            "require \"fileinto\"; fileinto \"Trash\";",
            r#"addflag "\\Deleted";"#,
            r#"require ["fileinto", "mailbox"]; fileinto :create "Lists/All";"#,
        ] {
            let folder = tempfile::tempdir().expect("a folder");
            let south = Region::over(Database::new(MemoryEngine::new()), folder.path()).await;
            south.create_ann().await;
            let north = Region::over(copy_of(&south.database).await, folder.path()).await;
            let [there, spam] = [&south, &north].map(|one| {
                SpamStore::new(one.database.clone(), one.database.clone(), Secret::new(KEY).into())
            });
            let (directory, old) = south.create_eve().await;
            let script = FilterScript { name: "main".into(), text: text.into() };
            directory.put_script(old.id, &script).await.expect("stored");
            directory.activate_script(old.id, Some("main")).await.expect("commits");
            let learner = Learner { account: old.id, domain: old.domain };
            there
                .change_sender_lists(learner, &[("b.example".to_owned(), Some(false))])
                .await
                .expect("stored");
            north.promote().await;
            let (directory, eve) = north.create_eve().await;
            if text.contains("Lists") {
                let name = "a.example".parse().expect("a name");
                let limited = directory.update_domain(&name, |domain| {
                    domain.age_limits = vec!["Lists/*=1".parse().expect("a limit")];
                    Ok(())
                });
                limited.await.expect("updated");
            }

            let former = &north.open_former(&south, folder.path()).await;
            let merge = NewAccountsMerge { former, mail: &north.mail, directory: &directory, spam: &spam };
            let left = merge.run().await.expect("merges").unmerged;
            let objects: Vec<_> = left.iter().map(|line| line.object.as_str()).collect();
            assert_eq!(
                objects,
                ["blocked senders of eve@a.example", "choice of the active script of eve@a.example"]
            );
            let scripts = directory.script_set(eve.id).await.expect("reads");
            assert!(scripts.active.is_none() && scripts.scripts.contains_key("main"));
            assert!(spam.sender_lists(eve.id).await.expect("reads").senders.is_empty());
        }
    }

    #[tokio::test]
    async fn error_in_calendars_is_reported_as_loss() {
        let folder = tempfile::tempdir().expect("a folder");
        let south = Region::over(Database::new(MemoryEngine::new()), folder.path()).await;
        let ann = south.create_ann().await;
        let north = Region::over(copy_of(&south.database).await, folder.path()).await;
        // The merge lacks the key of these calendars.
        let there = GroupwareStore::new(south.mail.clone(), Secret::new([8; 32]).into());
        let edit = there.edit();
        let add =
            edit.run(async |tx| edit.open(tx, ann.id).await?.add_task(Lane::Outgoing, "task".into()).await);
        add.await.expect("commits");
        south.add(&ann, south.mailbox(&ann, "INBOX").await, "late").await;
        north.promote().await;
        let databases =
            InstallationDatabases { mail: south.database.clone(), config: south.database.clone() };
        let bucket = BodyStore::local_folder(folder.path()).await.expect("a folder").into();
        let former = FormerPrimary::open(databases, bucket, Secret::new(KEY).into(), &north.mail).await;
        let here = GroupwareStore::new(north.mail.clone(), Secret::new(KEY).into());
        let directory = Directory::open(north.database.clone()).await.expect("opens");
        let report = merge_groupware(&former.expect("opens"), &here, &directory, &NoMeetings, false).await;
        assert!(report.expect("goes on")[0].is_mail);
        assert_eq!(north.merge(&south, folder.path(), &ann).await, [1, 0]);
    }

    #[tokio::test]
    async fn closed_account_counts_merged_mail_once_reopened() {
        let folder = tempfile::tempdir().expect("a folder");
        let south = Region::over(Database::new(MemoryEngine::new()), folder.path()).await;
        let ann = south.create_ann().await;
        let north = Region::over(copy_of(&south.database).await, folder.path()).await;
        south.add(&ann, south.mailbox(&ann, "INBOX").await, "late").await;
        north.promote().await;
        let directory = Directory::open(north.database.clone()).await.expect("opens");
        directory.close_account(ann.id).await.expect("closed");
        north.mail.settle_account(&directory, ann.id).await.expect("settled");
        assert_eq!(north.merge(&south, folder.path(), &ann).await, [1, 0]);
        assert_eq!(north.mail.domain_usage(ann.domain).await.expect("reads"), 0);
        let closed = directory.restorable_account(&ann.address, None).await.expect("listed");
        directory.reopen_account(&closed).await.expect("reopened");
        north.mail.settle_account(&directory, ann.id).await.expect("settled");
        assert_eq!(north.texts(&ann, "INBOX").await, ["late"]);
        let octets = south.mail.domain_usage(ann.domain).await.expect("reads");
        assert_eq!(north.mail.domain_usage(ann.domain).await.expect("reads"), octets);
    }

    #[tokio::test]
    async fn message_that_was_purged_here_is_added_or_disputed() {
        let folder = tempfile::tempdir().expect("a folder");
        let south = Region::over(Database::new(MemoryEngine::new()), folder.path()).await;
        let ann = south.create_ann().await;
        let inbox = south.mailbox(&ann, "INBOX").await;
        let undeleted = south.add(&ann, inbox, "undeleted").await;
        let moved = south.add(&ann, inbox, "moved").await;
        south.delete(&ann, inbox, undeleted).await;
        let hour = Duration::from_secs(60 * 60);
        south.database.advance_clock(hour).await.expect("commits");

        let north = Region::over(copy_of(&south.database).await, folder.path()).await;
        let from = MailboxKey { account: ann.id, mailbox: inbox };
        south.mail.restore(from, &[undeleted], inbox, Quota::default()).await.expect("restores");
        let archive = south.mailbox(&ann, "Archive").await;
        south.mail.move_messages(ann.id, inbox, archive, &UidSet::from_iter([moved])).await.expect("moves");
        north.promote().await;
        north.delete(&ann, inbox, moved).await;
        let later = north.database.now().await.expect("reads").plus(hour * 24 * 20);
        north.mail.run_due_tasks(later).await.expect("purges");
        assert!(north.mail.deleted_mail(ann.id).await.expect("lists").is_empty());

        for added in [1, 0] {
            let merged = north.merged_mailboxes(&south, folder.path(), &ann).await;
            let counts: Vec<_> = merged.iter().map(|one| (one.new, one.disputed)).collect();
            assert_eq!(counts, [(0, 1), (added, 0)], "Archive and INBOX");
        }
        assert_eq!(north.texts(&ann, "INBOX").await, ["undeleted"]);
        assert!(north.texts(&ann, "Archive").await.is_empty());
    }

    /// Returns the old and the new primary region, each with one copy of a message in Ann's inbox. A queued message has
    /// one body in both regions, and a repeated hand-over has two. Also returns Ann and Eve.
    async fn delivered_twice(folder: &Path, is_queued: bool) -> ([(Region, Uid); 2], [Account; 2]) {
        delivered_twice_to("INBOX", folder, is_queued).await
    }

    /// Like [`delivered_twice`], for the mailbox with this name.
    async fn delivered_twice_to(
        name: &str,
        folder: &Path,
        is_queued: bool,
    ) -> ([(Region, Uid); 2], [Account; 2]) {
        let text = "delivered twice";
        let south = Region::over(Database::new(MemoryEngine::new()), folder).await;
        let ann = south.create_ann().await;
        let (_, eve) = south.create_eve().await;
        // Eve's copy holds the body in place of the queue.
        let holder = south.mailbox(&eve, "INBOX").await;
        let uid = south.add(&eve, holder, text).await;
        let held = south.mail.record_with_expunged(eve.id, holder, uid).await.expect("reads");
        let north = Region::over(copy_of(&south.database).await, folder).await;
        north.promote().await;
        let mailbox = south.mailbox(&ann, name).await;
        let mut uids = Vec::new();
        for region in [&south, &north] {
            if is_queued {
                let message = NewMessage {
                    body: BodyRef { id: held.body, size: text.len() as u64 }.into(),
                    local_header: "Received: here\r\n".into(),
                    summary: "summary".into(),
                    flags: Flags::default(),
                    internal_date: held.internal_date,
                };
                let added = region.mail.append(ann.id, mailbox, vec![message], Quota::default());
                uids.push(added.await.expect("appends").uids[0]);
            } else {
                uids.push(region.add(&ann, mailbox, text).await);
            }
        }
        ([(south, uids[0]), (north, uids[1])], [ann, eve])
    }

    #[tokio::test]
    async fn trash_imported_in_gap_stays_spared() {
        let folder = tempfile::tempdir().expect("a folder");
        let south = Region::over(Database::new(MemoryEngine::new()), folder.path()).await;
        let ann = south.create_ann().await;
        let north = Region::over(copy_of(&south.database).await, folder.path()).await;
        let trash = south.mailbox(&ann, "Trash").await;
        let message = NewMessage {
            body: south.bodies.write(ann.domain, "imported".as_bytes()).await.expect("stages").into(),
            local_header: Bytes::new(),
            summary: "summary".into(),
            flags: Flags::default(),
            internal_date: Timestamp::from_secs(1_700_000_000),
        };
        let id = ImportId([1; 16]);
        let imported = [ImportedMessage {
            copy: id,
            source: id,
            content: id,
            message: Some(message),
            flags: Flags::default(),
        }];
        south.mail.import(ann.id, trash, &imported, Quota::default()).await.expect("imports");
        south.add(&ann, trash, "deleted").await;
        north.promote().await;
        north.merge_all(&south, folder.path()).await;
        let end = Timestamp::from_millis(i64::MAX);
        let expired = north.mail.expire(ann.id, trash, ExpiryTime { wall: end, store: end }, true).await;
        assert_eq!(expired.expect("expires"), 1);
        let left = north.texts(&ann, "Trash").await;
        assert!(matches!(&left[..], [text] if text.ends_with("imported")), "{left:?}");
    }

    #[tokio::test]
    async fn message_delivered_twice_gets_flags_of_both() {
        for is_queued in [false, true] {
            let folder = tempfile::tempdir().expect("a folder");
            let ([(south, there), (north, here)], [ann, _]) = delivered_twice(folder.path(), is_queued).await;
            let inbox = south.mailbox(&ann, "INBOX").await;
            let change = async |region: &Region, uid: Uid, change: FlagChange| {
                let uids = UidSet::from_iter([uid]);
                region.mail.store_flags(ann.id, inbox, &uids, &change, None).await.expect("stores");
            };
            let merged_flags = async || {
                north.merge_all(&south, folder.path()).await;
                north.mail.record_with_expunged(ann.id, inbox, here).await.expect("reads").flags
            };
            let [seen, flagged] = [SystemFlag::Seen, SystemFlag::Flagged];
            change(&south, there, FlagChange::Add(Flags::system(&[flagged, SystemFlag::Deleted]))).await;
            change(&north, here, FlagChange::Add(Flags::system(&[seen]))).await;
            assert_eq!(merged_flags().await, Flags::system(&[seen, flagged]), "queued: {is_queued}");
            change(&north, here, FlagChange::Remove(Flags::system(&[flagged]))).await;
            assert_eq!(merged_flags().await, Flags::system(&[seen]), "queued: {is_queued}");
            assert_eq!(north.texts(&ann, "INBOX").await, ["delivered twice"]);
        }
    }

    /// Returns the lines of a merge's report.
    async fn merged_lines(north: &Region, south: &Region, folder: &Path) -> Vec<String> {
        let lines = north.merge_all(south, folder).await.unmerged;
        lines.iter().map(|line| format!("{}: {}", line.object, line.change)).collect()
    }

    /// Returns the line for the message of [`delivered_twice`], which the gap has left in `folder`.
    fn twin_line(folder: &str) -> String {
        format!(
            "message of 2027-01-15 08:00:00 UTC in {folder} of ann@a.example: delivered in both regions, and \
             lacks the folder, snooze or keywords of the gap"
        )
    }

    /// Gives both regions a mailbox for snoozed mail, and snoozes a message in the south. Returns its flags.
    async fn snooze_in_gap(north: &Region, south: &Region, ann: &Account, there: Uid) -> Flags {
        for (region, name) in [(south, "Snoozed"), (north, "Later")] {
            let name: MailboxName = name.parse().expect("a name");
            region.mail.create_mailbox(ann.id, &name, Some(SpecialUse::Snoozed)).await.expect("created");
        }
        let time = ["year-2099", "month-02", "day-01", "hour-08", "minute-00"];
        let keywords = time.iter().map(|field| format!("$snooze-{field}").parse().expect("an atom"));
        let flags = Flags { keywords: keywords.collect(), ..Flags::default() };
        let inbox = south.mailbox(ann, "INBOX").await;
        let uids = UidSet::from_iter([there]);
        let change = FlagChange::Add(flags.clone());
        south.mail.store_flags(ann.id, inbox, &uids, &change, None).await.expect("stores");
        let snoozed = south.mailbox(ann, "Snoozed").await;
        south.mail.move_messages(ann.id, inbox, snoozed, &uids).await.expect("moves");
        flags
    }

    #[tokio::test]
    async fn snooze_of_twin_that_was_moved_here_is_reported() {
        for is_queued in [false, true] {
            let folder = tempfile::tempdir().expect("a folder");
            let ([(south, there), (north, _)], [ann, _]) = delivered_twice(folder.path(), is_queued).await;
            snooze_in_gap(&north, &south, &ann, there).await;
            let inbox = north.mailbox(&ann, "INBOX").await;
            let trash = north.mailbox(&ann, "Trash").await;
            north.mail.move_messages(ann.id, inbox, trash, &UidSet::all()).await.expect("moves");
            for _ in 0..2 {
                assert_eq!(merged_lines(&north, &south, folder.path()).await, [twin_line("Snoozed")]);
                assert_eq!(north.texts(&ann, "Trash").await, ["delivered twice"]);
            }
        }
    }

    #[tokio::test]
    async fn message_delivered_twice_keeps_snooze_of_gap() {
        for is_queued in [false, true] {
            let folder = tempfile::tempdir().expect("a folder");
            let ([(south, there), (north, _)], [ann, _]) = delivered_twice(folder.path(), is_queued).await;
            let flags = snooze_in_gap(&north, &south, &ann, there).await;
            let inbox = south.mailbox(&ann, "INBOX").await;

            assert_eq!(north.merge_all(&south, folder.path()).await.unmerged, []);
            assert!(north.texts(&ann, "INBOX").await.is_empty(), "queued: {is_queued}");
            let later = north.mailbox(&ann, "Later").await;
            let records = north.mail.records(ann.id, later, Uid::MIN..=Uid::MAX);
            let merged: Vec<Flags> =
                records.map_ok(|(_, record)| record.flags).try_collect().await.expect("lists");
            assert_eq!(merged, [flags]);
            // The user ends the snooze.
            north.mail.move_messages(ann.id, later, inbox, &UidSet::all()).await.expect("moves");
            assert_eq!(north.merge_all(&south, folder.path()).await.unmerged, []);
            assert_eq!(north.texts(&ann, "INBOX").await, ["delivered twice"]);
        }
    }

    #[tokio::test]
    async fn message_delivered_twice_is_moved_if_untouched() {
        for (is_queued, is_touched) in [(false, false), (false, true), (true, false), (true, true)] {
            let folder = tempfile::tempdir().expect("a folder");
            let ([(south, _), (north, _)], [ann, _]) = delivered_twice(folder.path(), is_queued).await;
            let inbox = south.mailbox(&ann, "INBOX").await;
            let trash = south.mailbox(&ann, "Trash").await;
            south.mail.move_messages(ann.id, inbox, trash, &UidSet::all()).await.expect("moves");
            if is_touched {
                let change = FlagChange::Add(Flags::system(&[SystemFlag::Seen]));
                north.mail.store_flags(ann.id, inbox, &UidSet::all(), &change, None).await.expect("stores");
            }
            for _ in 0..2 {
                assert_eq!(north.merge_all(&south, folder.path()).await.unmerged, [], "queued: {is_queued}");
                assert_eq!(north.texts(&ann, "INBOX").await.len(), usize::from(is_touched));
                assert_eq!(north.texts(&ann, "Trash").await.len(), usize::from(!is_touched));
            }
        }
    }

    #[tokio::test]
    async fn rescue_of_twin_from_junk_is_applied_or_reported() {
        // Whether the gap copies instead of moving, and to where; whether the message is read here; whether it is reported.
        let cases = [
            (false, "INBOX", false, false),
            (false, "INBOX", true, true),
            (true, "INBOX", false, true),
            (false, "Trash", true, false),
        ];
        for (is_queued, case) in
            [false, true].into_iter().flat_map(|is_queued| cases.map(|case| (is_queued, case)))
        {
            let (is_copied, name, is_read, is_reported) = case;
            let folder = tempfile::tempdir().expect("a folder");
            let ([(south, _), (north, _)], [ann, _]) =
                delivered_twice_to("Junk", folder.path(), is_queued).await;
            let junk = south.mailbox(&ann, "Junk").await;
            let to = south.mailbox(&ann, name).await;
            let all = UidSet::all();
            if is_copied {
                let from = MailboxKey { account: ann.id, mailbox: junk };
                south.mail.copy(from, to, &all, Quota::default()).await.expect("copies");
            } else {
                south.mail.move_messages(ann.id, junk, to, &all).await.expect("moves");
            }
            if is_read {
                let change = FlagChange::Add(Flags::system(&[SystemFlag::Seen]));
                north.mail.store_flags(ann.id, junk, &all, &change, None).await.expect("stores");
            }
            for _ in 0..2 {
                let lines = merged_lines(&north, &south, folder.path()).await;
                assert_eq!(
                    lines,
                    Vec::from_iter(is_reported.then(|| twin_line(name))),
                    "{is_queued}, {case:?}"
                );
                let is_moved = !is_copied && !is_read;
                assert_eq!(north.texts(&ann, "Junk").await.is_empty(), is_moved, "{is_queued}, {case:?}");
                assert_eq!(
                    north.texts(&ann, name).await.len(),
                    usize::from(is_moved),
                    "{is_queued}, {case:?}"
                );
            }
        }
    }

    #[tokio::test]
    async fn deletion_of_twin_needs_no_confirmation() {
        for is_queued in [false, true] {
            let folder = tempfile::tempdir().expect("a folder");
            let ([(south, there), (north, _)], [ann, _]) = delivered_twice(folder.path(), is_queued).await;
            south.delete(&ann, south.mailbox(&ann, "INBOX").await, there).await;
            for _ in 0..2 {
                assert_eq!(north.merge_all(&south, folder.path()).await.unmerged, [], "queued: {is_queued}");
                assert_eq!(north.texts(&ann, "INBOX").await, ["delivered twice"]);
            }
        }
    }

    #[tokio::test]
    async fn keyword_limit_does_not_drop_system_flags() {
        let folder = tempfile::tempdir().expect("a folder");
        let ([(south, there), (north, here)], [ann, _]) = delivered_twice(folder.path(), true).await;
        let inbox = south.mailbox(&ann, "INBOX").await;
        let flagged = Flags::system(&[SystemFlag::Flagged]);
        let one = Flags { keywords: ["work".parse().expect("an atom")].into(), ..flagged.clone() };
        let keywords = (0..KEYWORDS_PER_MESSAGE).map(|number| format!("k{number}").parse().expect("an atom"));
        let full = Flags { keywords: keywords.collect(), ..Flags::default() };
        for (region, uid, flags) in [(&south, there, one), (&north, here, full.clone())] {
            let uids = UidSet::from_iter([uid]);
            let change = FlagChange::Add(flags);
            region.mail.store_flags(ann.id, inbox, &uids, &change, None).await.expect("stores");
        }
        for _ in 0..2 {
            assert_eq!(merged_lines(&north, &south, folder.path()).await, [twin_line("INBOX")]);
        }
        let merged = north.mail.record_with_expunged(ann.id, inbox, here).await.expect("reads");
        assert_eq!(merged.flags, Flags { system: flagged.system, ..full });
    }

    #[tokio::test]
    async fn message_delivered_twice_gets_mark_of_sharee() {
        for (is_queued, is_copied) in [(false, false), (true, false), (false, true)] {
            let folder = tempfile::tempdir().expect("a folder");
            let ([(south, there), (north, here)], [ann, eve]) =
                delivered_twice(folder.path(), is_queued).await;
            let inbox = MailboxKey { account: ann.id, mailbox: south.mailbox(&ann, "INBOX").await };
            let change = async |region: &Region, uid: Uid, change: FlagChange| {
                region.mail.open_with_own_seen(inbox, eve.id).await.expect("opens");
                let uids = &UidSet::from_iter([uid]);
                let store =
                    StoreFlags { uids, change: &change, unchanged_since: None, own_seen: Some(eve.id) };
                region.mail.store_flags_of(inbox, store).await.expect("stores");
            };
            let merged_unseen = async || {
                north.merge_all(&south, folder.path()).await;
                north.mail.unseen_by(inbox, eve.id).await.expect("counts")
            };
            if is_copied {
                let trash = south.mailbox(&ann, "Trash").await;
                let uids = UidSet::from_iter([there]);
                south.mail.copy(inbox, trash, &uids, Quota::default()).await.expect("copies");
            }
            change(&south, there, FlagChange::Add(Flags::system(&[SystemFlag::Seen]))).await;
            assert_eq!(merged_unseen().await, Some(0), "queued: {is_queued}, copied: {is_copied}");
            change(&north, here, FlagChange::Remove(Flags::system(&[SystemFlag::Seen]))).await;
            assert_eq!(merged_unseen().await, Some(1), "queued: {is_queued}, copied: {is_copied}");
        }
    }

    #[tokio::test]
    async fn mark_of_sharee_reaches_twin_in_other_folder() {
        for is_queued in [false, true] {
            let folder = tempfile::tempdir().expect("a folder");
            let ([(south, there), (north, here)], [ann, eve]) =
                delivered_twice(folder.path(), is_queued).await;
            let inbox = MailboxKey { account: ann.id, mailbox: south.mailbox(&ann, "INBOX").await };
            let archive = MailboxKey { account: ann.id, mailbox: south.mailbox(&ann, "Archive").await };
            south.mail.open_with_own_seen(inbox, eve.id).await.expect("opens");
            let uids = &UidSet::from_iter([there]);
            let change = &FlagChange::Add(Flags::system(&[SystemFlag::Seen]));
            let store = StoreFlags { uids, change, unchanged_since: None, own_seen: Some(eve.id) };
            south.mail.store_flags_of(inbox, store).await.expect("stores");
            north.mail.open_with_own_seen(archive, eve.id).await.expect("opens");
            let moved = UidSet::from_iter([here]);
            north.mail.move_messages(ann.id, inbox.mailbox, archive.mailbox, &moved).await.expect("moves");
            assert!(north.merge_all(&south, folder.path()).await.unmerged.is_empty());
            let unseen = north.mail.unseen_by(archive, eve.id).await.expect("counts");
            assert_eq!(unseen, Some(0), "queued: {is_queued}");
        }
    }

    #[tokio::test]
    async fn merge_adds_each_lost_message_once() {
        let folder = tempfile::tempdir().expect("a folder");
        let south = Region::over(Database::new(MemoryEngine::new()), &folder.path().join("south")).await;
        let ann = south.create_ann().await;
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
            let merged = merge.run(ann.id, ann.id, ann.domain).await.expect("merges");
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
