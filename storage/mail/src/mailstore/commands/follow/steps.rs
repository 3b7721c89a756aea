//! Runs one step of an import.

use std::sync::Arc;

use sterna_storage_kv::{KeyRange, RangeOptions, Read, Transaction};
use sterna_storage_types::{AccountId, Error, ImportId, MailboxId, MailboxKey, Result, Timestamp, boxed};

use super::batch::{Batch, mailbox_of};
use super::copies::Copies;
use super::offer::aliases;
use crate::mailstore::commands::copy_move::BATCH_OCTETS;
use crate::mailstore::commands::import::IMPORT_LOOKUPS;
use crate::mailstore::commands::mailboxes::MAILBOXES_PER_ACCOUNT;
use crate::mailstore::import_step::{
    Applied, Difference, FollowedFolder, ImportAction, ImportAnswer, ImportStep, Link,
};
use crate::mailstore::quota::QuotaHeadroom;
use crate::mailstore::records::followed::{
    Dates, Group, Rows, covered_id, erased_id, former_copy_id, former_erased_id, is_uid, number, pass_id,
    token_id,
};
use crate::mailstore::records::import::{Followed, IMPORTS, ImportRecord};
use crate::mailstore::records::mailbox::read_account;
use crate::mailstore::snapshots::commit_delta::CommitDeltas;
use crate::mailstore::{KEYWORDS_PER_MESSAGE, MailStore, Mailbox, MailboxName, NewMessage, Quota};

/// Differences in one transaction. Their first reads are made at once.
const BATCH_DIFFERENCES: usize = 500;
/// Messages that one transaction looks for. Each needs several reads in a row.
const BATCH_READS: usize = 100;
/// Records of identical messages that one transaction reads.
const BATCH_CANDIDATES: usize = 5_000;

/// What a step needs besides itself.
pub struct StepInput<'a> {
    /// The account.
    pub account: AccountId,
    /// Its quota.
    pub limits: Quota,
    /// The texts of the differences, in their order. May be shorter than those.
    pub messages: &'a [Option<NewMessage>],
    /// Returns the hash of the envelope in a stored summary.
    pub envelope_of: fn(&[u8]) -> Option<ImportId>,
}

/// The differences that are left of a step.
struct Rest<'a> {
    step: &'a ImportStep,
    input: &'a StepInput<'a>,
    folder: u64,
    differences: &'a [Difference],
    messages: &'a [Option<NewMessage>],
    mailboxes: &'a Arc<Vec<Mailbox>>,
}

/// Fails if another pass from the same source has begun. Its listing is newer, and both together could mistake a new
/// message for a deleted one.
async fn check_pass(tx: &mut Transaction, rows: Rows, step: &ImportStep) -> Result<()> {
    match step.pass > 0 && rows.counter(tx, pass_id(step.source)).await? == step.pass {
        true => Ok(()),
        false => Err(overtaken()),
    }
}

/// Runs [`ImportAction::Download`]. A repetition counts twice, which only leaves more room at the source.
async fn count_download(
    tx: &mut Transaction,
    rows: Rows,
    source: u64,
    octets: u64,
    daily_octets: u64,
) -> Result<Option<u64>> {
    let group = Group::downloads(source);
    let now = tx.now().await?.as_secs().unsigned_abs();
    let hour = now / 3_600;
    let pairs = tx.range(group.all(rows.0), RangeOptions::default()).collect().await?;
    let mut sum = octets;
    let mut oldest = None;
    for ((_, id), record) in IMPORTS.entries(&pairs)? {
        match record.followed {
            Some(Followed::Counter(count)) if hour.abs_diff(number(id)) <= 24 => {
                sum = sum.saturating_add(count);
                oldest.get_or_insert(number(id));
            }
            _ => rows.clear(tx, id),
        }
    }
    if let Some(oldest) = oldest.filter(|_| sum > daily_octets) {
        return Ok(Some((oldest + 25) * 3_600 - now));
    }
    let count = rows.counter(tx, group.at(hour)).await?.saturating_add(octets);
    rows.write(tx, group.at(hour), Followed::Counter(count));
    Ok(None)
}

fn overtaken() -> Error {
    Error::Invalid("another import from this source has begun, and continues this one".into())
}

