//! `sterna webhook`.

use clap::Subcommand;
use sterna_node_api::client::requests;
use sterna_node_api::{NewWebhookView, WebhookChange, WebhookView};

use crate::cli::api_commands::ApiCommands;
use crate::cli::consent::Consent;
use crate::cli::output::{Column, columns, shown};

/// `sterna webhook`
#[derive(Subcommand)]
pub enum WebhookCommand {
    /// Create a webhook, and print the secret with which its receiver verifies the events
    Add(NewWebhookView),
    /// List the webhooks with their backlog and last error
    List,
    /// Show a webhook
    Show {
        /// Id of the webhook
        id: String,
    },
    /// Change a webhook
    Set {
        /// Id of the webhook
        id: String,
        /// The changes.
        #[command(flatten)]
        change: WebhookChange,
    },
    /// Stop sending. New events wait in the backlog
    Pause {
        /// Id of the webhook
        id: String,
    },
    /// Send the backlog at once, after a pause or a failure
    Resume {
        /// Id of the webhook
        id: String,
    },
    /// Send a test event, and fail unless the receiver accepts it
    Test {
        /// Id of the webhook
        id: String,
    },
    /// Delete a webhook and its backlog
    Delete {
        /// Id of the webhook
        id: String,
        /// Confirmation.
        #[command(flatten)]
        consent: Consent,
    },
}

const COLUMNS: &[Column<WebhookView>] = columns![
    "ID": id,
    "DOMAIN": domain,
    "URL": url,
    "EVENTS": events,
    "PAUSED": paused,
    "BACKLOG": backlog,
    "ERROR" => |item| if item.failures > 0 { shown(&item.last_error) } else { "-".into() },
];

impl ApiCommands {
    pub(in crate::cli) async fn webhook(&self, command: WebhookCommand) -> anyhow::Result<()> {
        let paused = |paused| WebhookChange { paused: Some(paused), ..WebhookChange::default() };
        match command {
            WebhookCommand::Add(new) => {
                let made = self.client.send(&requests::create_webhook(&new)).await?;
                let id = &made.webhook.id;
                let secret = &made.secret;
                self.changed(
                    &format!("Webhook {id} is created. Its secret is not shown again: {secret}"),
                    &made,
                )
            }
            WebhookCommand::List => self.show_all(&requests::webhooks(), COLUMNS).await,
            WebhookCommand::Show { id } => self.show(&requests::webhook(&id)).await,
            WebhookCommand::Set { id, change } => {
                anyhow::ensure!(
                    change != WebhookChange::default(),
                    "nothing to change: `sterna webhook set --help` lists the options"
                );
                self.change_webhook(&id, &change, "The webhook is changed.").await
            }
            WebhookCommand::Pause { id } => {
                self.change_webhook(&id, &paused(true), "The webhook is paused.").await
            }
            WebhookCommand::Resume { id } => {
                self.change_webhook(&id, &paused(false), "The webhook is active.").await
            }
            WebhookCommand::Test { id } => {
                let result = self.client.send(&requests::test_webhook(&id)).await?;
                match &result.error {
                    Some(error) => anyhow::bail!("the receiver has not accepted the event: {error}"),
                    None => self.changed("The receiver has accepted the event.", &result),
                }
            }
            WebhookCommand::Delete { id, consent } => {
                consent.require(&format!("the webhook {id} with its secret and backlog"))?;
                self.change(&requests::delete_webhook(&id), "The webhook is deleted.").await
            }
        }
    }

    async fn change_webhook(&self, id: &str, change: &WebhookChange, text: &str) -> anyhow::Result<()> {
        self.change(&requests::change_webhook(id, change), text).await
    }
}
