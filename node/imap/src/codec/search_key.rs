//! Parsed SEARCH: its return options and keys (RFC 9051 §6.4.4 and extensions).

use sterna_storage_types::calendar::Day;
use sterna_storage_types::{Keyword, ModSeq, SystemFlag};

use super::partial::PartialRange;
use super::sequence_set::SequenceSet;

/// `SEARCH` (RFC 9051 §6.4.4, RFC 4731, RFC 5182).
#[derive(Debug)]
pub struct Search {
    /// Whether to return UIDs instead of sequence numbers.
    pub uid: bool,
    /// `RETURN` options; `None` if `RETURN` was not given.
    pub returns: Option<SearchReturn>,
    /// Charset of the search strings, in upper case; `None` for UTF-8.
    pub charset: Option<String>,
    /// Search criteria.
    pub key: SearchKey,
}

/// `search-return-opts`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[allow(clippy::struct_excessive_bools, reason = "the options are independent of each other")]
pub struct SearchReturn {
    /// `MIN`.
    pub min: bool,
    /// `MAX`.
    pub max: bool,
    /// `ALL`, also set by `RETURN ()`.
    pub all: bool,
    /// `COUNT`.
    pub count: bool,
    /// `SAVE`.
    pub save: bool,
    /// `PARTIAL` (RFC 9394).
    pub partial: Option<PartialRange>,
}

impl SearchReturn {
    /// Whether only SAVE was requested.
    pub fn returns_nothing(self) -> bool {
        !(self.min || self.max || self.all || self.count || self.partial.is_some())
    }
}

/// `search-key`. Strings are in the command's charset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SearchKey {
    /// `ALL`.
    All,
    /// Message sequence numbers, or `$`.
    Sequence(SequenceSet),
    /// `UID`.
    Uid(SequenceSet),
    /// `SEEN`, `DELETED` and the like. `UNSEEN` is parsed as `NOT SEEN`.
    System(SystemFlag),
    /// `KEYWORD`.
    Keyword(Keyword),
    /// `RECENT` (RFC 3501).
    Recent,
    /// `HEADER`, `FROM`, `SUBJECT` and the like. An empty string matches every message that has the field.
    Header {
        /// Field name in lower case.
        name: String,
        /// Substring to find.
        text: Vec<u8>,
    },
    /// `BODY`.
    Body(Vec<u8>),
    /// `TEXT`.
    Text(Vec<u8>),
    /// `BEFORE`: the internal date is before this day.
    Before(Day),
    /// `ON`.
    On(Day),
    /// `SINCE`.
    Since(Day),
    /// `SENTBEFORE`.
    SentBefore(Day),
    /// `SENTON`.
    SentOn(Day),
    /// `SENTSINCE`.
    SentSince(Day),
    /// `OLDER` (RFC 5032): the internal date is at least this many seconds ago.
    Older(u32),
    /// `YOUNGER` (RFC 5032): the internal date is at most this many seconds ago.
    Younger(u32),
    /// `SAVEDBEFORE` (RFC 8514): the message was added to the mailbox before this day.
    SavedBefore(Day),
    /// `SAVEDON` (RFC 8514).
    SavedOn(Day),
    /// `SAVEDSINCE` (RFC 8514).
    SavedSince(Day),
    /// `EMAILID` (RFC 8474).
    EmailId(String),
    /// `THREADID` (RFC 8474).
    ThreadId(String),
    /// `LARGER`.
    Larger(u64),
    /// `SMALLER`.
    Smaller(u64),
    /// `MODSEQ` (RFC 7162 §3.1.5): the message's MODSEQ is at least this value.
    ModSeq(ModSeq),
    /// `NOT`.
    Not(Box<SearchKey>),
    /// `OR`.
    Or(Box<SearchKey>, Box<SearchKey>),
    /// Matches if all keys match.
    And(Vec<SearchKey>),
}

impl SearchKey {
    /// Returns the number of keys, including nested ones.
    pub fn count(&self) -> usize {
        1 + match self {
            Self::Not(key) => key.count(),
            Self::Or(left, right) => left.count() + right.count(),
            Self::And(keys) => keys.iter().map(Self::count).sum(),
            _ => 0,
        }
    }

    /// Returns whether `test` is true for this key or a nested one.
    pub fn any(&self, test: &impl Fn(&Self) -> bool) -> bool {
        let within = match self {
            Self::Not(key) => key.any(test),
            Self::Or(left, right) => left.any(test) || right.any(test),
            Self::And(keys) => keys.iter().any(|key| key.any(test)),
            _ => false,
        };
        within || test(self)
    }
}
