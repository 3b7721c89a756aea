//! `sterna backup`

use hyper::Method;
use sterna_node_config::{Config, cluster_key, data_folder};
use sterna_node_server::migrate::restore_all as restore_all_mail;

use crate::cli::api_client::query_string;
use crate::cli::api_commands::ApiCommands;
use crate::cli::args::{BackupCommand, BackupRestoreArgs};
use crate::cli::output::{Column, Output, cell};

const COLUMNS: &[Column] = &[
    ("TIME", |item| cell(item, "at")),
    ("STATE", |item| cell(item, "state")),
    ("ACCOUNTS", |item| cell(item, "accounts")),
    ("MESSAGES", |item| cell(item, "messages")),
    ("SIZE", |item| cell(item, "octets")),
    ("ADDED", |item| cell(item, "written_octets")),
    ("SECONDS", |item| cell(item, "seconds")),
];

const RESTORED_COLUMNS: &[Column] = &[
    ("MAILBOX", |item| cell(item, "name")),
    ("RESTORED", |item| cell(item, "restored")),
    ("PRESENT", |item| cell(item, "present")),
    ("UNREADABLE", |item| cell(item, "unreadable")),
];

/// Restores everything into an empty installation.
pub(in crate::cli) async fn restore_all(
    config: &Config,
    wanted: &BackupRestoreArgs,
    output: &Output,
) -> anyhow::Result<()> {
    if let Some(key) = wanted.given_key()? {
        data_folder::make_folder(&config.server.data)?;
        cluster_key::save(&config.server.data.join("cluster.key"), &key)?;
    }
    let progress = |done| drop(output.progress("objects and keys", done));
    let restored = restore_all_mail(config, wanted.at.as_ref().map(|at| at.0), &progress).await?;
    output.progress_ends()?;
    output.value(&serde_json::json!({
        "at": restored.summary.at.as_millis(),
        "accounts": restored.summary.accounts,
        "messages": restored.summary.messages,
        "objects": restored.objects,
    }))?;
    Ok(output.say("Everything is restored: start the server.")?)
}

impl ApiCommands {
    pub(in crate::cli) async fn backup(&self, command: BackupCommand) -> anyhow::Result<()> {
        match command {
            BackupCommand::Run { new_target } => {
                let path = format!("/backups?new_target={new_target}");
                let made = self.client.stream_progress(Method::POST, &path, &self.output, "items").await?;
                self.output.value(&made)?;
                Ok(self.output.warn(
                    "Without cluster.key from the data folder, no backup can be read. Keep a copy of it in another place.",
                )?)
            }
            BackupCommand::List => {
                let backups = self.client.get("/backups").await?;
                if self.output.json {
                    return Ok(self.output.value(&backups)?);
                }
                let items = backups["items"].as_array().map(Vec::as_slice).unwrap_or_default();
                self.output.table(items, COLUMNS)?;
                match backups.get("failure") {
                    Some(failure) => {
                        let (at, reason) = (cell(failure, "at"), cell(failure, "reason"));
                        Ok(self.output.warn(format!("The last attempt failed at {at}: {reason}"))?)
                    }
                    None => Ok(()),
                }
            }
            BackupCommand::Verify { quick } => {
                let path = format!("/backups/verify?quick={quick}");
                let report =
                    self.client.stream_progress(Method::POST, &path, &self.output, "objects").await?;
                self.output.value(&report)?;
                match report["problem_count"].as_u64() {
                    Some(0) => Ok(()),
                    _ => anyhow::bail!("verification found problems"),
                }
            }
            BackupCommand::Restore(wanted) => self.restore(wanted).await,
        }
    }

    async fn restore(&self, wanted: BackupRestoreArgs) -> anyhow::Result<()> {
        let query = query_string([
            ("account", wanted.account.map(|account| account.to_string())),
            ("folder", wanted.folder),
            ("message_id", wanted.message),
            ("at", wanted.at.map(|at| at.0.as_millis().to_string())),
            ("into", wanted.into),
        ]);
        let path = format!("/backups/restore?{}", query.trim_start_matches('&'));
        let report = self.client.stream_progress(Method::POST, &path, &self.output, "messages").await?;
        if self.output.json {
            return Ok(self.output.value(&report)?);
        }
        if report["account_created"].as_bool() == Some(true) {
            self.output.say("The account was deleted, and has been created again.")?;
        }
        let mailboxes = report["mailboxes"].as_array().map(Vec::as_slice).unwrap_or_default();
        self.output.table(mailboxes, RESTORED_COLUMNS)?;
        let (count, at) = (cell(&report, "restored"), cell(&report, "at"));
        Ok(self.output.say(format!("{count} messages restored from the backup of {at}"))?)
    }
}
