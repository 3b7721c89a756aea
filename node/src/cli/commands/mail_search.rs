//! The commands of `sterna search` that search across accounts.

use std::fs::OpenOptions;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use clap::Subcommand;
use sterna_node_api::client::requests;
use sterna_node_api::{
    FoundMessageView, MailSearchRequest, MailSearchView, SearchExportView, SearchHoldRequest, SearchHoldView,
    SearchResultsQuery,
};
use sterna_storage_types::QueueId;

use crate::cli::api_commands::ApiCommands;
use crate::cli::output::{Column, columns};
use crate::cli::progress_bar::Bar;

/// Interval at which a command asks for the progress of a search.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Hits that `sterna search find` shows.
const PREVIEWED_HITS: usize = 20;
/// The end of an export: a block with its totals, and two empty ones.
const EXPORT_END_OCTETS: usize = 3 * 512;

/// `sterna search`
#[derive(Debug, Subcommand)]
pub enum MailSearchCommand {
    /// Search the mail of accounts, also deleted mail and the quarantine, and show the first hits
    Find {
        /// What to search for.
        #[command(flatten)]
        request: Box<MailSearchRequest>,
        /// Do not wait for the search to finish
        #[arg(long)]
        no_wait: bool,
    },
    /// List the searches of the last seven days, with their progress
    List,
    /// List all hits of a search
    Show {
        /// Id of the search
        id: QueueId,
        /// List the messages that could not be searched completely
        #[arg(long)]
        unsearched: bool,
    },
    /// Put the accounts with hits under a legal hold
    Hold {
        /// Id of the search
        id: QueueId,
        /// Name of the hold, such as the number of a case
        #[arg(long)]
        name: String,
    },
    /// Write the hits into a tar archive, with manifests and checksums
    Export {
        /// Id of the search
        id: QueueId,
        /// The archive, which must not exist
        file: PathBuf,
        /// Write the messages that could not be searched completely
        #[arg(long)]
        unsearched: bool,
    },
    /// Stop a search, and delete its results
    Delete {
        /// Id of the search
        id: QueueId,
    },
}

const SEARCH_COLUMNS: &[Column<MailSearchView>] = columns![
    "ID": id,
    "STARTED": created,
    "BY": author,
    "ACCOUNTS" => |search| format!("{} of {}", search.searched_accounts, search.accounts),
    "HITS": hits,
    "NOT SEARCHED": unsearched,
];

const HIT_COLUMNS: &[Column<FoundMessageView>] = columns![
    "ACCOUNT": account,
    "FOLDER": folder,
    "STATE": state,
    "TIME": at,
    "ID": id,
    "FROM": from,
    "SUBJECT": subject,
];

const UNSEARCHED_COLUMNS: &[Column<FoundMessageView>] = columns![
    "ACCOUNT": account,
    "FOLDER": folder,
    "REASON": unsearched,
    "TIME": at,
    "FROM": from,
    "SUBJECT": subject,
];

impl ApiCommands {
    pub(super) async fn mail_search(&self, command: MailSearchCommand) -> anyhow::Result<()> {
        match command {
            MailSearchCommand::Find { request, no_wait } => self.find_mail(&request, no_wait).await,
            MailSearchCommand::List => self.show_all(&requests::searches(), SEARCH_COLUMNS).await,
            MailSearchCommand::Show { id, unsearched } => {
                self.finished_search(id).await?;
                let query = SearchResultsQuery { unsearched, ..SearchResultsQuery::default() };
                let columns = if unsearched { UNSEARCHED_COLUMNS } else { HIT_COLUMNS };
                self.show_all(&requests::search_results(id, &query), columns).await
            }
            MailSearchCommand::Hold { id, name } => self.hold_hits(id, name).await,
            MailSearchCommand::Export { id, file, unsearched } => {
                self.export_hits(id, &file, unsearched).await
            }
            MailSearchCommand::Delete { id } => {
                self.change(&requests::delete_search(id), &format!("Search {id} is deleted.")).await
            }
        }
    }

