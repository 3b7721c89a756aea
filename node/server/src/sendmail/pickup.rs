//! Takes the messages out of the spool. A file is removed only after the server has stored its message. After a
//! crash between the two, the file's queue id shows that its message is stored.

use std::collections::{HashMap, HashSet};
use std::ffi::OsString;
use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt as _;
use std::time::Duration;

use sterna_gateway_checks::spam::Advisor;
use sterna_gateway_delivery::dkim::SignerCache;
use sterna_gateway_delivery::inbound::local_mail::{LocalMail, LocalSubmission};
use sterna_gateway_delivery::inbound::recipients::RecipientResolver;
use sterna_gateway_delivery::inbound::system_aliases::SystemAliases;
use sterna_gateway_net::budget::{Budget, Payer, Reservation};
use sterna_gateway_smtp::codec::Reply;
use sterna_gateway_smtp::driver::MEMORY_TIMEOUT;
use sterna_node_config::{Config, LiveConfig};
use sterna_node_operations::folder_access::SystemUser;
use sterna_storage_kv::shards::{FailureLog, Outcome, Worker};
use sterna_storage_types::{CompactSort, QueueId, Result, spawn_blocking};
use tokio::time::Instant;

use super::spool::{CALL_OCTETS, Call, Entry, Limits, Spool};
use crate::context::NodeContext;
use crate::judge::{judge, judge_settings};

/// Pause between two looks into the spool.
const PICKUP_INTERVAL: Duration = Duration::from_secs(1);
/// Pause before a message is tried again.
const PICKUP_RETRY: Duration = Duration::from_secs(15);
/// Messages of one user in one round. A shutdown waits for the round.
const PICKUP_MESSAGES: usize = 20;
/// How long a shutdown waits for the round.
const PICKUP_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

struct Pickup {
    spool: Spool,
    config: LiveConfig,
    submission: LocalSubmission,
    budget: Budget,
    /// The files to skip, each until a time.
    skipped: HashMap<OsString, Instant>,
}

/// Why a message is not accepted.
enum Failure {
    Temporary(String),
    Permanent(String),
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            ErrorKind::InvalidData => Self::Permanent(error.to_string()),
            _ => Self::Temporary(error.to_string()),
        }
    }
}

impl From<Reply> for Failure {
    fn from(reply: Reply) -> Self {
        if reply.code() < 500 {
            Self::Temporary(reply.to_string())
        } else {
            Self::Permanent(reply.to_string())
        }
    }
}

/// Returns the worker, if the spool belongs to this process's user. A demo or a trial copy beside the real server must
/// not take its mail.
pub(crate) fn worker(config: &Config, context: &NodeContext) -> anyhow::Result<Option<Worker>> {
    let folder = &config.sendmail.spool;
    if config.is_trial
        || !fs::metadata(folder).is_ok_and(|found| found.uid() == rustix::process::geteuid().as_raw())
    {
        return Ok(None);
    }
    if let Err(error) = rustix::fs::access(folder, rustix::fs::Access::WRITE_OK) {
        // Meaning: the mail of this machine's programs waits in `folder`.
        // Remedy: add the folder to `ReadWritePaths` of the service, and restart it.
        tracing::warn!(folder = %folder.display(), %error, "cannot write to the spool of sendmail");
        return Ok(None);
    }
    let stores = &context.stores;
    let (directory, advisor) = (stores.directory.clone(), Advisor::new(stores.spam.clone(), false));
    let judge = context
        .config
        .derive(judge_settings, move |config| judge(config, directory.clone(), advisor.clone()))?;
    let pickup = Pickup {
        spool: Spool(folder.clone()),
        config: context.config.clone(),
        submission: LocalSubmission {
            recipients: RecipientResolver::new(
                stores.directory.clone(),
                stores.mail.clone(),
                config.host_name(),
            ),
            acceptor: context.deliverer.clone().into(),
            judge,
            signers: SignerCache::default(),
            machine: Config::default().host_name(),
        },
        budget: context.budget.clone(),
        skipped: HashMap::new(),
    };
    let worker = Worker::calling("sendmail", PICKUP_INTERVAL, pickup, |pickup, _| {
        let budget = pickup.budget.clone();
        Box::pin(budget.metered(Payer::Node, pickup.round()))
    });
    Ok(Some(
        worker
            .finishing_round()
            .with_shutdown_timeout(PICKUP_SHUTDOWN_TIMEOUT)
            .retrying_after(PICKUP_RETRY)
            // Meaning: the mail of this machine's programs waits.
            // Remedy: see `error`, and check the rights of `sendmail.spool`.
            .on_failure(FailureLog::Warn("cannot read the spool of sendmail, will retry")),
    ))
}

/// Runs file operations beside the async workers.
async fn blocking<T: Send + 'static>(work: impl FnOnce() -> io::Result<T> + Send + 'static) -> io::Result<T> {
    spawn_blocking(work).await.map_err(io::Error::other)?
}

/// Returns the messages for one round, oldest first. Each user has a share, so that none holds up another's alerts.
fn fair_share(entries: impl Iterator<Item = Entry>) -> Vec<Entry> {
    let mut counts: HashMap<u32, usize> = HashMap::new();
    let is_within_share = |entry: &Entry| {
        let count = counts.entry(entry.user).or_default();
        *count += 1;
        *count <= PICKUP_MESSAGES
    };
    let mut due: Vec<Entry> = entries.filter(is_within_share).collect();
    due.compact_sort_by_key(|entry| entry.id);
    due
}

