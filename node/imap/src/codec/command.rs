//! Parsed IMAP commands (RFC 9051 §6 and the extensions that Sterna announces). Mailbox names stay in the
//! client's encoding, which depends on the session.

use std::num::{NonZeroU32, NonZeroU64};

use sterna_storage_types::{Flags, ModSeq, Secret, Timestamp};

use super::partial::PartialRange;
use super::resync::Resync;
use super::sequence_set::SequenceSet;
use super::sort::{Sort, Thread};

pub use super::search_key::{Search, SearchKey, SearchReturn};

/// Mailbox name in the client's encoding.
pub type RawName = Vec<u8>;

/// A command without its tag.
#[derive(Debug)]
pub enum Command {
    /// `CAPABILITY`.
    Capability,
    /// `NOOP`.
    Noop,
    /// `LOGOUT`.
    Logout,
    /// `ID` (RFC 2971): field and value pairs.
    Id(Vec<(String, Option<String>)>),
    /// `STARTTLS`.
    StartTls,
    /// `AUTHENTICATE`, with the initial response of SASL-IR.
    Authenticate {
        /// Mechanism name in upper case.
        mechanism: String,
        /// Initial response in base64; `=` means an empty response.
        initial: Option<Vec<u8>>,
    },
    /// `LOGIN`.
    Login {
        /// Login name: an address, or a local part in the default domain.
        login: String,
        /// Password as typed.
        password: Secret<String>,
    },
    /// `ENABLE`: extension names in upper case.
    Enable(Vec<String>),
    /// `SELECT` or `EXAMINE`.
    Select {
        /// Mailbox to open.
        mailbox: RawName,
        /// Whether the command is `EXAMINE`.
        read_only: bool,
        /// Whether the `CONDSTORE` parameter was given.
        condstore: bool,
        /// The `QRESYNC` parameter.
        resync: Option<Resync>,
    },
    /// `CREATE`.
    Create {
        /// Mailbox to create.
        mailbox: RawName,
        /// `USE` attributes (RFC 6154), in upper case and without the backslash.
        special_use: Vec<String>,
    },
    /// `DELETE`.
    Delete(RawName),
    /// `RENAME`.
    Rename {
        /// Current name.
        from: RawName,
        /// New name.
        to: RawName,
    },
    /// `SUBSCRIBE`.
    Subscribe(RawName),
    /// `UNSUBSCRIBE`.
    Unsubscribe(RawName),
    /// `LIST`.
    List(List),
    /// `LSUB` (RFC 3501).
    Lsub {
        /// Reference name, which the pattern is relative to.
        reference: RawName,
        /// Mailbox name pattern with wildcards.
        pattern: RawName,
    },
    /// `NAMESPACE`.
    Namespace,
    /// `GETJMAPACCESS`.
    GetJmapAccess,
    /// `STATUS`.
    Status {
        /// Mailbox to report.
        mailbox: RawName,
        /// Requested items.
        items: Vec<StatusItem>,
    },
    /// `APPEND` or `REPLACE` without a message literal. Commands with message literals are not parsed into a
    /// `Command`, because their messages are streamed.
    Append(AppendArguments),
    /// `COMPRESS DEFLATE` (RFC 4978).
    Compress,
    /// `UNAUTHENTICATE` (RFC 8437).
    Unauthenticate,
    /// `SETACL` (RFC 4314).
    SetAcl {
        /// Mailbox to share.
        mailbox: RawName,
        /// User to which the ACL entry applies.
        identifier: String,
        /// The rights. A leading `+` adds them, and a leading `-` removes them.
        rights: String,
    },
    /// `DELETEACL`.
    DeleteAcl {
        /// Mailbox that was shared.
        mailbox: RawName,
        /// User to which the ACL entry applies.
        identifier: String,
    },
    /// `GETACL`.
    GetAcl(RawName),
    /// `LISTRIGHTS`.
    ListRights {
        /// Mailbox that could be shared.
        mailbox: RawName,
        /// User for which the grantable rights are listed.
        identifier: String,
    },
    /// `MYRIGHTS`.
    MyRights(RawName),
    /// `GETQUOTA` (RFC 9208): the name of a quota root.
    GetQuota(Vec<u8>),
    /// `GETQUOTAROOT` (RFC 9208).
    GetQuotaRoot(RawName),
    /// `GETMETADATA` (RFC 5464).
    GetMetadata(GetMetadata),
    /// `SETMETADATA` (RFC 5464).
    SetMetadata {
        /// Mailbox to which the annotations belong; empty for the server's annotations.
        mailbox: RawName,
        /// New values; `None` removes the entry.
        values: Vec<(MetadataName, Option<Vec<u8>>)>,
    },
    /// `NOTIFY` (RFC 5465); `None` for `NOTIFY NONE`.
    Notify(Option<Box<NotifyRequest>>),
    /// `IDLE`.
    Idle,
    /// `CHECK` (RFC 3501).
    Check,
    /// `CLOSE`.
    Close,
    /// `UNSELECT`.
    Unselect,
    /// `EXPUNGE`, or `UID EXPUNGE` with its set.
    Expunge(Option<SequenceSet>),
    /// `SEARCH` or `UID SEARCH`.
    Search(Box<Search>),
    /// `ESEARCH` (RFC 7377).
    MultiSearch(Box<MultiSearch>),
    /// `UIDBATCHES` (RFC 10022).
    UidBatches(UidBatches),
    /// `SORT` or `UID SORT` (RFC 5256).
    Sort(Box<Sort>),
    /// `THREAD` or `UID THREAD` (RFC 5256).
    Thread(Box<Thread>),
    /// `FETCH` or `UID FETCH`.
    Fetch(Box<Fetch>),
    /// `STORE` or `UID STORE`.
    Store(Store),
    /// `COPY`, `MOVE`, `UID COPY` or `UID MOVE`.
    Copy {
        /// Messages to copy.
        set: SequenceSet,
        /// Whether the set holds UIDs.
        uid: bool,
        /// Target mailbox.
        mailbox: RawName,
        /// Whether to remove the originals (`MOVE`).
        remove: bool,
    },
}

