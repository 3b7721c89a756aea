//! `sterna bodies`

use sterna_node_api::client::requests;
use sterna_node_api::{RequestsView, field};

use crate::cli::api_commands::ApiCommands;
use crate::cli::args::BodiesCommand;
use crate::cli::output::{ApiColumn, shown};

const REQUEST_COLUMNS: &[ApiColumn<RequestsView>] = &[
    ("REQUEST", |item| shown!(item, kind)),
    ("SENT", |item| shown!(item, requests)),
    ("FAILED", |item| shown!(item, faults)),
    ("OUT", |item| shown!(item, sent_octets)),
    ("IN", |item| shown!(item, received_octets)),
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
        let status = self.client.send(&requests::bodies()).await?;
        if self.output.json {
            return Ok(self.output.value(&status)?);
        }
        let rows = field!(status, requests).items();
        let mut rest = status.into_json();
        if let Some(fields) = rest.as_object_mut() {
            fields.remove("requests");
        }
        self.output.value(&rest)?;
        self.output.say("")?;
        Ok(self.output.table(&rows, REQUEST_COLUMNS)?)
    }

    async fn verify(&self, read: bool) -> anyhow::Result<()> {
        let report = self.follow(&requests::verify_bodies(read), "bodies").await?;
        self.output.value(&report)?;
        match field!(report, problem_count).parse() {
            Ok(0) => Ok(()),
            _ => anyhow::bail!("verification found problems"),
        }
    }
}