impl Pickup {
    async fn round(&mut self) -> Result<Outcome> {
        let now = Instant::now();
        self.skipped.retain(|_, until| *until > now);
        let spool = self.spool.clone();
        let skipped = self.skipped.clone();
        let is_due = move |entry: &Entry| !entry.is_refused && !skipped.contains_key(&entry.name);
        let limits = Limits::from(&*self.config.current());
        let due = blocking(move || {
            // A full folder must still be emptied.
            if spool.limits() != Some(limits)
                && let Err(error) = spool.write_limits(limits)
            {
                tracing::debug!(%error, "cannot state the limits in the spool of sendmail");
            }
            Ok(fair_share(spool.entries()?.filter(is_due)))
        })
        .await?;
        let mut waiting_users = HashSet::new();
        for entry in &due {
            if !waiting_users.contains(&entry.user) && !Box::pin(self.take(entry)).await {
                waiting_users.insert(entry.user);
            }
        }
        if !waiting_users.is_empty() {
            return Ok(Outcome::BEHIND);
        }
        Ok(if due.len() >= PICKUP_MESSAGES { Outcome::MORE } else { Outcome::CAUGHT_UP })
    }

    /// Accepts a message, and removes its file. Returns `false` if it has to wait.
    async fn take(&mut self, entry: &Entry) -> bool {
        let file = entry.name.to_string_lossy().into_owned();
        let spool = self.spool.clone();
        let done = entry.clone();
        let ended = match self.accept(entry).await {
            Ok(id) => {
                // Meaning: a program of the user with the id `uid` has written the message.
                tracing::info!(%id, uid = entry.user, file, "message taken from sendmail");
                blocking(move || spool.remove(&done)).await
            }
            Err(Failure::Permanent(error)) => {
                // Meaning: the file stays in `sendmail.spool`, with the ending `.refused`.
                // Remedy: read and delete it; or remove the cause, and change the ending to `.mail`.
                tracing::warn!(uid = entry.user, file, error, "message from sendmail refused");
                blocking(move || spool.refuse(&done)).await
            }
            Err(Failure::Temporary(error)) => {
                // Meaning: the message stays in `sendmail.spool`.
                // Remedy: see `error`. The server needs a default domain with an account.
                tracing::warn!(
                    uid = entry.user,
                    file,
                    error,
                    "cannot accept a message from sendmail, will retry"
                );
                self.skipped.insert(entry.name.clone(), Instant::now() + PICKUP_RETRY);
                return false;
            }
        };
        if let Err(error) = ended {
            // Meaning: the server tries again. After seven days it would deliver the message again.
            // Remedy: see `error`, and delete the file.
            tracing::warn!(file, %error, "cannot remove a file from the spool of sendmail");
            self.skipped.insert(entry.name.clone(), Instant::now() + PICKUP_RETRY);
            return false;
        }
        true
    }

    async fn accept(&self, entry: &Entry) -> std::result::Result<QueueId, Failure> {
        let config = self.config.current();
        if entry.size_octets > config.smtp.message_octets + CALL_OCTETS as u64 {
            return Err(Failure::Permanent("larger than smtp.message_octets".into()));
        }
        let memory = self.reserve(entry).await?;
        let spool = self.spool.clone();
        let wanted = entry.clone();
        let aliases = config.sendmail.aliases.clone();
        let (content, aliases, user) = blocking(move || {
            let aliases = match fs::read(aliases) {
                Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
                read => {
                    read.map_err(|error| io::Error::other(format!("reading sendmail.aliases: {error}")))?
                }
            };
            let aliases = SystemAliases::parse(&String::from_utf8_lossy(&aliases));
            Ok((spool.read(&wanted)?, aliases, SystemUser::with_id(wanted.user, 0)))
        })
        .await?;
        let decoded =
            Call::decode(&content).filter(|(call, _)| call.recipients.len() <= config.smtp.recipients);
        let (call, input) =
            decoded.ok_or_else(|| Failure::Permanent("unknown format, or too many recipients".into()))?;
        let mail = LocalMail {
            id: entry.id,
            user: user.name(),
            is_trusted: config.sendmail.trusted_users.iter().any(|name| name == user.name()),
            sender: &call.sender,
            name: &call.name,
            recipients: &call.recipients,
            input,
            written: entry.written,
            aliases: &aliases,
            refusal: None,
        };
        match self.submission.accept(mail, memory).await {
            Err(refusal) if refusal.code() >= 500 => {
                let returned = LocalMail { refusal: Some(&refusal), ..mail };
                Ok(self.submission.accept(returned, self.reserve(entry).await?).await?)
            }
            accepted => Ok(accepted?),
        }
    }

    /// Reserves memory for a file and the message that is made of it.
    async fn reserve(&self, entry: &Entry) -> std::result::Result<Reservation, Failure> {
        let octets = usize::try_from(2 * entry.size_octets).unwrap_or(usize::MAX);
        let reserved = self.budget.reserve(octets, MEMORY_TIMEOUT).await;
        reserved.map_err(|_| Failure::Temporary("not enough memory in limits.session_octets".into()))
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_types::Timestamp;

    use super::*;

    #[test]
    fn flood_of_one_user_holds_up_no_other() {
        let written = Timestamp::from_secs(1);
        let id = QueueId::new(written);
        let entry =
            |user| Entry { name: "a.mail".into(), id, user, size_octets: 1, written, is_refused: false };
        let due = fair_share(std::iter::repeat_n(1000, 5 * PICKUP_MESSAGES).chain([0]).map(entry));
        assert_eq!(due.len(), PICKUP_MESSAGES + 1);
        assert!(due.iter().any(|one| one.user == 0));
    }
}
