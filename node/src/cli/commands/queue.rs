//! `sterna queue`

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use anyhow::{bail, ensure};
use clap::{Args, Subcommand, ValueEnum};
use serde::Serialize;
use sterna_node_api::client::{Refusal, Request, requests};
use sterna_node_api::{Empty, FailureView, QueueQuery, QueueView};
use sterna_storage_types::{CompactSort as _, QueueId, Timestamp};

use crate::cli::api_commands::ApiCommands;
use crate::cli::consent::Consent;
use crate::cli::output::{Column, columns, first_of, time};

/// `sterna queue`
#[derive(Debug, Subcommand)]
pub enum QueueCommand {
    /// List queued messages, oldest first
    List(QueueQuery),
    /// Show a queued message
    Show {
        /// Queue id, from the reply that the sending client got
        id: QueueId,
    },
    /// Count queued messages
    Counts {
        /// List the destinations or senders with the most messages, among the oldest 20,000
        #[arg(long)]
        by: Option<Grouping>,
        /// With `--by`, the messages that count.
        #[command(flatten)]
        filter: QueueQuery,
    },
    /// Suspend delivery of a message, or of all matching messages
    Hold(QueueSelection),
    /// Resume delivery of a held message, or of all matching messages
    Release(QueueSelection),
    /// Immediately retry delivery of a message, or of all matching messages
    Retry(QueueSelection),
    /// Replace the waiting recipients of a message, or of all matching messages, with another address
    Redirect {
        /// New address, or a domain. With a domain, each recipient keeps the part before the "@"
        #[arg(long, value_name = "ADDRESS")]
        to: String,
        /// The messages.
        #[command(flatten)]
        selected: QueueSelection,
    },
    /// Delete a message, or all matching messages, from the queue. The sender gets no bounce
    Cancel {
        /// The messages.
        #[command(flatten)]
        selected: QueueSelection,
        /// Confirmation.
        #[command(flatten)]
        consent: Consent,
    },
}

/// Selects one message by its id, or several messages by a filter.
#[derive(Debug, Args)]
pub struct QueueSelection {
    /// Queue id
    #[arg(conflicts_with_all = ["sender", "recipient", "destination", "older_than_seconds", "error", "state", "all"])]
    pub id: Option<QueueId>,
    /// Every message in the queue
    #[arg(long)]
    pub all: bool,
    /// Properties of the messages.
    #[command(flatten)]
    pub filter: QueueQuery,
}

/// What `sterna queue counts --by` groups the messages by.
#[derive(Debug, Clone, Copy, ValueEnum)]
pub enum Grouping {
    /// The domains of the waiting recipients
    Destination,
    /// The address of the sender
    Sender,
}

/// The messages of one destination or sender.
#[derive(Serialize)]
struct Tally {
    name: String,
    messages: u64,
    oldest: Timestamp,
}

/// `sterna queue counts --by` stops at this many messages, the oldest ones.
const COUNTED_MESSAGES: usize = 20_000;
/// Messages that it asks for at once.
const PAGE_MESSAGES: usize = 1000;
/// Most destinations or senders that `sterna queue counts --by` lists in a table.
const LISTED_TALLIES: usize = 50;

pub(super) const QUEUE_COLUMNS: &[Column<QueueView>] = columns![
    "ID": id,
    "ARRIVED": created,
    "NEXT TRY": due,
    "SIZE": size_octets,
    "STATE": state,
    "SENDER": sender,
    "RECIPIENTS" => |item| first_of(&Vec::from_iter(item.recipients.iter().map(|one| one.address.clone())), 0),
    "LAST REPLY" => last_reply,
];

/// Returns the latest failure of a waiting recipient, or else that of a recipient that has failed.
fn last_reply(item: &QueueView) -> String {
    let undelivered = item.recipients.iter().filter(|one| matches!(&*one.state, "pending" | "failed"));
    let failures = undelivered.filter_map(|one| Some((one.state == "pending", one.last_failure.as_ref()?)));
    match failures.max_by_key(|(is_waiting, failure)| (*is_waiting, failure.at)) {
        Some((_, FailureView { status, text, .. })) if text.contains(status) => text.clone(),
        Some((_, FailureView { status, text, .. })) => format!("{status} {text}"),
        None => "-".to_owned(),
    }
}

impl Grouping {
    /// Returns the names under which a message counts, as `--destination` and `--sender` take them.
    fn names(self, item: &QueueView) -> BTreeSet<String> {
        let waiting = item.recipients.iter().filter(|one| one.state == "pending");
        match self {
            Self::Destination => {
                waiting.filter_map(|one| Some(one.address.rsplit_once('@')?.1.to_lowercase())).collect()
            }
            Self::Sender => [item.sender.as_deref().unwrap_or("<>").to_lowercase()].into(),
        }
    }

    fn columns(self) -> [Column<Tally>; 3] {
        let title = match self {
            Self::Destination => "DESTINATION",
            Self::Sender => "SENDER",
        };
        [
            (title, |tally| tally.name.clone()),
            ("MESSAGES", |tally| tally.messages.to_string()),
            ("OLDEST", |tally| time(tally.oldest)),
        ]
    }
}

