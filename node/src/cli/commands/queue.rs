//! `sterna queue`

use anyhow::bail;
use hyper::Method;
use serde_json::Value;

use crate::cli::api_client::{percent_encode, query_string};
use crate::cli::api_commands::ApiCommands;
use crate::cli::args::{QueueCommand, QueueFilter, QueueSelection, QueueState};
use crate::cli::output::{Column, cell};

pub(super) const QUEUE_COLUMNS: &[Column] = &[
    ("ID", |item| cell(item, "id")),
    ("ARRIVED", |item| cell(item, "created")),
    ("NEXT TRY", |item| cell(item, "due")),
    ("SIZE", |item| cell(item, "size_octets")),
    ("STATE", |item| cell(item, "state")),
    ("SENDER", |item| cell(item, "sender")),
    ("RECIPIENTS", |item| {
        item["recipients"]
            .as_array()
            .into_iter()
            .flatten()
            .map(|one| cell(one, "address"))
            .collect::<Vec<_>>()
            .join(", ")
    }),
];

/// An action on queued messages: its name in the API, and the text that is printed after it succeeds.
type Action = (&'static str, &'static str);

impl ApiCommands {
    pub(in crate::cli) async fn queue(&self, command: QueueCommand) -> anyhow::Result<()> {
        match command {
            QueueCommand::List(filter) => {
                let listed = self.client.list_matching("/queue", &query(&filter)).await?;
                Ok(self.output.table(&listed, QUEUE_COLUMNS)?)
            }
            QueueCommand::Show { id } => {
                Ok(self.output.value(&self.client.get(&format!("/queue/{id}")).await?)?)
            }
            QueueCommand::Counts => Ok(self.output.value(&self.client.get("/queue/counts").await?)?),
            QueueCommand::Hold(selected) => self.act(selected, ("hold", "on hold")).await,
            QueueCommand::Release(selected) => self.act(selected, ("release", "released")).await,
            QueueCommand::Retry(selected) => self.act(selected, ("retry", "retried now")).await,
            QueueCommand::Redirect { to, selected } => self.redirect(&to, &selected).await,
            QueueCommand::Cancel(selected) => self.act(selected, ("cancel", "removed from the queue")).await,
        }
    }

    async fn act(&self, selected: QueueSelection, (action, done): Action) -> anyhow::Result<()> {
        if let Some(id) = selected.id {
            let result = match action {
                "cancel" => self.client.delete(&format!("/queue/{id}")).await?,
                _ => {
                    let path = format!("/queue/{id}/{action}");
                    self.client.call(Method::POST, &path, None::<&()>).await?
                }
            };
            return self.changed(&format!("Message {id} is {done}."), &result);
        }
        let result = self.change_selected(&format!("actions/{action}"), &selected).await?;
        self.changed(&format!("{} messages are {done}.", result["changed"]), &result)
    }

    async fn redirect(&self, to: &str, selected: &QueueSelection) -> anyhow::Result<()> {
        let result = self.change_selected(&format!("redirect/{}", percent_encode(to)), selected).await?;
        if let Some(id) = selected.id.filter(|_| result["changed"] == 0) {
            bail!("message {id} is not in the queue, or is being delivered: see `sterna queue show {id}`");
        }
        self.changed(&format!("{} messages are redirected to {to}.", result["changed"]), &result)
    }

    /// Calls a route below `/queue` for all selected messages.
    async fn change_selected(&self, route: &str, selected: &QueueSelection) -> anyhow::Result<Value> {
        let mut query =
            query(&selected.filter) + &query_string([("id", selected.id.map(|id| id.to_string()))]);
        if query.is_empty() && !selected.all {
            bail!("nothing selected: name a message by its id, or use --all or a filter such as --sender");
        }
        if selected.all {
            query.push_str("&all=true");
        }
        let path = format!("/queue/{route}?{}", query.trim_start_matches('&'));
        self.client.stream_progress(Method::POST, &path, &self.output, "messages").await
    }
}

/// Returns the parameters of a filter as a query string. Each parameter begins with `&`.
fn query(filter: &QueueFilter) -> String {
    let QueueFilter { sender, recipient, destination, older_than, error, state } = filter;
    let state = state.map(|state| match state {
        QueueState::Waiting => "waiting".to_owned(),
        QueueState::Active => "active".to_owned(),
        QueueState::Held => "held".to_owned(),
    });
    query_string([
        ("sender", sender.clone()),
        ("recipient", recipient.clone()),
        ("destination", destination.clone()),
        ("older_than_seconds", older_than.map(|age| age.as_secs().to_string())),
        ("error", error.clone()),
        ("state", state),
    ])
}
