//! Takes examples from an account's mailboxes: the messages that a person has reported, or a sample of all.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use futures::{StreamExt, TryStreamExt, stream};
use rand::seq::SliceRandom;
use sterna_gateway_classifier::{CLASS_EXAMPLES, CLASSIFIED_OCTETS};
use sterna_gateway_message::{ImapEnvelope, header};
use sterna_gateway_net::budget::{self, Budget, Exhausted};
use sterna_storage_auxiliary::spam::{ExampleClass, ExampleEntry, Learner, Mark, NewExample, SpamStore};
use sterna_storage_directory::Directory;
use sterna_storage_mail::mailstore::{MailStore, MessageMetadata};
use sterna_storage_types::{
    AccountId, BodyId, CompactSort, Error, MailboxId, Result, SystemFlag, Timestamp, Uid, boxed,
};

use super::actions::JunkKeywords;
use super::example::{LIMITS, Label, example};
use super::folder_names::FolderKind;
use super::folders::Folders;
use super::reports::{self, Report};
use super::reputation;
use super::sender::{Sender, contact_marks};

/// Number of messages that are read at the same time.
const READ_CONCURRENCY: usize = 4;
/// Number of examples that are stored in one transaction.
const STORED_TOGETHER: usize = 100;
/// Memory for the messages that are being read and the examples that wait, in octets.
const READING_OCTETS: usize = 4 << 20;
/// How long learning waits for memory.
pub(super) const LEARNING_MEMORY_TIMEOUT: Duration = Duration::from_secs(10);
/// Number of contacts that are changed in one transaction.
const CONTACTS_TOGETHER: usize = 2000;
/// Number of folders from which a whole sample is read. More folders share that work.
const SAMPLED_FOLDERS: usize = 10;
/// Messages that are read of each folder, however many there are.
const FOLDER_SAMPLE: usize = 20;
/// Read messages that are learned as good with each message that is reported as junk.
const GOOD_PER_JUNK: usize = 5;
/// Maximum recipients of one stored message that become contacts.
const STORED_RECIPIENTS: usize = 20;

/// Messages of each class that are taken after an import, however large the domain is. They suffice for a model.
const IMPORT_SAMPLE: usize = CLASS_EXAMPLES / 4;
/// Number of accounts from which a domain has that sample.
const IMPORT_SAMPLE_ACCOUNTS: usize = 40;
/// How far the clock that dates saved mail may be behind the store clock.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(60);

/// Returns how many messages of each class are taken from each of so many accounts. A large domain has enough
/// examples with fewer from each.
pub fn sample_size(accounts: usize) -> usize {
    (10 * CLASS_EXAMPLES / accounts.max(1)).clamp(100, CLASS_EXAMPLES)
}

pub(super) fn out_of_memory(error: Exhausted) -> Error {
    Error::Overloaded(error.to_string().into())
}

/// Reads mail, and trains the spam filter with it.
#[derive(Clone)]
pub struct SpamTrainer {
    /// What has been learned.
    pub store: SpamStore,
    /// The mailboxes.
    pub mail: MailStore,
    /// The accounts.
    pub directory: Directory,
    /// The node's memory and processor time.
    pub budget: Budget,
}

/// What is learned from one message.
struct Lesson {
    example: NewExample,
    contacts: Vec<Mark>,
}

/// A message that has become an example.
struct Learned {
    class: ExampleClass,
    entry: ExampleEntry,
    /// The contacts that a sent message makes, or the messages to which reported junk replies.
    contacts: Vec<Mark>,
}

#[boxed]
impl SpamTrainer {
    /// Learns the newest `sample` messages of junk, of the mail that the user keeps, and of sent mail with its
    /// recipients. Moves keep their precedence. Returns the number of messages.
    pub async fn learn_mailboxes(&self, learner: Learner, sample: usize) -> Result<usize> {
        self.learn_saved(learner, sample, None).await
    }

    /// Like [`Self::learn_mailboxes`], but reads only the messages that were saved from `since` on, and none that
    /// this server has delivered: no person may have checked where those are.
    pub(super) async fn learn_imports(&self, learner: Learner, since: Option<Timestamp>) -> Result<()> {
        let accounts = self.directory.account_ids_of(&[learner.domain], None, IMPORT_SAMPLE_ACCOUNTS).await?;
        let sample = sample_size(accounts.len()).max(IMPORT_SAMPLE);
        self.learn_saved(learner, sample, since.map(|since| since.minus(CLOCK_TOLERANCE))).await.map(drop)
    }