impl Command {
    /// Whether the command contains message sequence numbers, or its response would contain them.
    pub fn has_sequence_numbers(&self) -> bool {
        let searches = |search: &Search| {
            !search.uid
                || search
                    .key
                    .any(&|key| matches!(key, SearchKey::Sequence(set) if *set != SequenceSet::Saved))
        };
        match self {
            Self::Search(search) => searches(search),
            Self::MultiSearch(command) => searches(&command.search),
            Self::Sort(sort) => searches(&sort.search),
            Self::Thread(thread) => searches(&thread.search),
            Self::Fetch(fetch) => !fetch.uid,
            Self::Store(store) => !store.uid,
            Self::Copy { uid, .. } => !uid,
            Self::Select { resync: Some(resync), .. } => resync.matches.is_some(),
            _ => false,
        }
    }

    /// Returns the label under which the command's duration is measured. Rare and fast commands share one
    /// label.
    pub fn class(&self) -> &'static str {
        match self {
            Self::Select { .. } => "select",
            Self::List(_) | Self::Lsub { .. } | Self::Status { .. } => "list",
            Self::Search(_) | Self::MultiSearch(_) | Self::Sort(_) | Self::Thread(_) => "search",
            Self::Fetch(_) => "fetch",
            Self::Store(_) => "store",
            Self::Copy { .. } => "copy",
            Self::Expunge(_) | Self::Close => "expunge",
            _ => "other",
        }
    }
}

/// `GETMETADATA`.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct GetMetadata {
    /// Mailbox to which the annotations belong; empty for the server's annotations.
    pub mailbox: RawName,
    /// Requested entries.
    pub entries: Vec<MetadataName>,
    /// How many levels of entries below `entries` are requested too.
    pub depth: MetadataDepth,
    /// Maximum size of a returned value, in octets.
    pub max_octets: Option<u32>,
}

/// Name of an annotation, in lower case.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MetadataName {
    /// Whether the name starts with `/private`. Otherwise it starts with `/shared`.
    pub is_private: bool,
    /// The rest of the name after `/private` or `/shared`, including the leading slash.
    pub path: String,
}

/// `DEPTH` of `GETMETADATA`.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub enum MetadataDepth {
    /// The entry alone.
    #[default]
    Entry,
    /// The entry and the entries immediately below it.
    Children,
    /// The entry and all entries below it.
    All,
}

/// Arguments of `APPEND` or `REPLACE` before the first message literal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AppendArguments {
    /// The message that `REPLACE` or `UID REPLACE` removes (RFC 8508).
    pub replaces: Option<Replaced>,
    /// Target mailbox.
    pub mailbox: RawName,
    /// Options of the first message.
    pub options: AppendOptions,
}

/// The message that a `REPLACE` removes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Replaced {
    /// Sequence number or UID.
    pub number: NonZeroU32,
    /// Whether the number is a UID.
    pub uid: bool,
}

/// Options of one message.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AppendOptions {
    /// Flags of the new message.
    pub flags: Flags,
    /// Internal date; `None` for the current time.
    pub internal_date: Option<Timestamp>,
    /// The URLs that precede the first TEXT part, if the message is assembled with `CATENATE` (RFC 4469).
    /// If there is no TEXT part, the URLs make up the whole message.
    pub urls: Option<Vec<String>>,
    /// How the literal that follows is written.
    pub literal_form: LiteralForm,
    /// The messages that follow on the same line, if this message has only URLs (RFC 3502). A literal at the
    /// end of the line belongs to the last of them. Their own `following` is empty.
    pub following: Vec<AppendOptions>,
}

