//! `sterna bodies`

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use serde_json::json;
use sterna_node_api::client::requests;
use sterna_node_api::{RepackQuery, RequestsView, VerifyBodiesQuery};

use crate::cli::api_commands::ApiCommands;
use crate::cli::output::{Column, columns};

/// `sterna bodies`
#[derive(Debug, Subcommand)]
pub enum BodiesCommand {
    /// Show where bodies are stored, how many wait to be packed, and the requests sent to the bucket
    Status,
    /// Check that the body of every message exists
    Verify(VerifyBodiesQuery),
    /// Move older mail into few, large objects of its account. Reading and writing a bucket may cost money
    Repack(RepackArgs),
    /// Recover mail after all metadata was lost: write all mail in the bucket into Maildirs, one for each
    /// account
    Recover {
        /// Folder for the Maildirs
        folder: PathBuf,
        /// Copy of cluster.key. Default: the file in the data folder
        #[arg(long, value_name = "FILE")]
        cluster_key: Option<PathBuf>,
    },
}

/// `sterna bodies repack`
#[derive(Debug, Args)]
pub struct RepackArgs {
    /// The mail.
    #[command(flatten)]
    pub query: RepackQuery,
    /// Wait for the end of the repack
    #[arg(long)]
    pub wait: bool,
    /// Show the state of the last requested repack instead
    #[arg(long, conflicts_with_all = ["older_than_days", "account"])]
    pub status: bool,
    /// Stop the requested repack instead
    #[arg(long, conflicts_with_all = ["older_than_days", "account", "wait", "status"])]
    pub stop: bool,
}

/// Interval at which `repack --wait` asks for the state.
const STATUS_INTERVAL: Duration = Duration::from_millis(500);

const REQUEST_COLUMNS: &[Column<RequestsView>] = columns![
    "REQUEST": kind,
    "SENT": requests,
    "FAILED": faults,
    "OUT": sent_octets,
    "IN": received_octets,
];

impl ApiCommands {
    pub(in crate::cli) async fn bodies(&self, command: BodiesCommand) -> anyhow::Result<()> {
        match command {
            BodiesCommand::Status => self.bodies_status().await,
            BodiesCommand::Verify(query) => self.verify(&query).await,
            BodiesCommand::Repack(given) => self.repack(given).await,
            // Unreachable: this subcommand runs without the admin API.
            BodiesCommand::Recover { .. } => Ok(()),
        }
    }

    async fn bodies_status(&self) -> anyhow::Result<()> {
        let status = self.client.send(&requests::bodies()).await?;
        if self.output.json {
            return Ok(self.output.value(&status)?);
        }
        let mut rest = json!(status);
        if let Some(fields) = rest.as_object_mut() {
            fields.remove("requests");
        }
        self.output.value(&rest)?;
        self.output.say("")?;
        Ok(self.output.table(&status.requests, REQUEST_COLUMNS)?)
    }

    async fn repack(&self, given: RepackArgs) -> anyhow::Result<()> {
        let RepackArgs { query, wait, status, stop } = given;
        let request = if stop {
            requests::stop_repack()
        } else if status {
            requests::repack()
        } else {
            requests::start_repack(&query)
        };
        let mut repack = self.client.send(&request).await?;
        let mut told = None;
        while wait && repack.state == "running" {
            let reason = repack.waits_for;
            if let Some(reason) = reason.as_ref().filter(|_| reason != told && !self.output.json) {
                self.output
                    .say(format!("The repack waits ({reason}): see docs/operate/bucket.md#repacking."))?;
            }
            told = reason;
            tokio::time::sleep(STATUS_INTERVAL).await;
            repack = self.client.send(&requests::repack()).await?;
        }
        self.output.value(&repack)?;
        let is_complete = repack.state == "complete" && repack.failed_accounts == 0;
        anyhow::ensure!(is_complete || !wait, "the repack has not finished all accounts");
        Ok(())
    }

    async fn verify(&self, query: &VerifyBodiesQuery) -> anyhow::Result<()> {
        let report = self.follow(&requests::verify_bodies(query), "bodies").await?;
        self.output.value(&report)?;
        anyhow::ensure!(report.problem_count == 0, "verification found problems");
        Ok(())
    }
}
