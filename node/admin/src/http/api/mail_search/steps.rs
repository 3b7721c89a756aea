//! Searches one account, step by step.

use sterna_node_mailbox::columns::ColumnCache;
use sterna_node_mailbox::context::MailboxContext;
use sterna_node_mailbox::error::MailboxResult;
use sterna_node_mailbox::message_loader::MessageLoader;
use sterna_node_mailbox::query::{Examination, Selection};
use sterna_storage_mail::mailstore::{KeptMessage, SearchStep, SearchTask};
use sterna_storage_types::Timestamp;

use crate::http::state::ApiState;

/// Accounts that one search examines at once on a node. Most of their time is spent waiting for the bucket, so this is
/// three quarters of a node's requests.
pub(in crate::http::api) const SEARCHED_ACCOUNTS_CONCURRENCY: usize = 48;

/// What all steps of a search use.
pub(in crate::http::api) struct Searcher {
    pub(in crate::http::api) selection: Selection,
    /// Whether drafts, sent mail, uploads and what only a legal hold keeps are searched too.
    pub(in crate::http::api) reads_mail: bool,
    /// Leaves out the copies that were in their mailboxes before this time.
    pub(in crate::http::api) saved_since: Option<Timestamp>,
    /// Stays empty, because an examination reads no columns.
    pub(in crate::http::api) columns: ColumnCache,
}

impl Searcher {
    pub(in crate::http::api) fn new(selection: Selection, reads_mail: bool) -> Self {
        Self { selection, reads_mail, saved_since: None, columns: ColumnCache::default() }
    }

    /// Examines the next messages of a task.
    pub(in crate::http::api) async fn step(
        &self,
        state: &ApiState,
        task: SearchTask,
    ) -> MailboxResult<SearchStep> {
        let Self { selection, columns, .. } = self;
        let settings = state.config.current().search.clone();
        let context = MailboxContext {
            store: &state.mail,
            budget: &state.budget,
            columns,
            search_index: settings.index,
        };
        let converter = settings.document_converter();
        let conversions = &state.conversions;
        let page = state.mail.kept_messages(task, self.reads_mail).await?;
        let mut step = SearchStep { next: page.next, ..SearchStep::default() };
        for (key, mut messages) in page.mailboxes {
            messages.retain(|message| self.includes(message));
            let loader = MessageLoader { context, account: key.account, mailbox: key.mailbox };
            let examination = Examination { loader, selection, converter: converter.as_ref(), conversions };
            let found = examination.run(&messages).await?;
            step.messages += messages.len() as u64;
            step.found.extend(found.into_iter().map(|(uid, copy)| (key, uid, copy)));
        }
        Ok(step)
    }

    fn includes(&self, message: &KeptMessage) -> bool {
        // Only delivered mail has a local header.
        message.record.as_ref().is_none_or(|record| {
            (self.reads_mail || record.local_header_octets > 0)
                && self.saved_since.is_none_or(|since| record.save_date.max(record.internal_date) >= since)
        })
    }
}
