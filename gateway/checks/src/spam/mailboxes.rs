//! Takes examples from an account's mailboxes: the messages that a person has moved, or a sample of all.

use std::collections::VecDeque;
use std::time::Duration;

use futures::{StreamExt, TryStreamExt, stream};
use rand::seq::SliceRandom;
use sterna_gateway_classifier::{CLASS_EXAMPLES, CLASSIFIED_OCTETS};
use sterna_gateway_message::{ImapEnvelope, header};
use sterna_gateway_net::budget::{self, Budget, Exhausted};
use sterna_storage_auxiliary::spam::{ExampleClass, Learner, Mark, NewExample, SpamStore};
use sterna_storage_directory::Directory;
use sterna_storage_mail::mailstore::{MailStore, Mailbox, MailboxName, MessageMetadata, SpecialUse};
use sterna_storage_types::{AccountId, CompactSort, Error, MailboxKey, Result, SystemFlag, Uid, boxed};

use super::example::{LIMITS, Label, example};
use super::sender::contact_marks;

/// Number of messages that are read at the same time.
const READ_CONCURRENCY: usize = 4;
/// Number of examples that are stored in one transaction.
const STORED_TOGETHER: usize = 100;
/// Memory for the messages that are being read and the examples that wait, in octets.
const READING_OCTETS: usize = 4 << 20;
/// How long learning waits for memory.
pub(super) const LEARNING_MEMORY_TIMEOUT: Duration = Duration::from_secs(10);
/// Read messages of INBOX that are learned as good with each message that is moved to Junk.
const GOOD_PER_JUNK: usize = 5;
/// Maximum recipients of one stored message that become contacts.
const STORED_RECIPIENTS: usize = 20;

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

#[boxed]
impl SpamTrainer {
    /// Learns the newest `sample` messages of Junk as junk, of INBOX and Archive as good, and of Sent with their
    /// recipients. Moves keep their precedence. Returns the number of messages.
    pub async fn learn_mailboxes(&self, learner: Learner, sample: usize) -> Result<usize> {
        let now = self.store.now().await?;
        let mut learned = 0;
        // Good mail comes last, so a message that is in both places counts as good.
        for class in [ExampleClass::Sent, ExampleClass::Junk, ExampleClass::Good] {
            let mut records = Vec::new();
            for mailbox in
                self.mail.mailboxes(learner.account).await?.iter().filter(|one| class_of(one) == Some(class))
            {
                let mut newest = self.newest(learner.account, mailbox, sample).await?;
                // Unread mail may be junk that is not yet sorted. If most is unread, the flag is ignored.
                if class == ExampleClass::Good
                    && 2 * newest.iter().filter(|one| is_read(one)).count() > newest.len()
                {
                    newest.retain(is_read);
                }
                records.extend(newest);
                records.compact_sort_by_key(|record| record.internal_date);
                records.drain(..records.len().saturating_sub(sample));
            }
            let label = |record: &MessageMetadata| Label {
                class,
                is_moved: false,
                time: record.internal_date.min(now),
            };
            learned +=
                self.learn(learner, records.into_iter().map(|one| (label(&one), one)).collect()).await?;
        }
        Ok(learned)
    }

    /// Learns the messages that wait because a person has moved them. Returns their number.
    pub(super) async fn learn_moves(&self, learner: Learner) -> Result<usize> {
        let account = learner.account;
        let moves = self.store.moves(account).await?;
        let time = self.store.now().await?;
        let mut messages = Vec::new();
        for run in moves.chunk_by(|one, other| one.mailbox == other.mailbox) {
            let uids: Vec<Uid> = run.iter().map(|moved| moved.uid).collect();
            let records = match self
                .mail
                .records_with_expunged(MailboxKey { account, mailbox: run[0].mailbox }, &uids)
                .await
            {
                Err(Error::NotFound(_)) => continue,
                records => records?,
            };
            for (moved, record) in run.iter().zip(records) {
                let class = if moved.is_junk { ExampleClass::Junk } else { ExampleClass::Good };
                messages.extend(record.map(|record| (Label { class, is_moved: true, time }, record)));
            }
        }
        // People move little good mail. Without more of it there would be no model, or too low a threshold.
        let good = GOOD_PER_JUNK * moves.iter().filter(|moved| moved.is_junk).count();
        if good > 0 {
            let inbox = self.mail.mailbox(account, &MailboxName::inbox()).await?;
            let mut read = self.newest(account, &inbox, CLASS_EXAMPLES).await?;
            read.retain(is_read);
            read.shuffle(&mut rand::rng());
            for record in read.into_iter().take(good.min(CLASS_EXAMPLES / 4)) {
                let label = Label {
                    class: ExampleClass::Good,
                    is_moved: false,
                    time: record.internal_date.min(time),
                };
                messages.push((label, record));
            }
        }
        let learned = self.learn(learner, messages).await?;
        self.store.remove_moves(account, &moves).await?;
        Ok(learned)
    }

