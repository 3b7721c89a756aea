//! The messages that have changed an account's copy of a meeting (`docs/develop/decisions.md#invitations`). They
//! are a note among
//! its memories. A version belongs to a message by its time, which it keeps in the history, in a backup and in a merge.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_mail::mailstore::{Invited, MailStore};
use sterna_storage_types::{AccountId, DomainId, QueueId, Result, Timestamp, boxed};

use crate::home::{Home, HomeEdit};
use crate::memory::MemoryCause;
use crate::model::{Attributes, Memory, Object, leading};

/// Maximum messages that an account remembers for one meeting.
///
/// Past the limit: the oldest answer is forgotten, or else the oldest message after the first. A recall of it changes no
/// calendar.
const MEETING_SOURCES: usize = 100;

/// Where a change of a meeting comes from.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Source {
    /// The queue ids of the mail that announces it. A room gets none.
    pub messages: Vec<QueueId>,
    /// The colleague that has the meeting in its calendar.
    pub colleague: Option<AccountId>,
    /// The account that has acted, such as a delegate.
    pub actor: Option<AccountId>,
}

/// How much of a meeting a message changes. This enum is stored, so only append variants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Extent {
    /// It replaces what earlier messages have brought.
    Whole,
    /// It changes occurrences, or cancels.
    Part,
    /// It is an attendee's answer.
    Answer,
    /// It brings a colleague's copy up to date, without mail.
    Refresh,
}

/// One message. This type is stored, so its fields never change.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) message: Option<QueueId>,
    pub(crate) domain: DomainId,
    pub(crate) colleague: Option<AccountId>,
    actor: Option<AccountId>,
    pub(crate) extent: Extent,
    pub(crate) revision: u32,
    /// The [`Object::modified`] of what it has written.
    pub(crate) at: Timestamp,
    /// When it was recalled.
    pub(crate) recalled: Option<Timestamp>,
    /// The number of the version that the recall has taken away.
    pub(crate) undone: Option<u64>,
}

/// The messages about one meeting, oldest first.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Sources {
    pub(crate) uid: String,
    pub(crate) entries: Vec<Entry>,
    /// Whether a change was withheld or recalled, so that a refresh would bring it after all.
    pub(crate) is_behind: bool,
}

impl Record for Sources {
    const VERSION: u8 = 1;
}

impl Sources {
    /// Removes the messages beyond [`MEETING_SOURCES`].
    fn trim(&mut self) {
        while self.entries.len() > MEETING_SOURCES {
            let answer = self.entries.iter().position(|entry| entry.extent == Extent::Answer);
            self.entries.remove(answer.unwrap_or(1));
        }
    }

    /// Returns the messages after a time that are not recalled.
    pub(crate) fn after(&self, time: Timestamp) -> impl Iterator<Item = &Entry> {
        self.entries.iter().filter(move |entry| entry.at > time && entry.recalled.is_none())
    }

    /// Returns when another message has replaced what an entry has brought.
    pub(crate) fn replaced(&self, entry: &Entry) -> Option<Timestamp> {
        self.after(entry.at).find(|later| later.extent == Extent::Whole).map(|later| later.at)
    }

    /// Returns whether a version has content of a recalled message. The organizer's own meeting never has.
    pub(crate) fn is_recalled(&self, object: &Object) -> bool {
        self.entries.iter().any(|entry| match (entry.recalled, entry.extent) {
            (None, _) => false,
            (Some(_), Extent::Answer) => {
                object.modified == entry.at && object.attributes.schedule_tag.is_none()
            }
            (Some(recalled), _) => {
                let end = self.replaced(entry).map_or(recalled, |replaced| replaced.min(recalled));
                (entry.at..end).contains(&object.modified)
            }
        })
    }
}

/// Returns what stands for a UID in the keys of the mail store. It is never 0.
pub(crate) fn meeting_of(uid: &str) -> u64 {
    u64::from_be_bytes(leading(&blake3::hash(uid.as_bytes()))) | 1
}

/// The beginning of the names of the notes.
pub(crate) const SOURCES_NOTE: &str = "\0sources ";

fn note_name(meeting: u64) -> String {
    format!("{SOURCES_NOTE}{meeting:x}")
}

