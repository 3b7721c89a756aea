//! Trains spam filters from users' actions: a message moved to Junk is spam, and a message moved out of Junk
//! is ham.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use sterna_storage_mail::mailstore::{MailStore, SpecialUse};
use sterna_storage_types::{AccountId, MailboxId, Result, Uid, boxed};
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::config::{FilterAddress, LearningConfig};
use super::exchange::{RequestEnd, exchange, invalid};
use crate::spam::{Intake, is_moved_as_junk};

/// Maximum size of a message that spamd scans, in octets. SpamAssassin's own client also skips larger
/// messages, because scanning them takes minutes.
pub(super) const SPAMD_OCTETS: usize = 500 * 1024;
/// Maximum number of move operations into and out of the Junk mailbox that are queued for filter training.
const LEARNING_MOVES: usize = 1000;
/// Maximum number of messages from one move operation that are used to train the filters.
const LEARNED_MESSAGES: usize = 100;
/// Timeout for training a filter with one message.
const LEARNING_TIMEOUT: Duration = Duration::from_secs(10);

/// Messages that a person has moved or copied to another mailbox of the same account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Moved {
    /// The account.
    pub account: AccountId,
    /// The source mailbox.
    pub from: MailboxId,
    /// The target mailbox.
    pub to: MailboxId,
    /// The UIDs of the messages in `to`.
    pub uids: Vec<Uid>,
}

/// Whether a filter learns a message as spam or as ham.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Class {
    Spam,
    Ham,
}

/// Handle that reports moved messages to the built-in spam filter and to [`Lessons`]. Cheap to clone.
#[derive(Clone)]
pub struct FilterTrainer {
    built_in: Option<Intake>,
    moves: Option<mpsc::Sender<Moved>>,
}

/// Reads moved messages and sends them to the filters.
pub struct Lessons {
    moves: mpsc::Receiver<Moved>,
    mail: MailStore,
    config: Arc<LearningConfig>,
}

impl FilterTrainer {
    /// Creates the handle. Also returns the task that trains other programs, if any is configured.
    pub fn new(
        config: &LearningConfig,
        mail: MailStore,
        built_in: Option<Intake>,
    ) -> (Self, Option<Lessons>) {
        if *config == LearningConfig::default() {
            return (Self { built_in, moves: None }, None);
        }
        let (sender, moves) = mpsc::channel(LEARNING_MOVES);
        (
            Self { built_in, moves: Some(sender) },
            Some(Lessons { moves, mail, config: Arc::new(config.clone()) }),
        )
    }

    /// Queues a move for training. If a queue is full, the move is dropped.
    pub fn moved(&self, moved: Moved) {
        if let Some(intake) = &self.built_in {
            intake.moved(moved.account, moved.from, moved.to, &moved.uids);
        }
        if let Some(moves) = &self.moves {
            let _ = moves.try_send(moved);
        }
    }
}

#[boxed]
impl Lessons {
    /// Trains the filters until every [`FilterTrainer`] is dropped.
    pub async fn run(mut self) {
        while let Some(moved) = self.moves.recv().await {
            if let Err(error) = self.teach(&moved).await {
                tracing::warn!(%error, "cannot read moved messages, filters not trained");
            }
        }
    }

    async fn teach(&self, moved: &Moved) -> Result<()> {
        let mailboxes = self.mail.mailboxes(moved.account).await?;
        let use_of = |id| mailboxes.iter().find(|mailbox| mailbox.id == id).and_then(|one| one.special_use);
        let Some(class) = class_of(use_of(moved.from), use_of(moved.to)) else { return Ok(()) };
        for uid in moved.uids.iter().take(LEARNED_MESSAGES) {
            let record = self.mail.record_with_expunged(moved.account, moved.to, *uid).await?;
            let reader = self.mail.read(&record).await?;
            if reader.len() > SPAMD_OCTETS as u64 {
                continue;
            }
            let message = reader.read_all(0..reader.len()).await?;
            self.learn(class, &message).await;
        }
        Ok(())
    }

    async fn learn(&self, class: Class, message: &Bytes) {
        let LearningConfig { rspamd, rspamd_password_file, spamd } = &*self.config;
        if let Some(address) = rspamd {
            let lesson = learn_rspamd(address, rspamd_password_file.as_deref(), class, message);
            report("rspamd", timeout(LEARNING_TIMEOUT, lesson).await);
        }
        if let Some(address) = spamd {
            report("spamd", timeout(LEARNING_TIMEOUT, learn_spamd(address, class, message)).await);
        }
    }
}

/// Classifies a moved message by the special uses of its source and target mailboxes. A move from Junk to
/// Trash does not classify the message as ham.
fn class_of(from: Option<SpecialUse>, to: Option<SpecialUse>) -> Option<Class> {
    is_moved_as_junk(from, to).map(|is_junk| if is_junk { Class::Spam } else { Class::Ham })
}

fn report(filter: &str, learned: std::result::Result<io::Result<()>, tokio::time::error::Elapsed>) {
    match learned.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())) {
        Ok(()) => tracing::debug!(filter, "filter trained with a moved message"),
        Err(error) => tracing::warn!(filter, %error, "cannot train the filter"),
    }
}

/// Trains rspamd by sending `POST /learnspam` or `POST /learnham` to its controller.
async fn learn_rspamd(
    address: &FilterAddress,
    password_file: Option<&Path>,
    class: Class,
    message: &Bytes,
) -> io::Result<()> {
    let path = if class == Class::Spam { "learnspam" } else { "learnham" };
    let mut header = format!("POST /{path} HTTP/1.0\r\nContent-Length: {}\r\n", message.len());
    if let Some(file) = password_file {
        let password = tokio::fs::read_to_string(file).await?;
        let line = password.lines().next().unwrap_or_default().trim_end();
        header.push_str(&format!("Password: {line}\r\n"));
    }
    header.push_str("\r\n");
    let reply = exchange(address, &[header.into(), message.clone()], RequestEnd::Length).await?;
    // Status 208 means that rspamd has already learned this message.
    match reply.split(|octet| *octet == b' ').nth(1) {
        Some(b"200" | b"204" | b"208") => Ok(()),
        _ => Err(invalid(&reply)),
    }
}

/// Trains spamd with the `TELL` command. spamd must be started with `--allow-tell`.
async fn learn_spamd(address: &FilterAddress, class: Class, message: &Bytes) -> io::Result<()> {
    let class = if class == Class::Spam { "spam" } else { "ham" };
    let octets = message.len();
    let command =
        format!("TELL SPAMC/1.5\r\nContent-length: {octets}\r\nMessage-class: {class}\r\nSet: local\r\n\r\n");
    let reply = exchange(address, &[Bytes::from(command), message.clone()], RequestEnd::Close).await?;
    let is_done = reply.starts_with(b"SPAMD/") && reply.split(|octet| *octet == b' ').nth(1) == Some(b"0");
    if is_done { Ok(()) } else { Err(invalid(&reply)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn moves_to_and_from_junk_are_lessons() {
        let junk = Some(SpecialUse::Junk);
        let trash = Some(SpecialUse::Trash);
        for (from, to, class) in [
            (None, junk, Some(Class::Spam)),
            (trash, junk, Some(Class::Spam)),
            (junk, None, Some(Class::Ham)),
            (junk, Some(SpecialUse::Archive), Some(Class::Ham)),
            (junk, trash, None),
            (junk, junk, None),
            (None, trash, None),
            (None, None, None),
        ] {
            assert_eq!(class_of(from, to), class, "{from:?} {to:?}");
        }
    }
}