    async fn learn_saved(&self, learner: Learner, sample: usize, since: Option<Timestamp>) -> Result<usize> {
        let account = learner.account;
        let now = self.store.now().await?;
        let folders = self.own_folders(account).await?;
        let sent = self.sample(account, &folders, FolderKind::Sent, sample).await?;
        let mut junk = self.sample(account, &folders, FolderKind::Junk, sample).await?;
        let mut good = self.sample(account, &folders, FolderKind::Kept, sample).await?;
        junk.retain(|record| is_marked_junk(record) != Some(false));
        junk.extend(good.extract_if(.., |record| is_marked_junk(record) == Some(true)));
        let mut learned = Vec::new();
        // Good mail comes last, so a message that is in both places counts as good.
        for (class, records) in
            [(ExampleClass::Sent, sent), (ExampleClass::Junk, junk), (ExampleClass::Good, good)]
        {
            let new =
                records.into_iter().filter(|record| since.is_none_or(|since| is_imported(record, since)));
            let messages = new.map(|record| as_found(class, record, now)).collect();
            let more = self.learn(learner, messages).await?;
            learned.extend(more);
        }
        self.learn_contacts(learner, &learned).await?;
        Ok(learned.len())
    }

    /// Reads the newest messages in the folders of these kinds, without learning them. Returns the marks of their
    /// examples and of the contacts that they make, each with a body that has it.
    pub(super) async fn find_marks(
        &self,
        account: AccountId,
        kinds: &[FolderKind],
    ) -> Result<BTreeMap<Mark, BodyId>> {
        let folders = self.own_folders(account).await?;
        let mut marks = BTreeMap::new();
        for kind in kinds {
            let class = if *kind == FolderKind::Sent { ExampleClass::Sent } else { ExampleClass::Good };
            // The mark of an example is the same in each class, and no verdict excludes a moved message.
            let label = Label { class, is_moved: true, time: Timestamp::from_secs(0) };
            let records = self.sample(account, &folders, *kind, CLASS_EXAMPLES).await?;
            for batch in records.chunks(STORED_TOGETHER) {
                let _memory = self
                    .budget
                    .reserve(READING_OCTETS, LEARNING_MEMORY_TIMEOUT)
                    .await
                    .map_err(out_of_memory)?;
                let reads: Vec<_> = batch.iter().map(|record| self.read(record, label)).collect();
                let lessons: Vec<_> = stream::iter(reads).buffered(READ_CONCURRENCY).try_collect().await?;
                for (record, read) in batch.iter().zip(lessons) {
                    let Some(Lesson { example, contacts }) = read else { continue };
                    marks.extend(
                        contacts.into_iter().chain([example.entry.id]).map(|mark| (mark, record.body)),
                    );
                }
            }
        }
        Ok(marks)
    }

    /// Returns the folders from which samples are taken.
    async fn own_folders(&self, account: AccountId) -> Result<Folders> {
        let shared = self.mail.acl_mailboxes(account).await?;
        Ok(Folders::without_shared(self.mail.mailboxes(account).await?, &shared))
    }

    /// Returns the newest `sample` messages in the folders of a kind, the oldest first.
    async fn sample(
        &self,
        account: AccountId,
        folders: &Folders,
        kind: FolderKind,
        sample: usize,
    ) -> Result<Vec<MessageMetadata>> {
        let mailboxes = folders.all(kind);
        let share = (SAMPLED_FOLDERS * sample / mailboxes.len().max(1)).max(FOLDER_SAMPLE).min(sample);
        let keep_newest = |records: &mut Vec<MessageMetadata>| {
            records.compact_sort_by_key(|record| record.internal_date);
            records.drain(..records.len().saturating_sub(sample));
        };
        let mut records = Vec::new();
        for (rank, mailbox) in mailboxes.into_iter().enumerate() {
            let mut newest = self.newest(account, mailbox, if rank < 2 { sample } else { share }).await?;
            // Unread mail may be junk that is not yet sorted. If most is unread, the flag is ignored.
            if kind == FolderKind::Kept && 2 * newest.iter().filter(|one| is_read(one)).count() > newest.len()
            {
                newest.retain(is_read);
            }
            records.extend(newest);
            if records.len() > 2 * sample {
                keep_newest(&mut records);
            }
        }
        keep_newest(&mut records);
        Ok(records)
    }