fn check_size(action: &ImportAction) -> Result<()> {
    let (count, most) = match action {
        ImportAction::LinksAt(_, positions) => (positions.len(), IMPORT_LOOKUPS),
        ImportAction::Save(folders) => (folders.len(), IMPORT_LOOKUPS),
        ImportAction::Apply(_, differences) => (differences.len(), IMPORT_LOOKUPS),
        ImportAction::Count(mailboxes) | ImportAction::Index(mailboxes) => {
            (mailboxes.len(), MAILBOXES_PER_ACCOUNT)
        }
        _ => return Ok(()),
    };
    match count <= most {
        true => Ok(()),
        false => Err(Error::TooLarge(format!("step with {count} items, the limit is {most}").into())),
    }
}

impl ImportAnswer {
    fn add(&mut self, id: ImportId, record: ImportRecord) {
        match record.followed {
            Some(Followed::Folder(folder)) => self.folders.push(folder),
            Some(Followed::Link(link)) => self.links.push((number(id), link)),
            _ => {}
        }
    }
}

#[boxed]
impl MailStore {
    /// Runs a step. It can be repeated after any error.
    pub async fn import_step(&self, step: &ImportStep, input: &StepInput<'_>) -> Result<ImportAnswer> {
        check_size(&step.action)?;
        let account = input.account;
        let mut answer = ImportAnswer::default();
        match &step.action {
            ImportAction::Folders(first) => {
                answer =
                    self.read_rows(Group::folders(step.source).between(account, *first, u64::MAX)).await?;
            }
            ImportAction::Links { folder, first, last } => {
                answer =
                    self.read_rows(Group::links(*folder).between(account, *first, *last.max(first))).await?;
            }
            ImportAction::LinksAt(folder, positions) => {
                let ids: Vec<_> =
                    positions.iter().map(|position| Group::links(*folder).at(*position)).collect();
                let mut tx = self.inner.db.begin();
                tx.read_ahead(|| ids.iter().map(|id| IMPORTS.key(account, *id)));
                for id in ids {
                    if let Some(record) = IMPORTS.at(account, id).get_snapshot(&mut tx).await? {
                        answer.add(id, record);
                    }
                }
            }
            ImportAction::Count(ids) => {
                let keys: Vec<_> = ids.iter().map(|id| MailboxKey { account, mailbox: *id }).collect();
                let counters = self.statuses(&keys).await?;
                answer.numbers =
                    counters.iter().map(|one| one.map_or(0, |one| u64::from(one.messages))).collect();
            }
            ImportAction::LastPass => {
                answer
                    .numbers
                    .push(Rows(account).counter(&mut self.inner.db.begin(), pass_id(step.source)).await?);
            }
            ImportAction::Begin(_)
            | ImportAction::Save(_)
            | ImportAction::Index(_)
            | ImportAction::Download { .. } => {
                let write = async |tx: &mut Transaction| self.write_rows(tx, step, input).await;
                answer = self.inner.db.run_idempotent(write).await?;
            }
            ImportAction::Rename(mailbox, to) => self.end_folder(step, account, *mailbox, Some(to)).await?,
            ImportAction::Remove(mailbox) => self.end_folder(step, account, *mailbox, None).await?,
            ImportAction::Apply(folder, differences) => {
                answer.applied = Box::pin(self.apply_all(step, input, *folder, differences)).await?;
            }
        }
        Ok(answer)
    }

    async fn read_rows(&self, range: KeyRange) -> Result<ImportAnswer> {
        let mut answer = ImportAnswer::default();
        let mut tx = self.inner.db.begin();
        let mut pairs =
            tx.range(range, RangeOptions { limit: Some(IMPORT_LOOKUPS), ..RangeOptions::SNAPSHOT });
        let mut count = 0;
        let mut octets = 0;
        while let Some(pair) = pairs.next().await? {
            count += 1;
            octets += pair.1.len();
            for ((_, id), record) in IMPORTS.entries(&[pair])? {
                answer.add(id, record);
            }
            if count == IMPORT_LOOKUPS || octets >= BATCH_OCTETS {
                answer.has_more = true;
                break;
            }
        }
        Ok(answer)
    }

