//! Imports messages from other mail servers. The transaction that stores a message also records the message's
//! import id, so a message that is imported several times is stored only once.

use sterna_storage_kv::Transaction;
use sterna_storage_types::{
    AccountId, Error, Flags, ImportId, MailboxId, MailboxKey, Result, SystemFlag, Timestamp, Uid, boxed,
};

use super::store_flags::apply_difference;
use crate::mailstore::quota::QuotaHeadroom;
use crate::mailstore::records::import::{IMPORTS, ImportRecord, StoredCopy};
use crate::mailstore::records::mailbox::read_account;
use crate::mailstore::write::mailbox_edit::MailboxEdit;
use crate::mailstore::{ImportOutcome, ImportedMessage, KEYWORDS_PER_MESSAGE, MailStore, NewMessage, Quota};

/// Maximum ids of imported messages that one call looks up.
///
/// Past the limit: `POST /accounts/{address}/import/lookup`: `413`.
pub const IMPORT_LOOKUPS: usize = 1_000;

/// Result of each message in a transaction.
type Outcomes = Vec<Result<ImportOutcome>>;

/// What the messages of one transaction share.
struct ImportBatch {
    edit: MailboxEdit,
    headroom: QuotaHeadroom,
    /// Save date of the messages.
    now: Timestamp,
}

#[boxed]
impl MailStore {
    /// For each id, returns the content hash of the message with that id, or `None` if the account has not
    /// imported that message. Accepts at most [`IMPORT_LOOKUPS`] ids at once.
    pub async fn imported(&self, account: AccountId, ids: &[ImportId]) -> Result<Vec<Option<ImportId>>> {
        if ids.len() > IMPORT_LOOKUPS {
            return Err(Error::TooLarge(
                format!("lookup of {} import ids, the limit is {IMPORT_LOOKUPS}", ids.len()).into(),
            ));
        }
        let mut tx = self.inner.db.begin();
        let mut contents = Vec::with_capacity(ids.len());
        for id in ids {
            contents.push(IMPORTS.at(account, *id).get_snapshot(&mut tx).await?.map(|one| one.content));
        }
        Ok(contents)
    }

    /// Stores the messages that were not imported before, in order, in as many transactions as they need.
    /// Returns a result for each message; an invalid message does not affect the others. The whole call may
    /// fail with `NotFound` or `OverQuota`, and can be repeated after any error.
    pub async fn import(
        &self,
        account: AccountId,
        mailbox: MailboxId,
        messages: &[ImportedMessage],
        limits: Quota,
    ) -> Result<Outcomes> {
        let mailbox = MailboxKey { account, mailbox };
        let mut outcomes = Vec::with_capacity(messages.len());
        while outcomes.len() < messages.len() {
            let rest = &messages[outcomes.len()..];
            outcomes.extend(
                self.import_together(
                    mailbox,
                    &rest[..batch_length(rest, self.single_commit_limits())],
                    limits,
                )
                .await?,
            );
        }
        Ok(outcomes)
    }

    async fn import_together(
        &self,
        mailbox: MailboxKey,
        messages: &[ImportedMessage],
        limits: Quota,
    ) -> Result<Outcomes> {
        let _turn = self.inner.locks.lock(mailbox).await;
        let now = Timestamp::now();
        self.commit_exactly_once(&[mailbox], async |tx| {
            let domain = self.domain(tx, mailbox.account).await?;
            let edit = MailboxEdit::begin_import(tx, mailbox).await?;
            let headroom = QuotaHeadroom::read(tx, mailbox.account, domain, limits).await?;
            let mut batch = ImportBatch { edit, headroom, now };
            let mut outcomes = Vec::with_capacity(messages.len());
            for imported in messages {
                outcomes.push(self.import_one(tx, &mut batch, imported).await?);
            }
            Ok((outcomes, batch.edit.finish(tx, domain).into_iter().collect()))
        })
        .await
    }

