//! Writes to the audit log what users have done in mail programs.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use futures::StreamExt as _;
use sterna_gateway_delivery::scripts::filter_targets;
use sterna_storage_auxiliary::trace::TraceStore;
use sterna_storage_directory::{Account, Act, ActKey, ActObject, ActSum, Directory};
use sterna_storage_kv::shards::{Outcome, Shards, Work, Worker};
use sterna_storage_mail::mailstore::MailStore;
use sterna_storage_types::{Live, Result, boxed};
use tokio::time::Instant;

use crate::audit_log::{PRIVATE_FIELD, RecordedChange, store};

/// Entries of the audit log that a node writes in ten minutes for one kind of act by one user in one account.
///
/// Past the limit: the further acts are summed up in one entry, which follows when the ten minutes are over.
const ACT_ENTRIES: u32 = 200;
const ACT_WINDOW: Duration = Duration::from_secs(10 * 60);
/// Interval of the rounds while acts wait.
const ACT_INTERVAL: Duration = Duration::from_millis(500);
/// Entries that are written at the same time.
const ACT_WRITES: usize = 16;

/// What the worker needs.
pub struct AuditedActs {
    /// Collects the acts, and has the addresses.
    pub directory: Directory,
    /// Has the names of mailboxes.
    pub mail: MailStore,
    /// The audit log.
    pub audit: TraceStore,
    /// Whether the audit log is on.
    pub is_on: Live<bool>,
}

struct Writer {
    log: AuditedActs,
    /// When the current [`ACT_WINDOW`] has begun.
    began: Instant,
    /// Number of entries since then.
    written: HashMap<ActKey, u32>,
}

#[boxed]
impl Work for Writer {
    async fn round(&mut self, _: &Shards) -> Result<Outcome> {
        if self.began.elapsed() >= ACT_WINDOW {
            self.began = Instant::now();
            self.written = HashMap::new();
        }
        let acts = self.log.directory.acts();
        let due = acts.take(&mut |key, sum| {
            let written = self.written.entry(*key).or_default();
            if *written >= ACT_ENTRIES {
                sum.defer();
                return false;
            }
            let is_due = sum.is_complete();
            *written += u32::from(is_due);
            is_due
        });
        self.log.write(due).await;
        Ok(Outcome::CAUGHT_UP.next_in(if acts.is_empty() { ACT_WINDOW } else { ACT_INTERVAL }))
    }

    async fn last_round(&mut self) -> Result<()> {
        let all = self.log.directory.acts().take(&mut |_, _| true);
        self.log.write(all).await;
        Ok(())
    }
}

impl AuditedActs {
    /// Returns the worker that writes the entries.
    pub fn worker(self) -> Worker {
        let added = self.directory.acts().subscribe();
        let writer = Writer { log: self, began: Instant::now(), written: HashMap::new() };
        Worker::new("audited_acts", ACT_WINDOW, Box::new(writer))
            .woken_by(added)
            .finishing_round()
            .with_shutdown_timeout(Duration::from_secs(5))
    }

    #[boxed]
    async fn write(&self, due: Vec<(ActKey, ActSum)>) {
        if *self.is_on.load() {
            let writes: Vec<_> = due.into_iter().map(|(key, sum)| self.write_one(key, sum)).collect();
            futures::stream::iter(writes).buffer_unordered(ACT_WRITES).count().await;
        }
    }

    /// A name that cannot be read is replaced by an id, so that the entry is not lost.
    #[boxed]
    async fn write_one(&self, key: ActKey, sum: ActSum) {
        let owner = self.directory.account(key.owner).await.ok().flatten();
        let mut fields = BTreeMap::from([("count".to_owned(), vec![sum.count.to_string()])]);
        let private = if key.act == Act::ChangeDelegates { "" } else { PRIVATE_FIELD };
        for (field, object, text) in &sum.details {
            let name = match object {
                Some(object) => self.name(*object, owner.as_deref()).await,
                None => String::new(),
            };
            let value = format!("{name} {text}").trim().to_owned();
            fields.entry(format!("{private}{field}")).or_default().push(value);
        }
        if let Some(owner) = owner.as_deref().filter(|_| key.act == Act::ChangeFilter) {
            let forwards = forward_fields(&self.directory, owner).await;
            fields.extend(forwards.into_iter().map(|(field, value)| (field, vec![value])));
        }
        let (protocols, sources): (Vec<_>, Vec<_>) =
            sum.clients.iter().map(|(protocol, source)| (*protocol, source.to_string())).unzip();
        let change = RecordedChange {
            actor: self.name(ActObject::Account(key.user), None).await,
            client: (sources.join(", "), protocols.join(", ")),
            objects: vec![self.name(ActObject::Account(key.owner), None).await],
            values: fields
                .into_iter()
                .map(|(field, values)| (field, (None, Some(values.join(", ")))))
                .collect(),
            ..described(key.act)
        };
        store(&self.audit, change).await;
        // Ends the commands.
        drop(sum);
    }

    #[boxed]
    async fn name(&self, object: ActObject, owner: Option<&Account>) -> String {
        let name = match (object, owner) {
            (ActObject::Account(id), _) => {
                self.directory.account(id).await.ok().flatten().map(|account| account.address.to_string())
            }
            (ActObject::Group(id), Some(owner)) => {
                let group = self.directory.group_by_id(owner.domain, id).await;
                group.ok().flatten().map(|group| group.address.to_string())
            }
            (ActObject::Mailbox(key), Some(owner)) if key.account == owner.id => {
                self.mail.mailbox_name(key).await.ok().flatten().map(|name| name.to_string())
            }
            // The readers of the entry may have no right to the mail of that account.
            (ActObject::Mailbox(key), _) => Some(self.name(ActObject::Account(key.account), None).await),
            (ActObject::Group(_), None) => None,
        };
        name.unwrap_or_else(|| match object {
            ActObject::Mailbox(key) => format!("mailbox {}", key.mailbox.0),
            ActObject::Account(id) => format!("account {}", id.0),
            ActObject::Group(id) => format!("group {id}"),
        })
    }
}

/// Returns the fields that say where the active filter of an account forwards to, if it does.
#[boxed]
pub async fn forward_fields(directory: &Directory, account: &Account) -> Vec<(String, String)> {
    match filter_targets(directory, account).await {
        Ok(targets) if !targets.is_empty() => vec![
            ("forwards".to_owned(), targets.len().to_string()),
            (format!("{PRIVATE_FIELD}forward"), targets.join(", ")),
        ],
        _ => Vec::new(),
    }
}

/// Returns an entry that has only its action and summary.
fn described(act: Act) -> RecordedChange {
    let (action, summary) = match act {
        Act::MarkDeleted => ("delete flag", "Marks shared messages as deleted"),
        Act::DeleteMessages => ("delete messages", "Deletes shared messages"),
        Act::MoveMessages => ("move messages", "Moves shared messages"),
        Act::DeleteMailbox => ("delete mailbox", "Deletes a shared folder"),
        Act::MoveMailbox => ("move mailbox", "Renames or moves a shared folder"),
        Act::ChangeFilter => ("change filter", "Changes a filter"),
        Act::ChangeIdentity => ("change identity", "Sets Reply-To or Bcc"),
        Act::ChangeShare => ("change share", "Changes a share"),
        Act::ChangeDelegates => ("change delegates", "Shares all calendars"),
    };
    RecordedChange { action: action.to_owned(), summary: summary.to_owned(), ..RecordedChange::default() }
}