    async fn write_rows(
        &self,
        tx: &mut Transaction,
        step: &ImportStep,
        input: &StepInput<'_>,
    ) -> Result<ImportAnswer> {
        let rows = Rows(input.account);
        let mut answer = ImportAnswer::default();
        read_account(tx, input.account).await?;
        match &step.action {
            ImportAction::Save(folders) => {
                check_pass(tx, rows, step).await?;
                for folder in folders {
                    rows.write(
                        tx,
                        Group::folders(step.source).at(folder.id),
                        Followed::Folder(folder.clone()),
                    );
                }
            }
            ImportAction::Index(mailboxes) => {
                let mut mailboxes = mailboxes.clone();
                if rows.counter(tx, former_erased_id()).await? != 0 {
                    mailboxes = self.mailboxes(rows.0).await?.iter().map(|one| one.id).collect();
                }
                answer.has_more = self.index_for_import(tx, rows.0, &mailboxes, input.envelope_of).await?;
            }
            ImportAction::Download { octets, daily_octets } => {
                answer.numbers.extend(count_download(tx, rows, step.source, *octets, *daily_octets).await?);
            }
            ImportAction::Begin(token) => {
                let last = rows.counter(tx, pass_id(step.source)).await?;
                let is_repeated =
                    last == step.pass && rows.counter(tx, token_id(step.source)).await? == *token;
                if !is_repeated && last.checked_add(1) != Some(step.pass) {
                    return Err(overtaken());
                }
                rows.write(tx, pass_id(step.source), Followed::Counter(step.pass));
                rows.write(tx, token_id(step.source), Followed::Counter(*token));
            }
            _ => {}
        }
        Ok(answer)
    }

    /// Renames a mailbox, or deletes it if it is empty. Does nothing if it is gone or the name is taken.
    async fn end_folder(
        &self,
        step: &ImportStep,
        account: AccountId,
        mailbox: MailboxId,
        to: Option<&MailboxName>,
    ) -> Result<()> {
        check_pass(&mut self.inner.db.begin(), Rows(account), step).await?;
        let name = self.mailbox_name(MailboxKey { account, mailbox }).await?;
        let Some(name) = name.filter(|name| !name.is_inbox()) else { return Ok(()) };
        let done = match to {
            Some(to) => self.rename_mailbox(account, &name, to).await,
            None => {
                match self.delete_mailbox_if(account, &name, |record| record.counters.messages == 0).await {
                    Ok(true) => self.set_subscribed(account, &name, false).await,
                    other => other.map(drop),
                }
            }
        };
        match done {
            Err(Error::Exists(_) | Error::NotFound(_) | Error::Invalid(_)) => Ok(()),
            done => done,
        }
    }

    async fn apply_all(
        &self,
        step: &ImportStep,
        input: &StepInput<'_>,
        folder: u64,
        differences: &[Difference],
    ) -> Result<Vec<Applied>> {
        let account = input.account;
        let mailboxes = Arc::new(self.mailboxes(account).await?);
        // Only the transaction finds out where the user has moved the messages.
        let scope: Vec<_> = mailboxes.iter().map(|one| MailboxKey { account, mailbox: one.id }).collect();
        let record = Rows(account).folder(&mut self.inner.db.begin(), step.source, folder).await?;
        let mailbox = record.and_then(|record| record.mailbox);
        let mut applied = Vec::with_capacity(differences.len());
        while applied.len() < differences.len() {
            let _turn = match mailbox {
                Some(mailbox) => Some(self.inner.locks.lock(MailboxKey { account, mailbox }).await),
                None => None,
            };
            let rest = Rest {
                step,
                input,
                folder,
                differences: &differences[applied.len()..],
                messages: input.messages.get(applied.len()..).unwrap_or_default(),
                mailboxes: &mailboxes,
            };
            let apply = async |tx: &mut Transaction| self.apply_some(tx, &rest).await;
            applied.extend(self.commit_exactly_once(&scope, apply).await?);
        }
        Ok(applied)
    }

