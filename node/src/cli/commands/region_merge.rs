//! `sterna region merge`

use std::path::{Path, absolute};

use anyhow::{Context as _, bail};
use hyper::Method;
use serde::Deserialize as _;
use sterna_node_api::{MergeView, MergedCountsView};

use crate::cli::api_client::query_string;
use crate::cli::api_commands::ApiCommands;
use crate::cli::output::{Column, cell};

const COLUMNS: &[Column] = &[
    ("ACCOUNT", |item| cell(item, "account")),
    ("MAILBOX", |item| cell(item, "mailbox")),
    ("NEW", |item| cell(item, "new")),
    ("KNOWN", |item| cell(item, "known")),
    ("FAILED", |item| cell(item, "failed")),
];

impl ApiCommands {
    /// Merges the mail of a former primary region. Fails if some messages could not be added.
    pub(super) async fn region_merge(&self, data: &Path, is_dry_run: bool) -> anyhow::Result<()> {
        let data = absolute(data).context("reading the current folder")?;
        let data = data.to_str().context("the path is not UTF-8")?.to_owned();
        let query = query_string([("data", Some(data)), ("dry_run", Some(is_dry_run.to_string()))]);
        let path = format!("/region/merge?{}", query.trim_start_matches('&'));
        let result = self.client.stream_progress(Method::POST, &path, &self.output, "messages").await?;
        let MergeView { messages, queued, missing_accounts, .. } = MergeView::deserialize(&result)?;
        if self.output.json {
            self.output.value(&result)?;
        } else {
            let mailboxes = result["mailboxes"].as_array().map(Vec::as_slice).unwrap_or_default();
            self.output.table(mailboxes, COLUMNS)?;
        }
        let verb = if is_dry_run { "would be added" } else { "added" };
        let counts = |counts: MergedCountsView| {
            let MergedCountsView { new, known, failed } = counts;
            format!("{new} {verb}, {known} known here, {failed} failed")
        };
        self.output.say(format!("Messages: {}.", counts(messages)))?;
        self.output.say(format!("Queue:    {}.", counts(queued)))?;
        for missing in &missing_accounts {
            self.output.warn(format!(
                "{} does not exist here: {} messages stay in the folder. To add them, create the account and merge again",
                missing.account, missing.messages
            ))?;
        }
        self.output.say(
            "Not merged: flags, moves and deletions of older messages, and changes of accounts and settings.",
        )?;
        match messages.failed + queued.failed {
            0 if missing_accounts.is_empty() || is_dry_run => Ok(()),
            0 => bail!("the mail of some accounts was not added"),
            failed => bail!("{failed} messages could not be added: the server's log says why"),
        }
    }
}
