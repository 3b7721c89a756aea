//! `sterna region merge`

use std::path::{Path, absolute};

use anyhow::{Context as _, bail};
use sterna_node_api::client::requests;
use sterna_node_api::{MergeView, MergedCountsView, MergedMailboxView, field};

use crate::cli::api_commands::ApiCommands;
use crate::cli::output::{ApiColumn, shown};

const COLUMNS: &[ApiColumn<MergedMailboxView>] = &[
    ("ACCOUNT", |item| shown!(item, account)),
    ("MAILBOX", |item| shown!(item, mailbox)),
    ("NEW", |item| shown!(item, messages.new)),
    ("KNOWN", |item| shown!(item, messages.known)),
    ("FAILED", |item| shown!(item, messages.failed)),
];

impl ApiCommands {
    /// Merges the mail of a former primary region. Fails if some messages could not be added.
    pub(super) async fn region_merge(&self, data: &Path, is_dry_run: bool) -> anyhow::Result<()> {
        let data = absolute(data).context("reading the current folder")?;
        let data = data.to_str().context("the path is not UTF-8")?;
        let result = self.follow(&requests::merge_region(data, is_dry_run), "messages").await?;
        let MergeView { messages, queued, missing_accounts, .. } = result.parse()?;
        if self.output.json {
            self.output.value(&result)?;
        } else {
            self.output.table(&field!(result, mailboxes).items(), COLUMNS)?;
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
