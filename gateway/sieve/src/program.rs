//! The checked form of a script, as the interpreter runs it.

use super::matching::{Comparator, MatchType};
use super::regex::key::RegexKey;
use super::template::{Template, Variable};

/// A command with its line.
#[derive(Debug, Clone)]
pub(super) struct Instruction {
    pub(super) line: u32,
    pub(super) command: Command,
}

pub(super) type Block = Vec<Instruction>;

#[derive(Debug, Clone)]
pub(super) enum Command {
    /// Runs the first branch with a true test. The test of an `else` branch is a true [`Test::Constant`].
    If(Vec<(Test, Block)>),
    Stop,
    Return,
    /// Runs the block for each MIME part (RFC 5703 §3).
    ForEveryPart(Block),
    /// Leaves this number of enclosing loops, at least one.
    Break(usize),
    Include(Include),
    /// Declares variables as shared between scripts.
    Global(Vec<String>),
    Keep {
        flags: Option<Vec<Template>>,
    },
    FileInto(FileInto),
    Redirect {
        address: Template,
        copy: bool,
    },
    Discard,
    Reject {
        reason: Template,
        is_exact: bool,
    },
    Set {
        variable: Variable,
        modifiers: Vec<Modifier>,
        value: Template,
    },
    /// Stores the text of the current MIME part, truncated to `characters` characters.
    ExtractText {
        variable: Variable,
        modifiers: Vec<Modifier>,
        characters: usize,
    },
    Flags {
        change: FlagChange,
        variable: Option<Variable>,
        flags: Vec<Template>,
    },
    Vacation(Box<Vacation>),
    Notify(Box<Notify>),
    /// `denotify` of old scripts: cancels the notifications that have this importance and a matching id.
    Denotify {
        importance: Option<u8>,
        matching: Option<Matching>,
    },
    AddHeader {
        last: bool,
        name: Template,
        value: Template,
    },
    DeleteHeader {
        index: Option<Index>,
        name: Template,
        matching: Option<Matching>,
    },
    /// Ends the script with an error message that its author wrote (RFC 5463 §5).
    Error(Template),
}

#[derive(Debug, Clone)]
pub(super) struct Include {
    pub(super) is_global: bool,
    pub(super) once: bool,
    pub(super) optional: bool,
    pub(super) name: String,
}

#[derive(Debug, Clone)]
pub(super) struct FileInto {
    pub(super) folder: Template,
    pub(super) copy: bool,
    pub(super) create: bool,
    pub(super) flags: Option<Vec<Template>>,
    pub(super) special_use: Option<Template>,
    pub(super) mailbox_id: Option<Template>,
}

/// A modifier of `set`. The variants are listed in the order in which they are applied (RFC 5229 §4.1).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Modifier {
    Lower,
    Upper,
    LowerFirst,
    UpperFirst,
    QuoteWildcard,
    QuoteRegex,
    EncodeUrl,
    Length,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FlagChange {
    Set,
    Add,
    Remove,
}

#[derive(Debug, Clone)]
pub(super) struct Vacation {
    pub(super) seconds: Option<u64>,
    pub(super) subject: Option<Template>,
    pub(super) from: Option<Template>,
    pub(super) addresses: Vec<Template>,
    pub(super) mime: bool,
    pub(super) handle: Option<Template>,
    pub(super) reason: Template,
}

#[derive(Debug, Clone)]
pub(super) struct Notify {
    pub(super) from: Option<Template>,
    pub(super) importance: Option<Template>,
    pub(super) message: Option<Template>,
    /// A `mailto:` URI.
    pub(super) method: Template,
    /// The id by which `denotify` can cancel the notification. Only scripts in the old draft syntax set it.
    pub(super) id: Option<Template>,
    /// Whether the text in `message` may contain the placeholders of old scripts, such as `$subject$`.
    pub(super) has_marks: bool,
}

/// Limits a test to one of several fields with the same name (RFC 5260 §6).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Index {
    /// The number of the field, starting at 1.
    pub(super) number: usize,
    pub(super) from_last: bool,
}