    async fn import_one(
        &self,
        tx: &mut Transaction,
        batch: &mut ImportBatch,
        imported: &ImportedMessage,
    ) -> Result<Result<ImportOutcome>> {
        let ImportBatch { edit, headroom, now } = batch;
        let account = edit.mailbox.account;
        let mut copy = imported.copy;
        let known = IMPORTS.at(account, copy).get(tx).await?;
        let outcome = if let Some(known) = known {
            if let Some(original) = known.copy {
                copy = original;
                if let Err(error) = update_flags(tx, edit, imported, known).await {
                    return if matches!(error, Error::TooLarge(_)) { Ok(Err(error)) } else { Err(error) };
                }
            }
            ImportOutcome::Existed
        } else if let Some(message) = &imported.message {
            if let Err(error) = message.check() {
                return Ok(Err(error));
            }
            // Check the keyword limits before anything is written for this message.
            if let Err(error) = edit.encode_flags(tx, &message.flags).await {
                return if matches!(error, Error::TooLarge(_)) { Ok(Err(error)) } else { Err(error) };
            }
            headroom.reserve(message.size_octets())?;
            let uid = self.insert_message(tx, edit, message, *now).await?.get();
            let stored = StoredCopy { mailbox: edit.mailbox.mailbox, uid };
            let record = ImportRecord { stored: Some(stored), ..ImportRecord::new(imported.content) };
            IMPORTS.at(account, copy).set(tx, &record);
            ImportOutcome::Stored
        } else {
            return Ok(Ok(ImportOutcome::TextNeeded));
        };
        if imported.source != imported.copy && imported.source != copy {
            let record = ImportRecord {
                copy: Some(copy),
                source_flags: recordable_flags(imported).cloned(),
                ..ImportRecord::new(imported.content)
            };
            IMPORTS.at(account, imported.source).set(tx, &record);
        }
        Ok(Ok(outcome))
    }

    /// Records that the account has imported a folder. [`Self::imported`] then returns `id` for this id.
    pub async fn record_imported_folder(&self, account: AccountId, id: ImportId) -> Result<()> {
        let record = self.inner.db.run_idempotent(async |tx| {
            read_account(tx, account).await?;
            IMPORTS.at(account, id).set(tx, &ImportRecord::new(id));
            Ok(())
        });
        record.await
    }

    /// Forgets which messages the account has imported: the next import stores all of them again.
    pub async fn forget_imports(&self, account: AccountId) -> Result<()> {
        read_account(&mut self.inner.db.begin(), account).await?;
        self.inner.db.clear_range_in_batches(IMPORTS.of(account).range()).await
    }
}

/// Returns the flags at the source, unless they are more than a message can have, and might not fit into a record.
fn recordable_flags(imported: &ImportedMessage) -> Option<&Flags> {
    Some(&imported.flags).filter(|flags| flags.keywords.len() <= KEYWORDS_PER_MESSAGE)
}

/// Applies the changes of flags at the source since the last import, if the copy is still in its mailbox.
/// `record` is that of the source, which `imported.copy` names.
async fn update_flags(
    tx: &mut Transaction,
    edit: &mut MailboxEdit,
    imported: &ImportedMessage,
    mut record: ImportRecord,
) -> Result<()> {
    let MailboxKey { account, mailbox } = edit.mailbox;
    let too_many = || Error::TooLarge(format!("more than {KEYWORDS_PER_MESSAGE} keywords").into());
    let flags = recordable_flags(imported).ok_or_else(too_many)?;
    let changed = record.source_flags.replace(flags.clone()).filter(|before| before != flags);
    let Some((copy, mut before)) = record.copy.zip(changed) else { return Ok(()) };
    let stored = IMPORTS.at(account, copy).get(tx).await?.and_then(|found| found.stored);
    if let Some(stored) = stored
        && stored.mailbox == mailbox
        && let Some(uid) = Uid::new(stored.uid)
    {
        // An import deletes nothing, so `\Deleted` never counts as added.
        if flags.contains(SystemFlag::Deleted) {
            before.system = before.system.with(SystemFlag::Deleted);
        }
        if apply_difference(tx, edit, uid, &before, flags).await? {
            IMPORTS.at(account, imported.copy).set(tx, &record);
        }
    }
    Ok(())
}

/// Returns how many of the messages fit into one transaction, at least one.
fn batch_length(messages: &[ImportedMessage], [most_octets, most_messages]: [usize; 2]) -> usize {
    let mut octets = 0;
    let fits = |one: &&ImportedMessage| {
        octets += one.message.as_ref().map_or(0, NewMessage::written_octets);
        // The import record has the keywords as texts.
        octets += one.flags.keywords.iter().map(|keyword| keyword.as_str().len() + 1).sum::<usize>();
        octets <= most_octets
    };
    messages.iter().take(most_messages).take_while(fits).count().max(1)
}