/// How the literal of a message, or of a message part, is written.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum LiteralForm {
    /// As a plain literal.
    #[default]
    Plain,
    /// Within `UTF8 (` and `)` (RFC 6855 §4).
    Utf8,
}

/// `NOTIFY SET`.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct NotifyRequest {
    /// Whether the client wants an initial STATUS response for each mailbox.
    pub status: bool,
    /// Requested events for the open mailbox; `None` if the client wants no such events.
    pub selected: Option<SelectedEvents>,
    /// Events of the other mailboxes.
    pub groups: Vec<EventGroup>,
    /// Whether the request names events that this server does not know.
    pub has_unknown_events: bool,
}

/// Requested events of the open mailbox. New and expunged messages are always included.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SelectedEvents {
    /// `SELECTED-DELAYED`: expunged messages are reported only during commands that allow EXPUNGE responses.
    pub is_delayed: bool,
    /// Whether to report flag changes.
    pub flags: bool,
    /// Data items to send for each new message.
    pub items: Vec<FetchItem>,
}

/// Events that are requested for a set of mailboxes.
#[derive(Debug, PartialEq, Eq)]
pub struct EventGroup {
    /// The mailboxes to which `events` applies.
    pub mailboxes: NotifyMailboxes,
    /// The requested events.
    pub events: Events,
}

/// `filter-mailboxes-other`.
#[derive(Debug, PartialEq, Eq)]
pub enum NotifyMailboxes {
    /// `PERSONAL` and `INBOXES`: all mailboxes of the user's account.
    Personal,
    /// `SUBSCRIBED`.
    Subscribed,
    /// `SUBTREE`: these mailboxes and all mailboxes below them.
    Subtree(Vec<RawName>),
    /// `MAILBOXES`.
    Named(Vec<RawName>),
}

/// The mailbox events for which a client wants notifications.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Events {
    /// `MessageNew` and `MessageExpunge`, which are always named together.
    pub messages: bool,
    /// `FlagChange`.
    pub flags: bool,
    /// `MailboxName`.
    pub names: bool,
    /// `SubscriptionChange`.
    pub subscriptions: bool,
    /// `MailboxMetadataChange`.
    pub metadata: bool,
    /// `ServerMetadataChange`.
    pub server_metadata: bool,
}

/// `ESEARCH`.
#[derive(Debug)]
pub struct MultiSearch {
    /// Mailboxes to search; at least one.
    pub sources: Vec<SearchSource>,
    /// What to search for. The results are always UIDs.
    pub search: Search,
}

/// Mailboxes that ESEARCH names.
#[derive(Debug, PartialEq, Eq)]
pub enum SearchSource {
    /// The open mailbox.
    Selected,
    /// All mailboxes of the user's account.
    Personal,
    /// The subscribed mailboxes.
    Subscribed,
    /// These mailboxes and all mailboxes below them.
    Subtree(Vec<RawName>),
    /// These mailboxes and their direct children.
    SubtreeOne(Vec<RawName>),
    /// Exactly these mailboxes.
    Named(Vec<RawName>),
}

/// `UIDBATCHES`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UidBatches {
    /// Messages per batch.
    pub messages: NonZeroU32,
    /// First and last batch to return; `None` for all.
    pub batches: Option<(NonZeroU32, NonZeroU32)>,
}

/// `STORE` (RFC 9051 §6.4.6, RFC 7162 §3.1.3).
#[derive(Debug)]
pub struct Store {
    /// Messages to change.
    pub set: SequenceSet,
    /// Whether the set holds UIDs.
    pub uid: bool,
    /// How the flags are applied.
    pub mode: StoreMode,
    /// Whether `.SILENT` was given.
    pub silent: bool,
    /// Flags to apply.
    pub flags: Flags,
    /// `UNCHANGEDSINCE`: change only messages whose MODSEQ is not above this value.
    pub unchanged_since: Option<ModSeq>,
}

/// How `STORE` changes flags.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoreMode {
    /// `FLAGS`.
    Replace,
    /// `+FLAGS`.
    Add,
    /// `-FLAGS`.
    Remove,
}

/// `LIST` with the options of RFC 5258, RFC 5819 and RFC 6154.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct List {
    /// Reference name, which the patterns are relative to.
    pub reference: RawName,
    /// Mailbox name patterns with wildcards; at least one.
    pub patterns: Vec<RawName>,
    /// Selection options.
    pub select: ListSelection,
    /// Return options.
    pub returns: ListReturn,
    /// Whether the client used any extended syntax.
    pub extended: bool,
}