    /// Makes the recipients of sent mail contacts, except those whose mail was junk afterwards.
    async fn learn_contacts(&self, learner: Learner, learned: &[Learned]) -> Result<()> {
        let reported = reputation::reported(&self.store.index(learner.account).await?);
        let mut ended = Vec::new();
        let mut contacts = Vec::new();
        for Learned { entry, contacts: marks, .. } in learned {
            for mark in marks {
                match reported.get(mark).is_some_and(|time_s| *time_s >= entry.time_s) {
                    true => ended.push(*mark),
                    false => contacts.push(*mark),
                }
            }
        }
        for marks in ended.chunks(CONTACTS_TOGETHER) {
            self.store.remove_contacts(learner, marks).await?;
        }
        for marks in contacts.chunks(CONTACTS_TOGETHER) {
            self.store.add_contacts(learner, marks).await?;
        }
        Ok(())
    }

    /// Learns the messages that wait because a person has moved, marked or uploaded them. Returns their number.
    pub(super) async fn learn_moves(&self, learner: Learner) -> Result<usize> {
        let account = learner.account;
        let moves = self.store.moves(account).await?;
        let time = self.store.now().await?;
        let folders = Folders::new(self.mail.mailboxes(account).await?);
        let reports = Box::pin(reports::find(&self.mail, account, &folders, &moves)).await?;
        Box::pin(reports::clear_suspicion(&self.mail, account, &reports)).await?;
        let junk = reports.iter().filter(|report| report.is_junk).count();
        let mut messages = Vec::new();
        for Report { record, is_junk, is_certain } in reports {
            let class = if is_junk { ExampleClass::Junk } else { ExampleClass::Good };
            messages.push(match is_certain {
                true => (Label { class, is_moved: true, time }, record),
                false => as_found(class, record, time),
            });
        }
        // People move little good mail. Without more of it there would be no model, or too low a threshold.
        let good = self.read_mail(account, (GOOD_PER_JUNK * junk).min(CLASS_EXAMPLES / 4)).await?;
        messages.extend(good.into_iter().map(|record| as_found(ExampleClass::Good, record, time)));
        let learned = self.learn(learner, messages).await?;
        if junk > 0 {
            self.end_contacts(learner, &learned).await?;
        }
        self.store.remove_moves(account, &moves).await?;
        Ok(learned.len())
    }

    /// Returns up to `count` random messages that the user has read and kept: from INBOX, and from other folders if
    /// that has too few.
    async fn read_mail(&self, account: AccountId, count: usize) -> Result<Vec<MessageMetadata>> {
        let mut found = Vec::new();
        let mut mailboxes =
            if count == 0 { Vec::new() } else { self.own_folders(account).await?.all(FolderKind::Kept) };
        if let Some((_inbox, others)) = mailboxes.split_first_mut() {
            others.shuffle(&mut rand::rng());
        }
        mailboxes.truncate(SAMPLED_FOLDERS);
        for mailbox in mailboxes {
            let mut read = self.newest(account, mailbox, CLASS_EXAMPLES).await?;
            read.retain(|record| is_read(record) && is_marked_junk(record) != Some(true));
            read.shuffle(&mut rand::rng());
            read.truncate(count - found.len());
            found.extend(read);
            if found.len() == count {
                break;
            }
        }
        Ok(found)
    }

    /// Lets reports win over the mail that the user has sent before. Mail that it sends later makes a contact again.
    async fn end_contacts(&self, learner: Learner, learned: &[Learned]) -> Result<()> {
        let reported = reputation::reported(&self.store.index(learner.account).await?);
        let mut ended: Vec<Mark> = Vec::new();
        for junk in learned.iter().filter(|one| one.class == ExampleClass::Junk) {
            ended.extend(junk.entry.senders[0].filter(|address| reported.contains_key(address)));
            ended.extend_from_slice(&junk.contacts);
        }
        for marks in ended.chunks(CONTACTS_TOGETHER) {
            self.store.remove_contacts(learner, marks).await?;
        }
        Ok(())
    }

    /// Returns the last `count` messages of a mailbox. Reads growing ranges of UIDs from its end.
    async fn newest(
        &self,
        account: AccountId,
        mailbox: MailboxId,
        count: usize,
    ) -> Result<Vec<MessageMetadata>> {
        let mut end = self.mail.status(account, mailbox).await?.uid_next;
        let mut width = count as u32;
        let mut newest = Vec::new();
        while newest.len() < count
            && let Some(last) = Uid::new(end.saturating_sub(1))
        {
            let first = Uid::new(end.saturating_sub(width)).unwrap_or(Uid::MIN);
            let mut found = VecDeque::new();
            let mut records = Box::pin(self.mail.records(account, mailbox, first..=last));
            while let Some((_, record)) = records.try_next().await? {
                found.extend(Some(record).filter(|record| !record.flags.contains(SystemFlag::Deleted)));
                found.drain(..found.len().saturating_sub(count - newest.len()));
            }
            newest.splice(..0, found);
            end = first.get();
            width = width.saturating_mul(2);
        }
        Ok(newest)
    }