#[boxed]
impl Home<'_> {
    /// Returns whether an object, or a version of the history, has content of a recalled message.
    pub async fn is_recalled(&mut self, object: &Object) -> Result<bool> {
        Ok(self.sources(meeting_of(&object.attributes.uid)).await?.is_recalled(object))
    }

    /// Returns whether the account's copy of a meeting has missed a change that was withheld or recalled.
    pub async fn is_held_back(&mut self, uid: &str) -> Result<bool> {
        Ok(self.sources(meeting_of(uid)).await?.is_behind)
    }

    /// Like [`Self::is_recalled`] in a backup, which may be older than a recall that `live` knows.
    pub(crate) async fn is_recalled_in(&mut self, live: &MailStore, object: &Object) -> Result<bool> {
        let mut sources = self.sources(meeting_of(&object.attributes.uid)).await?;
        let mut tx = live.database().begin();
        for entry in sources.entries.iter_mut().filter(|entry| entry.extent != Extent::Answer) {
            let Some(id) = entry.message else { continue };
            let invited = Invited { id, domain: entry.domain, account: self.account.id };
            let is_recalled = invited.is_recalled(&mut tx).await?;
            entry.recalled = is_recalled.then(|| entry.recalled.unwrap_or(just_after(object.modified)));
        }
        Ok(sources.is_recalled(object))
    }

    pub(crate) async fn sources(&mut self, meeting: u64) -> Result<Sources> {
        match self.memory(&note_name(meeting)).await? {
            Some(note) => Sources::decode(&note.details),
            None => Ok(Sources::default()),
        }
    }
}

fn just_after(time: Timestamp) -> Timestamp {
    time.plus(Duration::from_millis(1))
}

#[boxed]
impl HomeEdit<'_> {
    /// Records that a message is about to turn `old` into an object with these attributes. Returns `false`, and writes
    /// nothing, if the message is recalled or if it is a refresh of a copy that is held back. Fails with `OverQuota` if
    /// there is no room for the record, unless the message cancels or answers.
    pub async fn admit(
        &mut self,
        source: &Source,
        extent: Extent,
        old: Option<&Object>,
        new: &Attributes,
    ) -> Result<bool> {
        let account = self.account;
        for id in &source.messages {
            // Either this read sees a recall, or the recall finds the record that this transaction adds.
            if MailStore::is_recalled(self.home.tx, account.domain, *id).await? {
                return Ok(false);
            }
        }
        let meeting = meeting_of(&new.uid);
        let mut sources = self.sources(meeting).await?;
        self.advance_time(&sources, old);
        if extent == Extent::Refresh {
            // Without room, `hold_back` has recorded nothing.
            return Ok(!sources.is_behind && self.may_remember(&note_name(meeting), MemoryCause::Own).await?);
        }
        if extent != Extent::Answer && !new.is_cancelled {
            self.check_memory(&note_name(meeting), MemoryCause::Applied).await?;
        }
        let entry = Entry {
            message: None,
            domain: account.domain,
            colleague: source.colleague,
            actor: source.actor,
            extent,
            revision: new.revision,
            at: self.time,
            recalled: None,
            undone: None,
        };
        sources.entries.extend(source.messages.is_empty().then_some(entry));
        for &id in &source.messages {
            sources.entries.push(Entry { message: Some(id), ..entry });
            Invited { id, domain: account.domain, account: account.id }.record(self.home.tx, meeting);
        }
        sources.trim();
        sources.uid.clone_from(&new.uid);
        sources.is_behind &= extent != Extent::Whole;
        self.save_sources(&sources).await.map(|()| true)
    }

    /// Records that a change of a meeting is withheld from the account. Its copy then takes no refresh until a message
    /// replaces it.
    pub async fn hold_back(&mut self, uid: &str) -> Result<()> {
        let sources = self.sources(meeting_of(uid)).await?;
        self.save_sources(&Sources { uid: uid.to_owned(), is_behind: true, ..sources }).await
    }

    /// Dates this commit after all that has happened to a meeting, whatever the clocks of other nodes have shown.
    pub(crate) fn advance_time(&mut self, sources: &Sources, object: Option<&Object>) {
        let times = sources.entries.iter().map(|entry| entry.recalled.unwrap_or(entry.at));
        if let Some(last) = times.chain(object.map(|object| object.modified)).max() {
            self.time = self.time.max(just_after(last));
        }
    }

    pub(crate) async fn save_sources(&mut self, sources: &Sources) -> Result<()> {
        // In a merge the higher revision wins, so no recall is forgotten.
        let revision = sources.entries.iter().filter(|entry| entry.recalled.is_some()).count() as u32;
        let note = Memory { revision, is_cancelled: false, details: sources.encode().to_vec() };
        self.remember(&note_name(meeting_of(&sources.uid)), &note).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_record_forgets_answers_and_keeps_first_message() {
        let entry = |revision: u32| Entry {
            message: None,
            domain: DomainId(1),
            colleague: None,
            actor: None,
            extent: if revision == 50 { Extent::Answer } else { Extent::Whole },
            revision,
            at: Timestamp::from_secs(1),
            recalled: None,
            undone: None,
        };
        let forgotten = |count: u32| -> Vec<u32> {
            let mut sources = Sources { entries: (0..count).map(entry).collect(), ..Sources::default() };
            sources.trim();
            (0..count).filter(|number| sources.entries.iter().all(|kept| kept.revision != *number)).collect()
        };
        assert!(forgotten(100).is_empty());
        assert_eq!(forgotten(101), [50]);
        assert_eq!(forgotten(103), [1, 2, 50]);
    }
}
