//! `sterna bodies`

use hyper::Method;
use serde_json::Value;

use crate::cli::api_commands::ApiCommands;
use crate::cli::args::BodiesCommand;
use crate::cli::output::{Column, cell};

const REQUEST_COLUMNS: &[Column] = &[
    ("REQUEST", |item| cell(item, "kind")),
    ("SENT", |item| cell(item, "requests")),
    ("FAILED", |item| cell(item, "faults")),
    ("OUT", |item| cell(item, "sent_octets")),
    ("IN", |item| cell(item, "received_octets")),
];

impl ApiCommands {
    pub(in crate::cli) async fn bodies(&self, command: BodiesCommand) -> anyhow::Result<()> {
        match command {
            BodiesCommand::Status => self.bodies_status().await,
            BodiesCommand::Verify { read } => self.verify(read).await,
            // Unreachable: this subcommand runs without the admin API.
            BodiesCommand::Recover { .. } => Ok(()),
        }
    }

    async fn bodies_status(&self) -> anyhow::Result<()> {
        let mut status = self.client.get("/bodies").await?;
        if self.output.json {
            return Ok(self.output.value(&status)?);
        }
        let requests = status.as_object_mut().and_then(|status| status.remove("requests"));
        self.output.value(&status)?;
        self.output.say("")?;
        let requests = requests.as_ref().and_then(Value::as_array).map(Vec::as_slice);
        Ok(self.output.table(requests.unwrap_or_default(), REQUEST_COLUMNS)?)
    }

    async fn verify(&self, read: bool) -> anyhow::Result<()> {
        let path = format!("/bodies/verify?read={read}");
        let report = self.client.stream_progress(Method::POST, &path, &self.output, "bodies").await?;
        self.output.value(&report)?;
        match report["problem_count"].as_u64() {
            Some(0) => Ok(()),
            _ => anyhow::bail!("verification found problems"),
        }
    }
}