/// The keys of a test, and how values are compared with them.
#[derive(Debug, Clone)]
pub(super) struct Matching {
    pub(super) match_type: MatchType,
    pub(super) comparator: Comparator,
    pub(super) keys: Vec<Key>,
}

#[derive(Debug, Clone)]
pub(super) struct Key {
    pub(super) text: Template,
    /// Compiled in advance if the key is a constant regular expression, and the script has room for it.
    pub(super) regex: Option<Box<RegexKey>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AddressPart {
    All,
    LocalPart,
    Domain,
    User,
    Detail,
}

/// The header that a test reads (RFC 5703 §4).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum HeaderSource {
    /// The header of the message.
    Message,
    /// The header of the current MIME part; outside of a loop, the header of the message.
    Part,
    /// The headers of the current MIME part and of all parts in it.
    PartTree,
}

/// What a `header` test reads of each field (RFC 5703 §4.1).
#[derive(Debug, Clone)]
pub(super) enum FieldElement {
    Value,
    Type,
    Subtype,
    ContentType,
    /// The parameters with these names.
    Parameters(Vec<Template>),
}

/// The part of the body that a `body` test compares (RFC 5173 §5).
#[derive(Debug, Clone)]
pub(super) enum BodyPart {
    Raw,
    Text,
    /// Decoded parts of these media types.
    Content(Vec<Template>),
}

/// The time zone in which a date is compared.
#[derive(Debug, Clone)]
pub(super) enum Zone {
    Utc,
    Original,
    /// `+hhmm` or `-hhmm`.
    Offset(Template),
}

#[derive(Debug, Clone)]
pub(super) enum Test {
    Constant(bool),
    Not(Box<Test>),
    AllOf(Vec<Test>),
    AnyOf(Vec<Test>),
    Address {
        names: Vec<Template>,
        part: AddressPart,
        source: HeaderSource,
        index: Option<Index>,
        matching: Matching,
    },
    Envelope {
        fields: Vec<Template>,
        part: AddressPart,
        matching: Matching,
    },
    Exists {
        names: Vec<Template>,
        source: HeaderSource,
    },
    Header {
        names: Vec<Template>,
        element: FieldElement,
        source: HeaderSource,
        index: Option<Index>,
        matching: Matching,
    },
    Size {
        is_over: bool,
        octets: u64,
    },
    Text {
        sources: Vec<Template>,
        matching: Matching,
    },
    HasFlag {
        variables: Vec<Variable>,
        matching: Matching,
    },
    Body {
        part: BodyPart,
        matching: Matching,
    },
    /// A `date` or `currentdate` test. `header` is `None` for `currentdate`.
    Date {
        header: Option<Template>,
        index: Option<Index>,
        zone: Zone,
        part: Template,
        matching: Matching,
    },
    MailboxExists(Vec<Template>),
    /// Tests whether a folder exists for each of these MAILBOXIDs (RFC 9042 §6).
    MailboxIdExists(Vec<Template>),
    /// Tests whether each of these names is a valid address list for `:list` (RFC 6134 §2.7).
    ValidList(Vec<Template>),
    SpecialUseExists {
        mailbox: Option<Template>,
        uses: Vec<Template>,
    },
    Duplicate(Duplicate),
    Environment {
        item: Template,
        matching: Matching,
    },
    SpamScore {
        percent: bool,
        matching: Matching,
    },
    VirusScore(Matching),
    ValidNotifyMethod(Vec<Template>),
    NotifyCapability {
        method: Template,
        capability: Template,
        matching: Matching,
    },
}

/// A `duplicate` test (RFC 7352 §3).
#[derive(Debug, Clone)]
pub(super) struct Duplicate {
    pub(super) handle: Option<Template>,
    pub(super) id: DuplicateId,
    pub(super) seconds: Option<u64>,
    pub(super) last: bool,
}

/// What identifies a message for `duplicate`.
#[derive(Debug, Clone)]
pub(super) enum DuplicateId {
    Header(Template),
    Value(Template),
}
