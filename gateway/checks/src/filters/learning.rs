//! Trains spam filters from users' actions: a message that is reported as junk is spam, and one that is rescued is ham.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use bytes::Bytes;
use sterna_gateway_login::PasswordSource;
use sterna_storage_auxiliary::spam::PENDING_MOVES;
use sterna_storage_directory::Directory;
use sterna_storage_mail::mailstore::MailStore;
use sterna_storage_types::{AccountId, BodyId, Cache, Live, Result, boxed};
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::config::{FilterAddress, LearningConfig};
use super::exchange::{RequestEnd, exchange, invalid};
use crate::spam::Intake;
use crate::spam::actions::{UserAction, lessons, trusted};
use crate::spam::folders::Folders;
use crate::spam::reports::{self, Report};

/// Maximum size of a message that spamd scans, in octets. SpamAssassin's own client also skips larger
/// messages, because scanning them takes minutes.
///
/// Past the limit: spamd judges the beginning of the message.
pub(super) const SPAMD_OCTETS: usize = 500 * 1024;
/// Maximum number of users' commands that are queued for filter training.
const LEARNING_MOVES: usize = 1000;
/// Maximum number of messages from one command that are used to train the filters.
const LEARNED_MESSAGES: usize = 100;
/// Number of messages whose last lesson is remembered, so that a keyword and a move do not both teach it.
const REMEMBERED_LESSONS: u64 = 10_000;
/// Timeout for training a filter with one message.
const LEARNING_TIMEOUT: Duration = Duration::from_secs(10);

/// Whether a filter learns a message as spam or as ham.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Class {
    Spam,
    Ham,
}

/// What a user has done with the messages of an account in one command.
struct Command {
    account: AccountId,
    user: AccountId,
    actions: Vec<UserAction>,
}

/// Handle that reports users' actions to the built-in spam filter and to [`Lessons`]. Cheap to clone.
#[derive(Clone)]
pub struct FilterTrainer {
    built_in: Option<Intake>,
    config: Live<LearningConfig>,
    actions: mpsc::Sender<Command>,
}

/// Reads reported messages and sends them to the filters.
pub struct Lessons {
    actions: mpsc::Receiver<Command>,
    mail: MailStore,
    directory: Directory,
    config: Live<LearningConfig>,
    taught: Cache<(AccountId, BodyId), Class>,
}

impl FilterTrainer {
    /// Creates the handle. Also returns the task that trains other programs.
    pub fn new(
        config: Live<LearningConfig>,
        mail: MailStore,
        directory: Directory,
        built_in: Option<Intake>,
    ) -> (Self, Lessons) {
        let (sender, actions) = mpsc::channel(LEARNING_MOVES);
        let taught = Cache::new(REMEMBERED_LESSONS);
        let trainer = Self { built_in, config: config.clone(), actions: sender };
        (trainer, Lessons { actions, mail, directory, config, taught })
    }

    /// Queues the last things that `user` has done with messages of `account` in one command. Does no I/O. If a
    /// queue is full, they are dropped.
    pub fn note(
        &self,
        account: AccountId,
        user: AccountId,
        actions: impl DoubleEndedIterator<Item = UserAction>,
    ) {
        let mut last: Vec<UserAction> = actions.rev().take(PENDING_MOVES).collect();
        if last.is_empty() {
            return;
        }
        last.reverse();
        if let Some(intake) = &self.built_in {
            intake.acted(account, user, &last);
        }
        if *self.config.load() != LearningConfig::default() {
            let actions = last.split_off(last.len().saturating_sub(LEARNED_MESSAGES));
            let _ = self.actions.try_send(Command { account, user, actions });
        }
    }
}

#[boxed]
impl Lessons {
    /// Trains the filters until every [`FilterTrainer`] is dropped.
    pub async fn run(mut self) {
        let mut commands = Vec::new();
        while self.actions.recv_many(&mut commands, LEARNING_MOVES).await > 0 {
            // An import uploads its messages one by one. They are examined together.
            let mut accounts: BTreeMap<AccountId, Vec<(AccountId, UserAction)>> = BTreeMap::new();
            for Command { account, user, actions } in commands.drain(..) {
                accounts.entry(account).or_default().extend(actions.into_iter().map(|action| (user, action)));
            }
            for (account, actions) in accounts {
                if let Err(error) = self.teach(account, &actions).await {
                    // Meaning: a filter was not trained with messages that a user has moved to or from Junk.
                    // Remedy: see `error`; check the filter's
                    // [settings](docs/admin/filters.md#learning).
                    tracing::warn!(%error, "cannot read moved messages, filters not trained");
                }
            }
        }
    }

    async fn teach(&self, account: AccountId, actions: &[(AccountId, UserAction)]) -> Result<()> {
        let Some(owner) = self.directory.account(account).await? else { return Ok(()) };
        let folders = Folders::new(self.mail.mailboxes(account).await?);
        let all = lessons(&trusted(actions, &owner, &folders), &folders);
        for some in all.chunks(PENDING_MOVES) {
            let found = Box::pin(reports::find(&self.mail, account, &folders, some)).await?;
            for Report { record, is_junk, is_certain } in found {
                let class = if is_junk { Class::Spam } else { Class::Ham };
                let key = (account, record.body);
                if !is_certain
                    || record.size_octets > SPAMD_OCTETS as u64
                    || self.taught.get(&key) == Some(class)
                {
                    continue;
                }
                let reader = self.mail.read(&record).await?;
                let message = reader.read_all(0..reader.len()).await?;
                self.learn(class, &message).await;
                self.taught.insert(key, class);
            }
        }
        Ok(())
    }

    async fn learn(&self, class: Class, message: &Bytes) {
        let LearningConfig { rspamd, rspamd_password, spamd } = &*self.config.load();
        if let Some(address) = rspamd {
            let lesson = learn_rspamd(address, rspamd_password.as_ref(), class, message);
            report("rspamd", timeout(LEARNING_TIMEOUT, lesson).await);
        }
        if let Some(address) = spamd {
            report("spamd", timeout(LEARNING_TIMEOUT, learn_spamd(address, class, message)).await);
        }
    }
}

fn report(filter: &str, learned: std::result::Result<io::Result<()>, tokio::time::error::Elapsed>) {
    match learned.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())) {
        Ok(()) => tracing::debug!(filter, "filter trained with a moved message"),
        // Meaning: a filter was not trained with messages that a user has moved to or from Junk.
        // Remedy: see `error`; check the filter's [settings](docs/admin/filters.md#learning).
        Err(error) => tracing::warn!(filter, %error, "cannot train the filter"),
    }
}

/// Trains rspamd by sending `POST /learnspam` or `POST /learnham` to its controller.
async fn learn_rspamd(
    address: &FilterAddress,
    password: Option<&PasswordSource>,
    class: Class,
    message: &Bytes,
) -> io::Result<()> {
    let path = if class == Class::Spam { "learnspam" } else { "learnham" };
    let mut header = format!("POST /{path} HTTP/1.0\r\nContent-Length: {}\r\n", message.len());
    if let Some(source) = password {
        let password = source.read().await?;
        header.push_str(&format!("Password: {}\r\n", password.expose()));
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
