//! What the search index knows about the texts of a search.

use sterna_gateway::message::search::SEARCHED_TEXT_VERSIONS;
use sterna_storage::mailstore::{IndexAnswer, SearchPattern, Snapshot, TextQuery};
use sterna_storage::types::{MailboxKey, Uid, UidSet};

use super::message_loader::MessageLoader;
use super::search_key::CompiledSearch;
use crate::imap::response::CommandResult;

/// For the messages that the index covers: which texts of the search they contain.
pub(super) struct IndexedTexts(IndexAnswer);

impl IndexedTexts {
    /// Looks up all texts of the search. Covers nothing if there are none, or if the index is switched off.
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

    /// Returns for each text whether the message contains it; `None` if the index does not cover the message.
    pub(super) fn of(&self, uid: Uid) -> Option<Vec<bool>> {
        let contain = || self.0.matches.iter().map(|matches| matches.contains(uid)).collect();
        self.0.covered.contains(uid).then(contain)
    }

    /// Returns whether the index covers all these messages.
    pub(super) fn covers(&self, uids: &UidSet) -> bool {
        self.0.covered.intersection(uids).len() == uids.len()
    }

    /// Adds to `found` the messages that match as far as view and index decide it. Returns those that remain
    /// undecided.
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
