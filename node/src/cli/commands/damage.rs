//! `sterna damage`

use serde_json::json;
use sterna_node_api::client::{Reply, requests};
use sterna_node_api::{DamageAcceptance, DamageView, ScrubView, field};

use crate::cli::api_commands::ApiCommands;
use crate::cli::args::DamageCommand;
use crate::cli::output::{ApiColumn, shown};

const SCRUB_COLUMNS: &[ApiColumn<ScrubView>] = &[
    ("SCRUB", |item| shown!(item, kind)),
    ("NODE", |item| shown!(item, node)),
    ("LAST COMPLETE", |item| shown!(item, at)),
];

impl ApiCommands {
    pub(in crate::cli) async fn damage(&self, command: DamageCommand) -> anyhow::Result<()> {
        match command {
            DamageCommand::List => self.list_damage().await,
            DamageCommand::Accept { mut ids, all } => {
                if all {
                    let findings = self.client.list(&requests::damage()).await?;
                    ids = findings.iter().map(|finding| shown!(finding, id)).collect();
                }
                self.accept_damage(DamageAcceptance { ids, accepted: true }, "Accepted").await
            }
            DamageCommand::Reopen { ids } => {
                self.accept_damage(DamageAcceptance { ids, accepted: false }, "Reopened").await
            }
            DamageCommand::Scrub { stop: false, metadata } => {
                if !metadata {
                    self.client.send(&requests::start_scrub()).await?;
                }
                let result = self.client.send(&requests::start_metadata_scrub()).await?;
                self.changed(
                    "The scrub runs in the background. `sterna damage list` shows what it finds.",
                    &result,
                )
            }
            DamageCommand::Scrub { stop: true, .. } => {
                let result = self.client.send(&requests::stop_scrub()).await?;
                self.changed("No scrub of the bodies is running now.", &result)
            }
        }
    }

    async fn accept_damage(&self, acceptance: DamageAcceptance, verb: &str) -> anyhow::Result<()> {
        let result = self.client.send(&requests::accept_damage(&acceptance)).await?;
        self.changed(&format!("{verb} findings: {}.", acceptance.ids.len()), &result)
    }

    async fn list_damage(&self) -> anyhow::Result<()> {
        // The scrubs come first, so that the list has all findings of one that is shown as complete.
        let scrubs = self.client.send(&requests::scrubs()).await?;
        let findings = self.client.list(&requests::damage()).await?;
        if self.output.json {
            return Ok(self.output.value(&json!({ "items": findings, "scrubs": scrubs }))?);
        }
        if findings.is_empty() {
            self.output.say("No damage is known.")?;
            self.output.say("")?;
        }
        findings.iter().try_for_each(|finding| self.print_damage(finding))?;
        self.output.table(&field!(scrubs, completed).items(), SCRUB_COLUMNS)?;
        if *field!(scrubs, bodies_running).json() == true {
            self.output.say("\nA scrub of the bodies has begun, and is not complete yet.")?;
        }
        Ok(())
    }

    fn print_damage(&self, finding: &Reply<DamageView>) -> std::io::Result<()> {
        let node = field!(finding, node).json().as_u64().map(|node| format!(" {node}")).unwrap_or_default();
        let state = if *field!(finding, accepted).json() == true { ", accepted" } else { "" };
        let place = shown!(finding, place);
        self.output.say(format!("{}  {place}{node}: {}", shown!(finding, id), shown!(finding, name)))?;
        self.output.say(format!("  {} (found {}{state})", shown!(finding, what), shown!(finding, at)))?;
        for message in field!(finding, messages).items() {
            self.output.say(format!("  - {}", message.json().as_str().unwrap_or_default()))?;
        }
        if *field!(finding, more_messages).json() == true {
            self.output.say("  - and more")?;
        }
        self.output.say("")
    }
}
