//! Runs an import, after checking that the new messages fit into the quota.

use anyhow::{anyhow, bail};
use serde_json::{Value, json};
use sterna_node_api::ImportFolderView;
use sterna_node_api::client::Client;
use sterna_node_import::copy::{Follow, Import, Observer, Options, Progress};
use sterna_node_import::failure::FailureKind;
use sterna_node_import::source::{MailSource, SourceKind, Unreadable};
use sterna_storage_mail::mailstore::MailboxName;
use sterna_storage_types::Address;

use super::target::ApiTarget;
use crate::cli::output::{Column, Output, columns};
use crate::cli::progress_bar::Bar;

/// Options of every import.
#[derive(Debug, Clone)]
pub(in crate::cli) struct ImportOptions {
    pub(in crate::cli) account: Address,
    /// Folders to leave out, including their subfolders. The names are those at the source, with `/` between
    /// levels.
    pub(in crate::cli) exclude: Vec<String>,
    /// If set, the messages of all folders are imported into this one mailbox.
    pub(in crate::cli) into: Option<MailboxName>,
    /// Whether to show what would be copied, and copy nothing.
    pub(in crate::cli) dry_run: bool,
    /// Which changes at the source are applied.
    pub(in crate::cli) follow: Follow,
    /// Whether deletions are followed even if the source has lost most of its mail.
    pub(in crate::cli) accepts_mass_deletion: bool,
}

/// Results so far.
#[derive(Default)]
pub(in crate::cli) struct Totals {
    pub(in crate::cli) copied: u64,
    pub(in crate::cli) existed: u64,
    /// The changes that were followed, if their number is not 0: the name in JSON, the words, and the number.
    changes: Vec<(&'static str, &'static str, u64)>,
    /// The folder, message and error of each message that could not be imported.
    pub(in crate::cli) failed: Vec<Value>,
}

const COLUMNS: &[Column<ImportFolderView>] = columns![
    "FOLDER": folder,
    "MAILBOX": mailbox,
    "NEW": new,
    "SIZE": new_octets,
    "COPIED BEFORE": existed,
];

/// Copies the new messages of all folders, and prints the totals. Fails if some messages could not be copied.
pub(in crate::cli) async fn run(
    client: &Client,
    output: &Output,
    source: &mut dyn MailSource,
    options: &ImportOptions,
) -> anyhow::Result<()> {
    let totals = copy(client, output, source, options).await?;
    if options.dry_run {
        return Ok(());
    }
    output.say(totals.sentence())?;
    output.document(&totals.json())?;
    let is_empty = totals.copied + totals.existed == 0 && totals.changes.is_empty();
    match totals.failed.len() {
        0 if is_empty
            && source.source_name().kind == SourceKind::Server
            && !options.accepts_mass_deletion =>
        {
            bail!("the source shows no message: check the host and the login, unless this mailbox is empty")
        }
        0 => Ok(()),
        _ => bail!("some messages were not copied"),
    }
}

impl Totals {
    pub(in crate::cli) fn sentence(&self) -> String {
        let Self { copied, existed, changes, failed } = self;
        let changes: Vec<String> =
            changes.iter().map(|(_, words, count)| format!(" {words}: {count};")).collect();
        let changes = changes.concat();
        format!("Messages copied: {copied}; copied before: {existed};{changes} not copied: {}.", failed.len())
    }

    pub(in crate::cli) fn json(&self) -> Value {
        let mut value = json!({ "copied": self.copied, "existed": self.existed, "failed": self.failed });
        for (name, _, count) in &self.changes {
            value[*name] = json!(count);
        }
        value
    }
}

/// Copies the new messages of all folders. A dry run only prints what would be copied.
pub(in crate::cli) async fn copy(
    client: &Client,
    output: &Output,
    source: &mut dyn MailSource,
    options: &ImportOptions,
) -> anyhow::Result<Totals> {
    let ImportOptions { account, exclude, into, dry_run, follow, accepts_mass_deletion } = options;
    let target = ApiTarget::open(client, account).await?;
    let mut terminal = Terminal { output, bar: Bar::new(), failed: Vec::new() };
    let options = Options {
        exclude: exclude.clone(),
        checks_exclusions: true,
        into: into.clone(),
        follow: *follow,
        accepts_mass_deletion: *accepts_mass_deletion,
    };
    let import = Import::prepare(source, &target, &mut terminal, &options).await?;
    if *dry_run {
        output.table(&import.plan(), COLUMNS)?;
        return Ok(Totals::default());
    }
    if let Some(shortage) = import.shortage(target.limits.free_octets) {
        bail!(
            "nothing is copied: {shortage} in the quota of {account} or its domain. Raise the quota with \
             `sterna account set` or `sterna domain set`, or leave folders out with --exclude"
        );
    }
    let totals = import.copy().await.map_err(|error| match FailureKind::of(&error) {
        FailureKind::SourceSuspicious => {
            anyhow!("{error}. Check the source. If its mail was really deleted, add --delete-many")
        }
        _ => error,
    })?;
    let mut changes = vec![
        ("flags_changed", "with other flags", totals.flags_changed),
        ("moved", "moved", totals.moved),
        ("deleted", "deleted", totals.deleted),
        ("spared", "spared", totals.spared),
        ("skipped", "skipped", totals.skipped),
    ];
    changes.retain(|(_, _, count)| *count > 0);
    Ok(Totals { copied: totals.copied, existed: totals.existed, changes, failed: terminal.failed })
}

/// Prints the reports of an import.
struct Terminal<'a> {
    output: &'a Output,
    bar: Bar,
    failed: Vec<Value>,
}

impl Observer for Terminal<'_> {
    fn warn(&mut self, text: String) -> anyhow::Result<()> {
        Ok(self.output.warn(text)?)
    }

    fn fail(&mut self, folder: String, Unreadable { name, reason }: Unreadable) -> anyhow::Result<()> {
        self.output.warn(format!("not copied: {name}: {reason}"))?;
        self.failed.push(json!({ "folder": folder, "message": name, "reason": reason }));
        Ok(())
    }

    fn progress(&mut self, progress: Progress<'_>) -> anyhow::Result<()> {
        let drawn = match progress {
            Progress::Looking(mailbox) => self.bar.draw("Looking for new messages", None, mailbox.as_str()),
            Progress::Copying { mailbox, copied, done_octets, all_octets } => {
                let words = format!("{copied} messages, {mailbox}");
                self.bar.draw("Import", Some((done_octets, all_octets)), &words)
            }
            Progress::Finished => self.bar.finish(),
        };
        Ok(drawn?)
    }
}