/// Selection options of `LIST`.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct ListSelection {
    /// Only subscribed names, whether or not the mailbox exists.
    pub subscribed: bool,
    /// Also parents of matching mailboxes.
    pub recursive_match: bool,
    /// Only mailboxes with a special-use attribute.
    pub special_use: bool,
}

/// Return options of `LIST`.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct ListReturn {
    /// Return `\Subscribed`.
    pub subscribed: bool,
    /// Return `\HasChildren` and `\HasNoChildren`.
    pub children: bool,
    /// Return the user's rights (RFC 8440).
    pub my_rights: bool,
    /// Whether the client asked for special-use attributes such as `\Sent`. The server returns them even
    /// without this option, as RFC 6154 allows.
    pub special_use: bool,
    /// Items of the `STATUS` response for each mailbox. If the list is empty, no `STATUS` is sent.
    pub status: Vec<StatusItem>,
    /// Annotations to return for each mailbox (RFC 9590).
    pub metadata: Vec<MetadataName>,
}

/// A `STATUS` item.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[allow(missing_docs, reason = "each is the RFC's item of the same name")]
pub enum StatusItem {
    Messages,
    Recent,
    UidNext,
    UidValidity,
    Unseen,
    Deleted,
    Size,
    HighestModSeq,
    AppendLimit,
    DeletedStorage,
    MailboxId,
}

/// `FETCH`.
#[derive(Debug)]
pub struct Fetch {
    /// Messages to fetch.
    pub set: SequenceSet,
    /// Whether the set holds UIDs.
    pub uid: bool,
    /// Requested data items, in the client's order.
    pub items: Vec<FetchItem>,
    /// `CHANGEDSINCE` (RFC 7162 §3.1.4.1).
    pub changed_since: Option<ModSeq>,
    /// `VANISHED` (RFC 7162 §3.2.6); only with `CHANGEDSINCE` and UIDs.
    pub vanished: bool,
    /// `PARTIAL` (RFC 9394 §3.3); only with UIDs.
    pub partial: Option<PartialRange>,
}

/// A data item of `FETCH`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FetchItem {
    /// `UID`.
    Uid,
    /// `FLAGS`.
    Flags,
    /// `INTERNALDATE`.
    InternalDate,
    /// `RFC822.SIZE`.
    Size,
    /// `MODSEQ`.
    ModSeq,
    /// `SAVEDATE` (RFC 8514).
    SaveDate,
    /// `EMAILID` (RFC 8474).
    EmailId,
    /// `THREADID` (RFC 8474).
    ThreadId,
    /// `PREVIEW` (RFC 8970). `LAZY` makes no difference, because nearly all previews are stored.
    Preview,
    /// `ENVELOPE`.
    Envelope,
    /// `BODYSTRUCTURE`, or `BODY` without a section.
    Structure {
        /// Whether to include extension data (`BODYSTRUCTURE`).
        extended: bool,
    },
    /// `BODY[…]`, `BODY.PEEK[…]`, or the obsolete `RFC822` forms.
    Section {
        /// Section to return.
        section: Section,
        /// Name of the item in the response.
        name: SectionName,
        /// Whether to leave `\Seen` unchanged.
        peek: bool,
        /// Octet range of the section.
        partial: Option<Partial>,
    },
    /// `BINARY[…]` or `BINARY.PEEK[…]` (RFC 3516): a part with its transfer encoding decoded.
    Binary {
        /// Part number; empty for the whole message.
        part: Vec<u32>,
        /// Whether to leave `\Seen` unchanged.
        peek: bool,
        /// Octet range of the decoded part.
        partial: Option<Partial>,
    },
    /// `BINARY.SIZE[…]`.
    BinarySize {
        /// Part number; empty for the whole message.
        part: Vec<u32>,
    },
}

/// Name of a section item in the response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SectionName {
    /// `BODY[…]`.
    Body,
    /// `RFC822`.
    Rfc822,
    /// `RFC822.HEADER`.
    Rfc822Header,
    /// `RFC822.TEXT`.
    Rfc822Text,
}

/// `section-spec`.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Section {
    /// Part number; empty for the message itself.
    pub part: Vec<u32>,
    /// Which piece of the part to return; `None` for the whole part.
    pub text: Option<SectionText>,
}

/// `section-text`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SectionText {
    /// `HEADER`.
    Header,
    /// `HEADER.FIELDS` or `HEADER.FIELDS.NOT`.
    Fields {
        /// Field names in the client's spelling.
        names: Vec<String>,
        /// Whether to return all fields except these (`.NOT`).
        not: bool,
    },
    /// `TEXT`.
    Text,
    /// `MIME`.
    Mime,
}

/// Octet range `<offset.length>`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Partial {
    /// First octet, counted from 0.
    pub offset: u64,
    /// Maximum number of octets.
    pub length: NonZeroU64,
}
