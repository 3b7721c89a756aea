//! `sterna report`

use serde_json::Value;

use crate::cli::api_client::query_string;
use crate::cli::api_commands::ApiCommands;
use crate::cli::args::{ReportCommand, ReportSelection};
use crate::cli::output::{Column, cell};

const DMARC_COLUMNS: &[Column] = &[
    ("SOURCE", |item| cell(item, "source")),
    ("MESSAGES", |item| cell(item, "messages")),
    ("PASSED", |item| cell(item, "passed")),
    ("DKIM", |item| cell(item, "dkim_passed")),
    ("SPF", |item| cell(item, "spf_passed")),
    ("JUNK", |item| cell(item, "quarantined")),
    ("REFUSED", |item| cell(item, "rejected")),
    ("REPORTED BY", reporters),
];

const TLS_COLUMNS: &[Column] = &[
    ("RESULT", |item| cell(item, "result")),
    ("MAIL HOST", |item| cell(item, "host")),
    ("CONNECTIONS", |item| cell(item, "sessions")),
    ("REPORTED BY", reporters),
];

fn reporters(item: &Value) -> String {
    let names = item["reporters"].as_array().into_iter().flatten().filter_map(Value::as_str);
    names.collect::<Vec<_>>().join(", ")
}

impl ApiCommands {
    pub(in crate::cli) async fn report(&self, command: ReportCommand) -> anyhow::Result<()> {
        let (kind, columns, ReportSelection { domain, days }) = match command {
            ReportCommand::Dmarc(selection) => ("dmarc", DMARC_COLUMNS, selection),
            ReportCommand::Tls(selection) => ("tls", TLS_COLUMNS, selection),
        };
        let query = query_string([("domain", domain.map(|name| name.to_string()))]);
        let found = self.client.get(&format!("/reports/{kind}?days={days}{query}")).await?;
        let items = found["items"].as_array().cloned().unwrap_or_default();
        if items.is_empty() && !self.output.json {
            let text = "No reports yet. Other servers send them to the address in `sterna domain dns`.";
            return Ok(self.output.say(text)?);
        }
        Ok(self.output.table(&items, columns)?)
    }
}
