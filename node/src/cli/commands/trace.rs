//! `sterna trace`

use serde_json::Value;
use sterna_node_admin::http::ADMIN_TRACE_ITEMS;

use crate::cli::api_client::query_string;
use crate::cli::api_commands::ApiCommands;
use crate::cli::args::TraceArgs;
use crate::cli::output::{Column, cell, format_value};

const COLUMNS: &[Column] = &[
    ("ID", |item| cell(item, "id")),
    ("ARRIVED", |item| cell(item, "created")),
    ("SENDER", |item| first_detail(item, "sender")),
    ("RECIPIENTS", |item| first_detail(item, "recipients")),
    ("LAST STEP", |item| cell(last_step(item), "step")),
    ("REASON", |item| reason(last_step(item))),
];

/// Names of the details that explain a step, the most important one first.
const REASONS: [&str; 5] = ["reply", "folder", "error", "reason", "host"];

impl ApiCommands {
    pub(in crate::cli) async fn trace(&self, wanted: TraceArgs) -> anyhow::Result<()> {
        if let Some(id) = wanted.id {
            let message = self.client.get(&format!("/trace/{id}")).await?;
            return match self.output.json {
                true => Ok(self.output.value(&message)?),
                false => self.print_steps(&message),
            };
        }
        let since = wanted.since.map(|since| since.0.as_millis().to_string());
        let until = wanted.until.map(|until| until.0.as_millis().to_string());
        let query = query_string([
            ("sender", wanted.sender),
            ("recipient", wanted.recipient),
            ("message_id", wanted.message_id),
            ("since", since),
            ("until", until),
        ]);
        let items = self.newest("/trace", &query, wanted.limit).await?;
        Ok(self.output.table(&items, COLUMNS)?)
    }

    /// Reads at most `limit` items of a list that is sorted newest first.
    pub(in crate::cli) async fn newest(
        &self,
        path: &str,
        query: &str,
        limit: usize,
    ) -> anyhow::Result<Vec<Value>> {
        let (mut items, mut after) = (Vec::new(), String::new());
        while items.len() < limit {
            let limit = (limit - items.len()).min(ADMIN_TRACE_ITEMS);
            let page = self.client.get(&format!("{path}?limit={limit}{query}{after}")).await?;
            items.extend(page["items"].as_array().into_iter().flatten().cloned());
            match page["next"].as_str() {
                Some(next) => after = format!("&after={next}"),
                None => break,
            }
        }
        Ok(items)
    }

    fn print_steps(&self, message: &Value) -> anyhow::Result<()> {
        for step in message["steps"].as_array().into_iter().flatten() {
            self.output.say(format!("{}  {}", cell(step, "at"), cell(step, "step")))?;
            for (name, value) in step["details"].as_object().into_iter().flatten() {
                self.output.say(format!("    {name}: {}", format_value(name, value)))?;
            }
        }
        Ok(())
    }
}

fn last_step(item: &Value) -> &Value {
    item["steps"].as_array().and_then(|steps| steps.last()).unwrap_or(&Value::Null)
}

/// Returns the detail `name` from the first step that has such a detail.
fn first_detail(item: &Value, name: &str) -> String {
    let steps = item["steps"].as_array().into_iter().flatten();
    let found = steps.filter_map(|step| step["details"].get(name)).next();
    found.map_or_else(|| "-".to_owned(), |value| format_value(name, value))
}

fn reason(step: &Value) -> String {
    let known = REASONS.iter().find_map(|name| step["details"].get(name));
    known.map_or_else(|| "-".to_owned(), |value| format_value("reason", value))
}