/// An action on queued messages.
struct Action {
    /// Its name in the route for all selected messages.
    name: &'static str,
    /// Returns the request for one message.
    on_one: fn(QueueId) -> Request<Empty>,
    /// The text that is printed after it succeeds.
    done: &'static str,
}

const HOLD: Action = Action { name: "hold", on_one: requests::hold_queued, done: "on hold" };
const RELEASE: Action = Action { name: "release", on_one: requests::release_queued, done: "released" };
const RETRY: Action = Action { name: "retry", on_one: requests::retry_queued, done: "retried now" };
const CANCEL: Action =
    Action { name: "cancel", on_one: requests::cancel_queued, done: "removed from the queue" };

impl ApiCommands {
    pub(in crate::cli) async fn queue(&self, command: QueueCommand) -> anyhow::Result<()> {
        match command {
            QueueCommand::List(filter) => self.show_all(&requests::queue(&filter), QUEUE_COLUMNS).await,
            QueueCommand::Show { id } => self.show(&requests::queued(id)).await,
            QueueCommand::Counts { by: Some(grouping), filter } => self.count_by(grouping, filter).await,
            QueueCommand::Counts { by: None, filter } => {
                ensure!(filter.selects_all(), "a filter needs --by destination or --by sender");
                match self.show(&requests::queue_counts()).await {
                    Err(error) if Refusal::is(&error, "forbidden") => Err(error.context(
                        "the whole queue is not counted (--by sender or --by destination counts the mail of your domains)",
                    )),
                    shown => shown,
                }
            }
            QueueCommand::Hold(selected) => self.act(&selected, HOLD).await,
            QueueCommand::Release(selected) => self.act(&selected, RELEASE).await,
            QueueCommand::Retry(selected) => self.act(&selected, RETRY).await,
            QueueCommand::Redirect { to, selected } => self.redirect(&to, &selected).await,
            QueueCommand::Cancel { selected, consent } => {
                consent.require(&match selection(&selected)?.id {
                    Some(id) => format!("the queued message {id}"),
                    None => "all selected messages of the queue".to_owned(),
                })?;
                self.act(&selected, CANCEL).await
            }
        }
    }

    /// Reads the queue page by page, so that only the tallies stay in memory.
    async fn count_by(&self, grouping: Grouping, mut query: QueueQuery) -> anyhow::Result<()> {
        let mut tallies = BTreeMap::new();
        let mut counted = 0;
        let is_complete = loop {
            // One message more than counts shows that the count is incomplete.
            query.limit = Some((COUNTED_MESSAGES + 1 - counted).min(PAGE_MESSAGES));
            let page = self.client.send(&requests::queue(&query)).await?;
            for item in page.items.iter().take(COUNTED_MESSAGES - counted) {
                for name in grouping.names(item) {
                    let first = Tally { name: name.clone(), messages: 0, oldest: item.created };
                    tallies.entry(name).or_insert(first).messages += 1;
                }
            }
            counted += page.items.len();
            if counted > COUNTED_MESSAGES || page.next.is_none() {
                break counted <= COUNTED_MESSAGES;
            }
            query.after = page.next;
        };
        let mut tallies: Vec<Tally> = tallies.into_values().collect();
        tallies.compact_sort_by_key(|tally| Reverse(tally.messages));
        let listed = if self.output.json { tallies.len() } else { tallies.len().min(LISTED_TALLIES) };
        self.output.table(&tallies[..listed], &grouping.columns())?;
        if listed < tallies.len() {
            self.output
                .warn(format!("These are the first {listed} of {}. --json lists all.", tallies.len()))?;
        }
        if !is_complete {
            self.output.warn(format!("Only the oldest {COUNTED_MESSAGES} messages are counted."))?;
        }
        Ok(())
    }

    async fn act(&self, selected: &QueueSelection, action: Action) -> anyhow::Result<()> {
        let Action { name, on_one, done } = action;
        if let Some(id) = selected.id {
            return self.change(&on_one(id), &format!("Message {id} is {done}.")).await;
        }
        let result = self.follow(&requests::act_on_queue(name, &selection(selected)?), "messages").await?;
        self.changed(&format!("{} messages are {done}.", result.changed), &result)
    }

    async fn redirect(&self, to: &str, selected: &QueueSelection) -> anyhow::Result<()> {
        let result = self.follow(&requests::redirect_queue(to, &selection(selected)?), "messages").await?;
        let changed = result.changed;
        if let Some(id) = selected.id.filter(|_| changed == 0) {
            bail!("message {id} is not in the queue, or is being delivered: see `sterna queue show {id}`");
        }
        self.changed(&format!("{changed} messages are redirected to {to}."), &result)
    }
}

/// Returns the query of an action on all selected messages. Fails if nothing is selected.
fn selection(selected: &QueueSelection) -> anyhow::Result<QueueQuery> {
    let id = selected.id.map(|id| id.to_string());
    let query = QueueQuery { id, all: selected.all.then_some(true), ..selected.filter.clone() };
    if query.selects_all() && !selected.all {
        bail!("nothing selected: name a message by its id, or use --all or a filter such as --sender");
    }
    Ok(query)
}
