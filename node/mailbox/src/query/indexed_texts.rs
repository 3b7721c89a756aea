//! Looks up the strings of a search in the search index.

use sterna_gateway_message::search::TEXT_VERSION;
use sterna_gateway_net::budget::Reservation;
use sterna_storage_bodies::BODY_READ_AHEAD_OCTETS;
use sterna_storage_mail::mailstore::{
    INDEX_READS_CONCURRENCY, IndexAnswer, MessageMetadata, SearchPattern, Snapshot, TextQuery,
};
use sterna_storage_types::{MailboxKey, Uid, UidSet};

use super::compiled::{CompiledQuery, KnownData};
use crate::error::MailboxResult;
use crate::memory;
use crate::message_loader::MessageLoader;
use crate::pacer::Pacer;
use crate::search::notes::{NOTED, Note};

/// Estimated length of the text that the index has for one message, in octets.
const TEXT_OCTETS: usize = 4 * 1024;

/// Number of messages that a search reads although an index of an earlier text version covers them. That index
/// finds only what its release has found, but reading all mail until it is rebuilt would overload the nodes.
const RECHECKED_MESSAGES: usize = 1_000;

/// Returns the memory for the texts that a search among this many messages reads from the index, in octets.
pub fn index_text_octets(messages: usize) -> usize {
    (messages * TEXT_OCTETS).min(INDEX_READS_CONCURRENCY * BODY_READ_AHEAD_OCTETS as usize)
}

/// Records which of the search strings each message contains, for the messages that the index covers.
#[derive(Default)]
pub(super) struct IndexedTexts {
    answer: IndexAnswer,
    /// The newest messages of an outdated index, for which only its matches are final.
    rechecked: UidSet,
    _held: Option<Reservation>,
}

impl IndexedTexts {
    /// Looks up all strings of the search. The result covers no message if the search has no strings, or if
    /// the index is switched off.
    pub(super) async fn look_up(
        loader: MessageLoader<'_>,
        query: &CompiledQuery,
        wanted: &UidSet,
    ) -> MailboxResult<Self> {
        Self::look_up_with(loader, query, &[], wanted).await
    }

    /// Like [`Self::look_up`], and also looks up notes for [`Self::notes`].
    pub(super) async fn look_up_with(
        loader: MessageLoader<'_>,
        query: &CompiledQuery,
        notes: &[Note],
        wanted: &UidSet,
    ) -> MailboxResult<Self> {
        let MessageLoader { context, account, mailbox } = loader;
        if query.texts.is_empty() && notes.is_empty() || !context.search_index {
            return Ok(Self::default());
        }
        let mut queries: Vec<_> = query
            .texts
            .iter()
            .map(|text| TextQuery {
                pattern: SearchPattern::new(text.needle.folded()),
                earlier_pattern: SearchPattern::new(text.needle.unsimplified()),
                with_header: text.with_header,
            })
            .collect();
        let noted = (!notes.is_empty()).then_some(&NOTED);
        for pattern in noted.into_iter().chain(notes).map(|note| SearchPattern::new(&note.word())) {
            queries.push(TextQuery { earlier_pattern: pattern.clone(), pattern, with_header: false });
        }
        let mailbox = MailboxKey { account, mailbox };
        // Each answer is a set of UIDs. The texts that the index reads are needed only during the search.
        let answers = wanted.len() as usize * (queries.len() + 2) * size_of::<Uid>();
        let texts = index_text_octets(wanted.len() as usize);
        let mut held = memory::hold(context.budget, answers + texts).await?;
        let answer = Box::pin(context.store.search_index(mailbox, TEXT_VERSION, &queries, wanted)).await?;
        held.shrink_to(answers);
        let outdated = answer.outdated.intersection(wanted);
        let rechecked =
            outdated.iter().skip((outdated.len() as usize).saturating_sub(RECHECKED_MESSAGES)).collect();
        Ok(Self { answer, rechecked, _held: Some(held) })
    }

    /// Returns for each search string whether the message contains that string, or `None` if the index does
    /// not decide that.
    pub(super) fn of(&self, uid: Uid) -> Option<Vec<bool>> {
        let contain = || self.answer.matches.iter().map(|matches| matches.contains(uid)).collect();
        let is_final = |found: &Vec<bool>| !self.rechecked.contains(uid) || !found.contains(&false);
        self.answer.covered.contains(uid).then(contain).filter(is_final)
    }

    /// Returns for each note whether the message has it, or `None` if the index has no notes of the message.
    pub(super) fn notes(&self, query: &CompiledQuery, uid: Uid) -> Option<Vec<bool>> {
        let found = self.of(uid)?;
        let (is_noted, notes) = found[query.texts.len()..].split_first()?;
        is_noted.then(|| notes.to_vec())
    }

    /// Returns whether the index shows that the message contains none of the strings.
    fn lacks_all(&self, uid: Uid) -> bool {
        self.answer.covered.contains(uid)
            && !self.rechecked.contains(uid)
            && !self.answer.matches.iter().any(|matches| matches.contains(uid))
    }

    /// Adds to the strings that reading a message has found those that only an index knows: the outdated one, or
    /// that of the mailbox from which the message came.
    pub(super) fn complete(&self, record: &MessageMetadata, found: &mut [bool]) {
        let of_origin = self.answer.copies.get(&record.body);
        for (number, (found, matches)) in found.iter_mut().zip(&self.answer.matches).enumerate() {
            *found |= matches.contains(record.uid) || of_origin.is_some_and(|known| known[number]);
        }
    }

    /// Returns whether the index covers all these messages.
    pub(super) fn covers(&self, uids: &UidSet) -> bool {
        self.answer.covered.intersection(uids).len() == uids.len()
            && self.rechecked.intersection(uids).is_empty()
    }

    /// Evaluates the search with only the view and the index, and adds the matching messages to `found`.
    /// Returns the messages that remain undecided.
    pub(super) async fn decide(
        &self,
        query: &CompiledQuery,
        known: &Snapshot,
        open: &UidSet,
        found: &mut UidSet,
    ) -> UidSet {
        if self.answer.covered.is_empty() {
            return open.clone();
        }
        let mut undecided = UidSet::new();
        let mut pacer = Pacer::new();
        let needs_text = query.needs_text();
        for message in known.messages_in(open) {
            pacer.spend(query.keys).await;
            if needs_text && self.lacks_all(message.uid) {
                continue;
            }
            let texts = self.of(message.uid);
            let evidence = KnownData { texts: texts.as_deref(), ..query.evidence(message) };
            query.decide(&evidence, found, &mut undecided);
        }
        undecided
    }
}
