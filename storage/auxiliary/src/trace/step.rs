//! What is stored about a message.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_types::{OperationId, QueueId, Timestamp};

/// A step in the life of a message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    /// Time of the step, by the wall clock.
    pub at: Timestamp,
    /// What has happened, in one word, such as `accepted`.
    pub name: String,
    /// Details: names and values.
    pub details: Vec<(String, String)>,
}

/// A search term by which a message can be found, apart from its id. Terms are case-insensitive.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Term {
    /// Address or domain of a sender.
    Sender(String),
    /// Address or domain of a recipient.
    Recipient(String),
    /// Message-ID, without angle brackets.
    MessageId(String),
    /// The author of a change, in the audit log.
    Actor(String),
    /// What was changed: an address, a domain or another name.
    Object(String),
    /// Address or domain that a message concerns, such as the account that has submitted it. The term is not
    /// stored where [`Self::Recipient`] has the same text, so a search needs both.
    Party(String),
}

/// Steps of one message, and the search terms by which the message can be found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TracedSteps {
    /// Queue id of the message.
    pub id: QueueId,
    /// The steps, in order.
    pub steps: Vec<Step>,
    /// Its search terms.
    pub terms: Vec<Term>,
}

/// Stored form of some steps of a message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredSteps<'s> {
    pub(super) steps: Vec<Cow<'s, Step>>,
}

impl Record for StoredSteps<'_> {
    const VERSION: u8 = 1;
}

/// Hash of a search term, as stored in keys.
pub(super) type TermHash = [u8; 8];

impl Term {
    pub(super) fn hash(&self) -> TermHash {
        // The labels are part of stored keys: do not rename them.
        let (label, text): (&[u8], _) = match self {
            Self::Sender(text) => (b"sender", text),
            Self::Recipient(text) => (b"recipient", text),
            Self::MessageId(text) => (b"message id", text),
            Self::Actor(text) => (b"actor", text),
            Self::Object(text) => (b"object", text),
            Self::Party(text) => (b"party", text),
        };
        let id = OperationId::derived(&[label, text.to_lowercase().as_bytes()]);
        let mut hash = TermHash::default();
        hash.copy_from_slice(&id.0[..8]);
        hash
    }
}

impl TracedSteps {
    /// Estimates the memory that the steps and terms take, in octets.
    pub fn octets(&self) -> usize {
        let text = |(name, value): &(String, String)| 48 + name.len() + value.len();
        let steps = self.steps.iter().map(|step| 64 + step.details.iter().map(text).sum::<usize>());
        let terms = self.terms.iter().map(|term| match term {
            Term::Sender(text)
            | Term::Recipient(text)
            | Term::MessageId(text)
            | Term::Actor(text)
            | Term::Object(text)
            | Term::Party(text) => 32 + text.len(),
        });
        steps.sum::<usize>() + terms.sum::<usize>()
    }
}
