//! Looks up the strings of a search in the search index.

use sterna_gateway::message::search::SEARCHED_TEXT_VERSIONS;
use sterna_storage::mailstore::{IndexAnswer, SearchPattern, Snapshot, TextQuery};
use sterna_storage::types::{MailboxKey, Uid, UidSet};

use super::message_loader::MessageLoader;
use super::search_key::CompiledSearch;
use crate::imap::response::CommandResult;

/// Records which of the search strings each message contains, for the messages that the index covers.
pub(super) struct IndexedTexts(IndexAnswer);

impl IndexedTexts {
    /// Looks up all strings of the search. The result covers no message if the search has no strings, or if
    /// the index is switched off.
    pub(super) async fn look_up(
        source: MessageLoader<'_>,
        compiled: &CompiledSearch,
        wanted: &UidSet,
    ) -> CommandResult<Self> {
        let MessageLoader { context, account, mailbox } = source;
        if compiled.texts.is_empty() || !context.config.search_index {
            return Ok(Self(IndexAnswer::default()));
        }
        let queries: Vec<_> = compiled
            .texts
            .iter()
            .map(|text| TextQuery {
                pattern: SearchPattern::new(text.needle.folded()),
                with_header: text.with_header,
            })
            .collect();
        let mailbox = MailboxKey { account, mailbox };
        Ok(Self(context.store.search_index(mailbox, SEARCHED_TEXT_VERSIONS, &queries, wanted).await?))
    }

    /// Returns for each search string whether the message contains that string, or `None` if the index does
    /// not cover the message.
    pub(super) fn of(&self, uid: Uid) -> Option<Vec<bool>> {
        let contain = || self.0.matches.iter().map(|matches| matches.contains(uid)).collect();
        self.0.covered.contains(uid).then(contain)
    }

    /// Returns whether the index covers all these messages.
    pub(super) fn covers(&self, uids: &UidSet) -> bool {
        self.0.covered.intersection(uids).len() == uids.len()
    }

    /// Evaluates the search with only the view and the index, and adds the matching messages to `found`.
    /// Returns the messages that remain undecided.
    pub(super) async fn decide(
        &self,
        compiled: &CompiledSearch,
        known: &Snapshot,
        open: &UidSet,
        found: &mut UidSet,
    ) -> UidSet {
        if self.0.covered.is_empty() {
            return open.clone();
        }
        let mut undecided = UidSet::new();
        for message in known.messages_in(open) {
            // Yield to the node's other sessions.
            tokio::task::consume_budget().await;
            compiled.decide(message, (&[], self.of(message.uid).as_deref()), found, &mut undecided);
        }
        undecided
    }
}