    async fn find_mail(&self, request: &MailSearchRequest, is_detached: bool) -> anyhow::Result<()> {
        let search = self.client.send(&requests::start_search(request)).await?;
        let id: QueueId = search.id.parse()?;
        self.output.say(format!("Search {id} has begun. It goes on without this command."))?;
        if is_detached {
            return Ok(self.output.document(&search)?);
        }
        let search = self.finished_search(id).await?;
        let MailSearchView { accounts, messages, hits, unsearched, .. } = search;
        if hits > 0 && !self.output.json {
            let query = SearchResultsQuery { limit: Some(PREVIEWED_HITS), ..SearchResultsQuery::default() };
            self.output
                .table(&self.client.send(&requests::search_results(id, &query)).await?.items, HIT_COLUMNS)?;
        }
        self.output.say(format!("Accounts: {accounts}. Messages: {messages}. Hits: {hits}."))?;
        if hits > PREVIEWED_HITS as u64 {
            self.output.say(format!("`sterna search show {id}` lists all hits."))?;
        }
        if unsearched > 0 {
            let hint = format!("`sterna search show {id} --unsearched` lists them");
            self.output.warn(format!(
                "Further messages that could not be searched completely: {unsearched}. {hint}."
            ))?;
        }
        Ok(self.output.document(&search)?)
    }

    /// Waits until a search is done, and shows its progress meanwhile.
    async fn finished_search(&self, id: QueueId) -> anyhow::Result<MailSearchView> {
        let mut bar = Bar::new();
        loop {
            let search = self.client.send(&requests::mail_search(id)).await?;
            if search.done {
                bar.finish()?;
                return Ok(search);
            }
            let words = format!("{} messages, {} hits", search.messages, search.hits);
            bar.draw("Search", Some((search.searched_accounts, search.accounts)), &words)?;
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    async fn hold_hits(&self, id: QueueId, name: String) -> anyhow::Result<()> {
        self.finished_search(id).await?;
        let mut request = SearchHoldRequest { name, after: None };
        let mut all = SearchHoldView::default();
        loop {
            let SearchHoldView { held, deleted, refused, next } =
                self.client.send(&requests::hold_search(id, &request)).await?;
            all.held.extend(held);
            all.deleted.extend(deleted);
            all.refused.extend(refused);
            request.after = next;
            if request.after.is_none() {
                break;
            }
        }
        self.changed(&format!("Accounts put under the hold: {}.", all.held.len()), &all)?;
        let refused = all.refused.join(", ");
        ensure!(
            refused.is_empty(),
            "these accounts can get no further hold now: {refused}; `sterna account hold` says why"
        );
        let advice = "run `sterna account undelete` for each, and then this command again";
        ensure!(
            all.deleted.is_empty(),
            "deleted accounts are not held: {}; {advice}",
            all.deleted.join(", ")
        );
        Ok(())
    }

    async fn export_hits(&self, id: QueueId, path: &Path, is_unsearched: bool) -> anyhow::Result<()> {
        self.finished_search(id).await?;
        let file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path);
        let mut file = file.with_context(|| format!("creating {}", path.display()))?;
        let download = async {
            let mut stream = self.client.download(&requests::export_search(id, is_unsearched)).await?;
            let mut end = Vec::new();
            while let Some(octets) = stream.octets().await? {
                file.write_all(&octets)?;
                end.extend_from_slice(&octets);
                end.drain(..end.len().saturating_sub(EXPORT_END_OCTETS));
            }
            file.sync_all()?;
            end.retain(|octet| *octet != 0);
            serde_json::from_slice::<SearchExportView>(&end).context("the archive is incomplete")
        };
        // The error of the download matters more than one of the removal.
        let totals = download.await.inspect_err(|_| drop(std::fs::remove_file(path)))?;
        self.changed(
            &format!("Messages exported: {}; not exported: {}.", totals.exported, totals.failed),
            &totals,
        )?;
        ensure!(
            totals.failed == 0,
            "some messages are gone or damaged: the manifests list them, except those of accounts that have left your domains"
        );
        Ok(())
    }
}
