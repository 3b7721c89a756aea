//! `sterna trace`

use anyhow::ensure;
use sterna_node_api::client::{Reply, requests};
use sterna_node_api::{TraceQuery, TraceStepView, TraceView, field};
use sterna_node_operations::log_views::trace_scope::{addresses, omitted_addresses};
use sterna_storage_types::QueueId;

use crate::cli::api_commands::ApiCommands;
use crate::cli::args::{TraceArgs, TraceTerm};
use crate::cli::output::{ApiColumn, first_of, format_value, shown};

const COLUMNS: &[ApiColumn<TraceView>] = &[
    ("ID", |item| shown!(item, id)),
    ("ARRIVED", |item| shown!(item, created)),
    ("SENDER", |item| first_detail(item, "sender")),
    ("RECIPIENTS", recipients),
    ("OUTCOME", outcome),
    ("REASON", reason),
];

/// Names of the details that explain a step, the most important one first.
const REASONS: [&str; 5] = ["reply", "folder", "error", "reason", "host"];

impl ApiCommands {
    pub(in crate::cli) async fn trace(&self, wanted: TraceArgs) -> anyhow::Result<()> {
        let mut query = TraceQuery {
            sender: wanted.sender,
            recipient: wanted.recipient,
            message_id: wanted.message_id,
            subject: wanted.subject,
            outcome: wanted.outcome,
            since: wanted.since.map(|since| since.0),
            until: wanted.until.map(|until| until.0),
            ..TraceQuery::default()
        };
        match wanted.term {
            Some(TraceTerm::Id(id)) => {
                ensure!(
                    query == TraceQuery::default(),
                    "a queue id names one message: leave out the filters"
                );
                return self.trace_one(id).await;
            }
            Some(TraceTerm::Text(text)) => query.search = Some(text),
            None => {}
        }
        let items = self.client.list_first(&requests::traces(&query), wanted.limit).await?;
        Ok(self.output.table(&items, COLUMNS)?)
    }

    async fn trace_one(&self, id: QueueId) -> anyhow::Result<()> {
        let message = self.client.send(&requests::trace(id)).await?;
        if self.output.json {
            return Ok(self.output.value(&message)?);
        }
        for step in field!(message, steps).items() {
            self.output.say(format!("{}  {}", shown!(step, at), shown!(step, step)))?;
            for (name, value) in field!(step, details).json().as_object().into_iter().flatten() {
                self.output.say(format!("    {name}: {}", format_value(name, value)))?;
            }
        }
        Ok(())
    }
}

fn recipients(item: &Reply<TraceView>) -> String {
    let list = first_detail(item, "recipients");
    first_of(&addresses(&list).map(str::to_owned).collect::<Vec<_>>(), omitted_addresses(&list))
}

fn outcome(item: &Reply<TraceView>) -> String {
    let step = deciding_step(item).map_or_else(none, |step| shown!(step, step));
    match field!(item, outcome).json().as_str() {
        Some(outcome) if step != "recalled" => outcome.to_owned(),
        _ => step,
    }
}

/// Explains the outcome. A copy in a folder does not hide that the message has also left, as by a forwarding.
fn reason(item: &Reply<TraceView>) -> String {
    let Some(deciding) = deciding_step(item) else { return none() };
    let reason = detail(&deciding, &REASONS).unwrap_or_else(none);
    let sent = field!(item, steps)
        .items()
        .into_iter()
        .filter(|one| shown!(one, step) == "delivered" && detail(one, &["host"]).is_some());
    let targets: Vec<String> = sent.filter_map(|one| detail(&one, &["recipient"])).collect();
    match shown!(deciding, step) == "filed" && !targets.is_empty() {
        true => format!("{reason}; also sent to {}", first_of(&targets, 0)),
        false => reason,
    }
}

/// Returns the step that explains the outcome, or the last one if the server is too old to name it.
fn deciding_step(item: &Reply<TraceView>) -> Option<Reply<TraceStepView>> {
    let mut steps = field!(item, steps).items().into_iter();
    match field!(item, deciding_step).json().as_u64() {
        Some(position) => steps.nth(position as usize),
        None => steps.next_back(),
    }
}

/// Returns the detail `name` from the first step that has such a detail.
fn first_detail(item: &Reply<TraceView>, name: &str) -> String {
    field!(item, steps).items().iter().find_map(|step| detail(step, &[name])).unwrap_or_else(none)
}

/// Returns the first of these details that the step has.
fn detail(step: &Reply<TraceStepView>, names: &[&str]) -> Option<String> {
    let details = field!(step, details);
    names.iter().find_map(|name| Some(format_value(name, details.json().get(name)?)))
}

fn none() -> String {
    "-".to_owned()
}