    async fn learn(&self, learner: Learner, messages: Vec<(Label, MessageMetadata)>) -> Result<Vec<Learned>> {
        let _memory =
            self.budget.reserve(READING_OCTETS, LEARNING_MEMORY_TIMEOUT).await.map_err(out_of_memory)?;
        let mut learned = Vec::new();
        for batch in messages.chunks(STORED_TOGETHER) {
            let reads: Vec<_> = batch.iter().map(|(label, record)| self.read(record, *label)).collect();
            let lessons: Vec<_> = stream::iter(reads).buffered(READ_CONCURRENCY).try_collect().await?;
            let mut examples = Vec::new();
            for Lesson { example, contacts } in lessons.into_iter().flatten() {
                learned.push(Learned { class: example.class, entry: example.entry, contacts });
                examples.push(example);
            }
            self.store.add_examples(learner, &examples, LIMITS).await?;
        }
        Ok(learned)
    }

    /// Returns `None` for a message that is gone or damaged, or that teaches nothing.
    async fn read(&self, record: &MessageMetadata, label: Label) -> Result<Option<Lesson>> {
        let octets = CLASSIFIED_OCTETS as u64 + u64::from(record.local_header_octets);
        let Some(head) = reports::read_start(&self.mail, record, octets).await? else { return Ok(None) };
        let is_read = is_read(record);
        let read = budget::spawn_compute(move || lesson(&head, label, is_read)).await.ok().flatten();
        Ok(read.map(|mut one| {
            one.example.body = Some(record.body);
            one
        }))
    }
}

/// Returns whether an import can have saved a message from `since` on. Delivered mail has a local header.
fn is_imported(record: &MessageMetadata, since: Timestamp) -> bool {
    record.save_date >= since && record.local_header_octets == 0
}

fn is_read(record: &MessageMetadata) -> bool {
    record.flags.contains(SystemFlag::Seen)
}

fn is_marked_junk(record: &MessageMetadata) -> Option<bool> {
    JunkKeywords::of(&record.flags).is_junk()
}

/// Labels a message that no person has judged.
fn as_found(class: ExampleClass, record: MessageMetadata, now: Timestamp) -> (Label, MessageMetadata) {
    (Label { class, is_moved: false, time: record.internal_date.min(now) }, record)
}

fn lesson(message: &[u8], label: Label, is_read: bool) -> Option<Lesson> {
    let section = &message[..header::length(message)];
    let mut contacts = Vec::new();
    match label.class {
        _ if is_own_notice(section) => return None,
        ExampleClass::Junk if label.is_moved => contacts = Sender::claimed(section).references,
        ExampleClass::Junk if is_own_verdict(section) => return None,
        // A script may file junk into any folder.
        ExampleClass::Good if !label.is_moved && !is_read && has_junk_verdict(section) => return None,
        ExampleClass::Sent => {
            let ImapEnvelope { to, cc, bcc, .. } = ImapEnvelope::from_header(section);
            let recipients = to.iter().chain(&cc).chain(&bcc).filter_map(|one| one.to_address());
            contacts = contact_marks(section, recipients.take(STORED_RECIPIENTS));
        }
        _ => {}
    }
    Some(Lesson { example: example(message, label), contacts })
}

/// Returns whether this server has written the message. A digest of the quarantine quotes junk, but is none. Mail
/// from any client has a Received field.
fn is_own_notice(section: &[u8]) -> bool {
    section.starts_with(b"Return-Path: <>\r\n")
        && header::fields(section).any(|field| field.is("Auto-Submitted"))
        && !header::fields(section).any(|field| field.is("Received"))
}

fn has_junk_verdict(section: &[u8]) -> bool {
    let status = header::fields(section).find(|field| field.is("X-Spam-Status"));
    status.is_some_and(|field| field.text().starts_with(b"Yes"))
}

/// Returns whether this filter has filed the message into Junk. Learning from that would confirm its errors.
fn is_own_verdict(section: &[u8]) -> bool {
    header::fields(section).find(|field| field.is("X-Spam-Status")).is_some_and(|field| {
        let names = |code: &str| memchr::memmem::find(field.value, code.as_bytes()).is_some();
        field.text().starts_with(b"Yes") && ["classifier=", "junk-", "blocked-sender="].into_iter().any(names)
    })
}