    /// Returns the last `count` messages of a mailbox. Reads growing ranges of UIDs from its end.
    async fn newest(
        &self,
        account: AccountId,
        mailbox: &Mailbox,
        count: usize,
    ) -> Result<Vec<MessageMetadata>> {
        let mut end = self.mail.status(account, mailbox.id).await?.uid_next;
        let mut width = count as u32;
        let mut newest = Vec::new();
        while newest.len() < count
            && let Some(last) = Uid::new(end.saturating_sub(1))
        {
            let first = Uid::new(end.saturating_sub(width)).unwrap_or(Uid::MIN);
            let mut found = VecDeque::new();
            let mut records = Box::pin(self.mail.records(account, mailbox.id, first..=last));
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

    async fn learn(&self, learner: Learner, messages: Vec<(Label, MessageMetadata)>) -> Result<usize> {
        let _memory =
            self.budget.reserve(READING_OCTETS, LEARNING_MEMORY_TIMEOUT).await.map_err(out_of_memory)?;
        let mut learned = 0;
        for batch in messages.chunks(STORED_TOGETHER) {
            let reads: Vec<_> = batch.iter().map(|(label, record)| self.read(record, *label)).collect();
            let lessons: Vec<_> = stream::iter(reads).buffered(READ_CONCURRENCY).try_collect().await?;
            let (examples, contacts): (Vec<_>, Vec<_>) =
                lessons.into_iter().flatten().map(|lesson| (lesson.example, lesson.contacts)).unzip();
            self.store.add_examples(learner, &examples, LIMITS).await?;
            if contacts.iter().any(|marks| !marks.is_empty()) {
                self.store.add_contacts(learner, &contacts.concat()).await?;
            }
            learned += examples.len();
        }
        Ok(learned)
    }

    /// Returns `None` for a message that is gone or damaged, or that teaches nothing.
    async fn read(&self, record: &MessageMetadata, label: Label) -> Result<Option<Lesson>> {
        let head = async {
            let reader = self.mail.read(record).await?;
            reader
                .read_all(
                    0..reader.len().min(CLASSIFIED_OCTETS as u64 + u64::from(record.local_header_octets)),
                )
                .await
        };
        match Box::pin(head).await {
            Ok(head) => Ok(budget::spawn_compute(move || lesson(&head, label)).await.ok().flatten()),
            Err(Error::NotFound(_) | Error::Corrupt(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }
}

fn is_read(record: &MessageMetadata) -> bool {
    record.flags.contains(SystemFlag::Seen)
}

fn class_of(mailbox: &Mailbox) -> Option<ExampleClass> {
    match mailbox.special_use {
        Some(SpecialUse::Junk) => Some(ExampleClass::Junk),
        Some(SpecialUse::Sent) => Some(ExampleClass::Sent),
        Some(SpecialUse::Archive) => Some(ExampleClass::Good),
        _ => (mailbox.name == MailboxName::inbox()).then_some(ExampleClass::Good),
    }
}

fn lesson(message: &[u8], label: Label) -> Option<Lesson> {
    let section = &message[..header::length(message)];
    let mut contacts = Vec::new();
    match label.class {
        ExampleClass::Junk if !label.is_moved && is_own_verdict(section) => return None,
        ExampleClass::Sent => {
            let ImapEnvelope { to, cc, bcc, .. } = ImapEnvelope::from_header(section);
            let recipients = to.iter().chain(&cc).chain(&bcc).filter_map(|one| one.to_address());
            contacts = contact_marks(section, recipients.take(STORED_RECIPIENTS));
        }
        _ => {}
    }
    Some(Lesson { example: example(message, label), contacts })
}

/// Returns whether this filter has filed the message into Junk. Learning from that would confirm its errors.
fn is_own_verdict(section: &[u8]) -> bool {
    header::fields(section).find(|field| field.is("X-Spam-Status")).is_some_and(|field| {
        let names = |code: &str| memchr::memmem::find(field.value, code.as_bytes()).is_some();
        field.text().starts_with(b"Yes") && ["classifier=", "junk-", "blocked-sender="].into_iter().any(names)
    })
}
