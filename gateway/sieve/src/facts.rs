//! What a script can ask about a message and its recipient.

use std::collections::HashMap;
use std::sync::Arc;

use sterna_storage_types::Timestamp;

use super::address_list::AddressList;
use super::script::Script;

/// Everything that is known before a script runs.
#[derive(Debug, Clone)]
pub struct Facts<'a> {
    /// Header fields that this server adds in front of the message.
    pub added_header: &'a [u8],
    /// The message, without `added_header`.
    pub message: &'a [u8],
    /// The reverse-path; empty for the null reverse-path.
    pub sender: &'a str,
    /// The address in RCPT.
    pub recipient: &'a str,
    /// The current time, by the wall clock.
    pub now: Timestamp,

    /// Whether the message belongs in the recipient's folder for junk.
    pub is_junk: bool,
    /// Probability that the message is spam, in percent; `None` if the message was not examined.
    pub spam_percent: Option<u8>,
    /// The score for `virustest`, from 1 (clean) to 5 (certainly malware); `None` if the message was not
    /// examined.
    pub virus_score: Option<u8>,
    /// This server's host name.
    pub host: &'a str,
    /// The client's address; empty for mail that this server has generated.
    pub remote_ip: &'a str,
}

/// A folder of the account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Folder {
    /// Full name, with `/` between levels.
    pub name: String,
    /// Special-use attribute, such as `\Junk`.
    pub special_use: Option<String>,
    /// MAILBOXID (RFC 8474).
    pub id: String,
}

/// Something that a script needs to know and that is looked up only on demand. The caller adds the answer to
/// [`Answers`] and runs the script again. Scripts have no side effects, so the new run takes the same path.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Question {
    /// The text of an included script.
    Script {
        /// Whether the script belongs to the account's domain (`:global`) and not to the account.
        is_global: bool,
        /// The script's name.
        name: String,
    },
    /// The account's folders.
    Folders,
    /// Whether a message with this id was seen before (RFC 7352).
    Duplicate(DuplicateKey),
    /// Which of the query's values, if any, is in the address list (RFC 6134).
    Listed(ListQuery),
    /// The run needs at least this much memory, in octets.
    Memory(usize),
}

impl Question {
    /// Returns the memory that the question and its answer take in [`Answers`], in octets. An included script
    /// adds [`Script::octets`].
    pub fn octets(&self) -> usize {
        let texts = match self {
            Self::Script { name, .. } => name.len(),
            Self::Duplicate(key) => key.handle.capacity() + key.id.capacity(),
            Self::Listed(query) => query.values.iter().map(|value| 48 + value.len()).sum(),
            Self::Folders | Self::Memory(_) => 0,
        };
        1024 + texts
    }
}

/// Identifies a message for `duplicate`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct DuplicateKey {
    /// The `:handle` of the test. Tests with different handles track duplicates independently.
    pub handle: String,
    /// The value that the script compares, such as the Message-ID.
    pub id: String,
}

/// Values to look up in an address list.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ListQuery {
    /// The address list to search.
    pub list: AddressList,
    /// The values: addresses with or without display names, or any other text. There are at most
    /// `SIEVE_LIST_VALUES`.
    pub values: Vec<String>,
}

/// Answers to questions.
#[derive(Debug, Clone, Default)]
pub struct Answers {
    /// The included scripts. The value is `None` if no script has that name.
    pub scripts: HashMap<(bool, String), Option<Arc<Script>>>,
    /// The account's folders.
    pub folders: Option<Vec<Folder>>,
    /// Whether a message was seen before.
    pub duplicates: HashMap<DuplicateKey, bool>,
    /// For each query, the first value that is in the address list.
    pub listed: HashMap<ListQuery, Option<String>>,
    /// The memory that the caller has reserved for the run, in octets. `None` stands for
    /// [`SIEVE_MEMORY_OCTETS`](super::SIEVE_MEMORY_OCTETS).
    pub memory_octets: Option<usize>,
}
