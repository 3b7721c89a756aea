//! Message flags: the five system flags and a mailbox's own keywords (RFC 9051 §2.3.2).

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

/// A flag that exists in every mailbox.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum SystemFlag {
    /// Read.
    Seen = 1,
    /// Answered.
    Answered = 2,
    /// Marked for attention.
    Flagged = 4,
    /// To be removed by the next expunge.
    Deleted = 8,
    /// Not finished.
    Draft = 16,
}

impl SystemFlag {
    /// All five, in the order in which clients see them.
    pub const ALL: [Self; 5] = [Self::Answered, Self::Flagged, Self::Deleted, Self::Seen, Self::Draft];
}

/// A set of system flags in one octet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SystemFlags(u8);

impl SystemFlags {
    /// No flag.
    pub const EMPTY: Self = Self(0);

    /// Whether the flag is in the set.
    pub const fn contains(self, flag: SystemFlag) -> bool {
        self.0 & flag as u8 != 0
    }

    /// Returns the set with `flag` added.
    #[must_use]
    pub const fn with(self, flag: SystemFlag) -> Self {
        Self(self.0 | flag as u8)
    }

    /// Returns the flags that are in either set.
    #[must_use]
    pub const fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// Returns the flags that are not in `other`.
    #[must_use]
    pub const fn minus(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }

    /// Whether the set is empty.
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Returns the stored form. Only the low five bits are ever set.
    pub const fn bits(self) -> u8 {
        self.0
    }

    /// Decodes the stored form. Unknown bits are dropped.
    pub const fn from_bits(bits: u8) -> Self {
        Self(bits & 31)
    }
}

/// Which flags a change may touch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FlagMask {
    /// The system flags that may be changed.
    pub system: SystemFlags,
    /// Whether keywords may be changed.
    pub keywords: bool,
    /// Whether these include [`Keyword::MUTED`].
    pub mute: bool,
    /// Whether they include the time of a snooze.
    pub snooze: bool,
}

impl FlagMask {
    /// All flags.
    pub const ALL: Self = Self { system: SystemFlags(31), keywords: true, mute: true, snooze: true };

    /// Returns the subset of `flags` that is in the mask.
    pub fn restrict(self, flags: &Flags) -> Flags {
        let system = flags.system.minus(flags.system.minus(self.system));
        Flags { system, keywords: flags.keywords.iter().filter(|one| self.allows(one)).cloned().collect() }
    }

    /// Whether a keyword is in the mask.
    pub fn allows(self, keyword: &Keyword) -> bool {
        self.keywords
            && (self.mute || !keyword.as_str().eq_ignore_ascii_case(Keyword::MUTED))
            && (self.snooze || keyword.snooze_field().is_none())
    }

    /// Whether the mask has no flag.
    pub fn is_empty(self) -> bool {
        self.system.is_empty() && !self.keywords
    }
}

/// A keyword: an IMAP `atom` of at most [`Keyword::MAX_OCTETS`] octets. Keywords are compared without regard
/// to ASCII case (RFC 9051 §2.3.2), but keep the spelling in which they were first written.
#[derive(Clone, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Keyword(Arc<str>);

/// Error for a text that is not a valid [`Keyword`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "a keyword must be 1 to {} printable ASCII characters other than ( ) {{ % * \" \\ ] and space",
    Keyword::MAX_OCTETS
)]
pub struct KeywordError;

impl Keyword {
    /// Longest keyword in octets. The limit is Sterna's own.
    pub const MAX_OCTETS: usize = 100;
    /// Marks the messages of a muted conversation (RFC 9979).
    pub const MUTED: &'static str = "$muted";

    /// Returns the field of a snooze's time that the keyword states, such as `month-02`. Each field has its own keyword,
    /// because a mailbox can only ever have a limited number of different ones.
    pub fn snooze_field(&self) -> Option<&str> {
        const PREFIX: &str = "$snooze-";
        let (start, field) = self.0.split_at_checked(PREFIX.len())?;
        start.eq_ignore_ascii_case(PREFIX).then_some(field)
    }

    /// Returns the text, as first written.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    fn folded(&self) -> impl Iterator<Item = u8> + '_ {
        self.0.bytes().map(|byte| byte.to_ascii_lowercase())
    }
}

impl FromStr for Keyword {
    type Err = KeywordError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let atom = |byte: u8| byte.is_ascii_graphic() && !b"(){%*\"\\]".contains(&byte);
        if text.is_empty() || text.len() > Self::MAX_OCTETS || !text.bytes().all(atom) {
            return Err(KeywordError);
        }
        Ok(Self(text.into()))
    }
}

impl TryFrom<String> for Keyword {
    type Error = KeywordError;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        text.parse()
    }
}

impl From<Keyword> for String {
    fn from(keyword: Keyword) -> Self {
        keyword.0.as_ref().to_owned()
    }
}

impl PartialEq for Keyword {
    fn eq(&self, other: &Self) -> bool {
        self.0.eq_ignore_ascii_case(&other.0)
    }
}
impl Eq for Keyword {}
impl PartialOrd for Keyword {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}
impl Ord for Keyword {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        self.folded().cmp(other.folded())
    }
}
impl std::hash::Hash for Keyword {
    fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
        self.folded().for_each(|byte| state.write_u8(byte));
        state.write_u8(0xff);
    }
}
impl fmt::Display for Keyword {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
impl fmt::Debug for Keyword {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Keyword({})", self.0)
    }
}

/// All flags of a message.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Flags {
    /// The system flags.
    pub system: SystemFlags,
    /// The keywords.
    pub keywords: BTreeSet<Keyword>,
}

impl Flags {
    /// Creates flags without keywords.
    pub fn system(flags: &[SystemFlag]) -> Self {
        let system = flags.iter().fold(SystemFlags::EMPTY, |set, flag| set.with(*flag));
        Self { system, keywords: BTreeSet::new() }
    }

    /// Whether the system flag is set.
    pub fn contains(&self, flag: SystemFlag) -> bool {
        self.system.contains(flag)
    }
}