    /// Applies as many differences as fit into the transaction, at least one.
    async fn apply_some(
        &self,
        tx: &mut Transaction,
        rest: &Rest<'_>,
    ) -> Result<(Vec<Applied>, CommitDeltas)> {
        let step = rest.step;
        let account = rest.input.account;
        let rows = Rows(account);
        let domain = self.domain(tx, account).await?;
        check_pass(tx, rows, step).await?;
        let folder = rows.folder(tx, step.source, rest.folder).await?;
        let mut folder = folder.ok_or(Error::NotFound("folder of the import".into()))?;
        // If the pass is interrupted, the next one must compare the folder, whatever its status is.
        if folder.followed.take().is_some() {
            rows.write(tx, Group::folders(step.source).at(folder.id), Followed::Folder(folder.clone()));
        }
        folder.mailbox = mailbox_of(tx, rows, &folder).await?;
        let differences = &rest.differences[..rest.differences.len().min(tx.batch_limit(BATCH_DIFFERENCES))];
        tx.read_ahead(|| differences.iter().flat_map(|one| first_reads(account, &folder, one)));
        let marks =
            [covered_id(folder.id, folder.origin), erased_id(folder.id, folder.origin), former_erased_id()];
        tx.read_ahead(|| marks.map(|id| IMPORTS.key(account, id)));
        let mut batch = Batch {
            rows,
            copies: Copies::new(self, account),
            headroom: QuotaHeadroom::read(tx, account, domain, rest.input.limits).await?,
            source: step.source,
            pass: step.pass,
            follow: step.follow,
            folder,
            mailboxes: rest.mailboxes.clone(),
            candidates: 0,
            erased: Dates(rows.counter(tx, marks[1]).await?),
            has_unrecorded: rows.counter(tx, marks[2]).await? != 0,
        };
        let [most_octets, _] = self.single_commit_limits();
        let mut applied = Vec::new();
        for (index, difference) in differences.iter().enumerate() {
            let message = rest.messages.get(index).and_then(Option::as_ref);
            let is_full = tx.written_octets() + message.map_or(0, NewMessage::written_octets) > most_octets
                || batch.copies.reads >= BATCH_READS
                || batch.candidates >= BATCH_CANDIDATES;
            if is_full && index > 0 {
                break;
            }
            applied.push(Box::pin(apply(tx, &mut batch, difference, message)).await?);
        }
        // Uploads have no path, so two of them may be different files.
        if !batch.folder.is_file || batch.folder.origin != 0 {
            extend_covered(tx, rows, marks[0], differences, &applied).await?;
        }
        Ok((applied, batch.copies.finish(tx, domain).await?))
    }
}

/// Adds the dates of the files that the account has taken to the row `id`. A date in the future would cover new mail.
async fn extend_covered(
    tx: &mut Transaction,
    rows: Rows,
    id: ImportId,
    differences: &[Difference],
    applied: &[Applied],
) -> Result<()> {
    let now = Timestamp::now();
    let before = Dates(rows.counter(tx, id).await?);
    let mut covered = before;
    for pair in differences.iter().zip(applied) {
        if let (Difference::New(offer), Applied::Stored | Applied::Existed { .. }) = pair
            && offer.hashes.is_some()
            && !is_uid(offer.position)
            && offer.internal_date <= now
        {
            covered = covered.with(offer.internal_date);
        }
    }
    if covered != before {
        rows.write(tx, id, Followed::Counter(covered.0));
    }
    Ok(())
}

async fn apply(
    tx: &mut Transaction,
    batch: &mut Batch,
    difference: &Difference,
    message: Option<&NewMessage>,
) -> Result<Applied> {
    let too_many = || Ok(Applied::Refused(format!("more than {KEYWORDS_PER_MESSAGE} keywords")));
    match difference {
        Difference::New(offer) if offer.flags.keywords.len() > KEYWORDS_PER_MESSAGE => too_many(),
        Difference::Listed(_, flags) if flags.keywords.len() > KEYWORDS_PER_MESSAGE => too_many(),
        Difference::New(offer) => Box::pin(batch.offer(tx, offer, message)).await,
        Difference::Listed(position, flags) => Box::pin(batch.listed(tx, *position, flags)).await,
        Difference::Gone(position) => batch.gone(tx, *position).await,
        Difference::Unclaimed { position, deletes_before } => {
            Box::pin(batch.unclaimed(tx, *position, *deletes_before)).await
        }
        Difference::Notice(position, octets) => {
            if batch.linked(tx, *position).await?.is_none() {
                batch.rows.write(tx, batch.link_id(*position), Followed::Link(Link::notice(*octets)));
            }
            Ok(Applied::Noted)
        }
    }
}

/// Returns the reads that a difference begins with. A message that is new needs no others.
fn first_reads(account: AccountId, folder: &FollowedFolder, difference: &Difference) -> Vec<Read> {
    let key = |id: ImportId| Read::Key(IMPORTS.key(account, id));
    let link = |position: u64| key(Group::links(folder.id).at(position));
    let offer = match difference {
        Difference::New(offer) => offer,
        Difference::Listed(position, _)
        | Difference::Gone(position)
        | Difference::Notice(position, _)
        | Difference::Unclaimed { position, .. } => {
            return vec![link(*position)];
        }
    };
    let mut reads = vec![link(offer.position)];
    reads.extend(aliases(offer).into_iter().map(key));
    if let Some(hashes) = offer.hashes {
        reads.push(Read::range(Group::copies(hashes.content).all(account)));
        reads.push(key(former_copy_id(&folder.mailbox_name, hashes.content, 0)));
    }
    reads
}
