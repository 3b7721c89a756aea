//! `sterna recall` and `sterna quarantine`

use anyhow::ensure;
use clap::{ArgGroup, Args, Subcommand};
use sterna_node_api::client::{Request, requests};
use sterna_node_api::{
    ProgressLine, QuarantineQuery, QuarantineRowView, RecallRequest, RecallView, ReleaseRequest,
    SelectedView, WithheldView,
};
use sterna_storage_types::{DomainName, QueueId};

use crate::cli::api_commands::ApiCommands;
use crate::cli::consent::Consent;
use crate::cli::output::{Column, columns};

/// `sterna recall`
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("selection").args(["ids", "search", "message_id", "sender", "list"]).required(true).multiple(true)))]
pub struct RecallArgs {
    /// The messages.
    #[command(flatten)]
    pub request: RecallRequest,
    /// Put recalled messages back into their folders
    #[arg(long, conflicts_with = "dry_run")]
    pub restore: bool,
    /// List the recalled messages that can be restored
    #[arg(long, conflicts_with_all = ["ids", "search", "message_id", "sender", "since", "until", "reason", "dry_run", "restore"])]
    pub list: bool,
}

/// `sterna quarantine`
#[derive(Debug, Subcommand)]
pub enum QuarantineCommand {
    /// List the messages in quarantine
    List(QuarantineQuery),
    /// Show a message with its subject and the beginning of its text
    Show {
        /// Queue id of the message
        id: QueueId,
    },
    /// Deliver a message to its recipients
    Release {
        /// Queue id of the message
        id: QueueId,
        /// Its copies.
        #[command(flatten)]
        copies: ReleaseRequest,
    },
    /// Decline the requests of users for a message. It stays in quarantine
    Decline {
        /// Queue id of the message
        id: QueueId,
        /// Its copies.
        #[command(flatten)]
        copies: ReleaseRequest,
    },
    /// Remove a message from the quarantine of a domain without delivering it
    Delete {
        /// Queue id of the message
        id: QueueId,
        /// The domain
        #[arg(long)]
        domain: DomainName,
        /// Confirmation.
        #[command(flatten)]
        consent: Consent,
    },
}

const COLUMNS: &[Column<WithheldView>] = columns![
    "ID": id,
    "DOMAIN": domain,
    "SINCE": at,
    "EXPIRES": expires,
    "FROM": from,
    "RECIPIENTS": recipients,
    "REASON": reason,
];

const SELECTED_COLUMNS: &[Column<SelectedView>] = columns![
    "ID": id,
    "TIME": at,
    "FROM": from,
    "TO": to,
    "SUBJECT": subject,
];

const QUARANTINE_COLUMNS: &[Column<QuarantineRowView>] = columns![
    "ID": id,
    "DOMAIN": domain,
    "SINCE": at,
    "EXPIRES": expires,
    "FROM": from,
    "RECIPIENTS": recipients,
    "REASON": reason,
    "REQUESTED BY": requested_by,
    "SUBJECT": subject,
];

const REQUEST_COLUMNS: &[Column<QuarantineRowView>] = columns![
    "ID": id,
    "REQUESTED BY": requested_by,
    "FROM": from,
    "SUBJECT": subject,
    "REASON": reason,
];

impl ApiCommands {
    pub(in crate::cli) async fn recall(&self, wanted: RecallArgs) -> anyhow::Result<()> {
        let RecallArgs { request, restore, list } = wanted;
        if list {
            return self.list(request.domain, requests::recalled, COLUMNS).await;
        }
        match (restore, request.dry_run) {
            (true, _) => self.change_copies(&requests::restore_recalled(&request), "restored").await,
            (false, true) => self.change_copies(&requests::recall(&request), "to recall").await,
            (false, false) => self.change_copies(&requests::recall(&request), "recalled").await,
        }
    }

    pub(in crate::cli) async fn quarantine(&self, command: QuarantineCommand) -> anyhow::Result<()> {
        match command {
            QuarantineCommand::List(query) => {
                let columns = if query.requested { REQUEST_COLUMNS } else { QUARANTINE_COLUMNS };
                self.show_all(&requests::all_quarantined(&query), columns).await
            }
            QuarantineCommand::Show { id } => self.show(&requests::quarantined(id)).await,
            QuarantineCommand::Release { id, copies } => {
                self.change_copies(&requests::release_quarantined(id, &copies), "released").await
            }
            QuarantineCommand::Decline { id, copies } => {
                let result = self.client.send(&requests::decline_release(id, &copies)).await?;
                self.changed(&format!("Requests declined: {}.", result.requests), &result)
            }
            QuarantineCommand::Delete { id, domain, consent } => {
                consent.require(&format!("the message {id} in the quarantine of {domain}"))?;
                self.change(
                    &requests::delete_quarantined(&domain, id),
                    &format!("Message {id} is deleted from the quarantine of {domain}."),
                )
                .await
            }
        }
    }

    /// Runs a request that changes the copies of messages. `done` says what happens to them.
    async fn change_copies(
        &self,
        request: &Request<ProgressLine<RecallView>>,
        done: &str,
    ) -> anyhow::Result<()> {
        let result = self.follow(request, &format!("copies {done}")).await?;
        let RecallView { messages, copies, failed, over_quota, queued, waiting, ref selected, .. } = result;
        if !selected.is_empty() && !self.output.json {
            self.output.table(selected, SELECTED_COLUMNS)?;
        }
        let later = match waiting {
            0 => String::new(),
            _ => format!(" Still in the queue: {waiting}. A recall withholds those when they arrive."),
        };
        self.changed(&format!("Messages: {messages}. Copies {done}: {copies}.{later}"), &result)?;
        if queued > 0 {
            let text = "messages are still in the queue for other servers or for groups";
            self.output.warn(format!("{queued} {text}: `sterna queue cancel` stops them."))?;
        }
        ensure!(over_quota == 0, "{over_quota} copies exceed a quota: raise it, and run the command again");
        ensure!(failed == 0, "{failed} copies could not be changed now: run the command again");
        Ok(())
    }
}
