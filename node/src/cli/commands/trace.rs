//! `sterna trace`

use sterna_node_api::client::{Reply, requests};
use sterna_node_api::{TraceQuery, TraceStepView, TraceView, field};

use crate::cli::api_commands::ApiCommands;
use crate::cli::args::TraceArgs;
use crate::cli::output::{ApiColumn, format_value, shown};

const COLUMNS: &[ApiColumn<TraceView>] = &[
    ("ID", |item| shown!(item, id)),
    ("ARRIVED", |item| shown!(item, created)),
    ("SENDER", |item| first_detail(item, "sender")),
    ("RECIPIENTS", |item| first_detail(item, "recipients")),
    ("LAST STEP", |item| last_step(item).map_or_else(none, |step| shown!(step, step))),
    ("REASON", |item| last_step(item).and_then(|step| detail(&step, &REASONS)).unwrap_or_else(none)),
];

/// Names of the details that explain a step, the most important one first.
const REASONS: [&str; 5] = ["reply", "folder", "error", "reason", "host"];

impl ApiCommands {
    pub(in crate::cli) async fn trace(&self, wanted: TraceArgs) -> anyhow::Result<()> {
        if let Some(id) = wanted.id {
            let message = self.client.send(&requests::trace(id)).await?;
            return match self.output.json {
                true => Ok(self.output.value(&message)?),
                false => self.print_steps(&message),
            };
        }
        let query = TraceQuery {
            sender: wanted.sender,
            recipient: wanted.recipient,
            message_id: wanted.message_id,
            outcome: wanted.outcome,
            since: wanted.since.map(|since| since.0),
            until: wanted.until.map(|until| until.0),
            ..TraceQuery::default()
        };
        let items = self.client.list_first(&requests::traces(&query), wanted.limit).await?;
        Ok(self.output.table(&items, COLUMNS)?)
    }

    fn print_steps(&self, message: &Reply<TraceView>) -> anyhow::Result<()> {
        for step in field!(message, steps).items() {
            self.output.say(format!("{}  {}", shown!(step, at), shown!(step, step)))?;
            for (name, value) in field!(step, details).json().as_object().into_iter().flatten() {
                self.output.say(format!("    {name}: {}", format_value(name, value)))?;
            }
        }
        Ok(())
    }
}

fn last_step(item: &Reply<TraceView>) -> Option<Reply<TraceStepView>> {
    field!(item, steps).items().pop()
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
