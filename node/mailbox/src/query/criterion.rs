//! What a search can ask of a message, in terms that belong to no protocol.

use std::sync::Arc;

use sterna_storage_types::calendar::Day;
use sterna_storage_types::{Keyword, ModSeq, SystemFlag, UidSet};

use super::expression::Expression;

/// A condition on the messages of one mailbox.
pub type Query = Expression<Criterion>;

/// A test of one message. Texts match as substrings, without regard to case.
#[derive(Debug)]
pub enum Criterion {
    /// The message's position in the snapshot, from 1, is in the set. The numbers are not UIDs.
    Sequences(UidSet),
    /// The message's UID is in the set.
    Uids(Arc<UidSet>),
    /// The message has this flag.
    System(SystemFlag),
    /// The message has this keyword.
    Keyword(Keyword),
    /// The message's MODSEQ is at least this value.
    ModSeq(ModSeq),
    /// The day of the internal date.
    Internal(Days),
    /// Lower and upper bound of the internal date, both inclusive, in milliseconds.
    Between(i64, i64),
    /// The day on which the message was added to the mailbox.
    Saved(Days),
    /// The day in the Date field.
    Sent(Days),
    /// The message has this EMAILID (RFC 8474).
    EmailId(String),
    /// The message has more than this many octets.
    Larger(u64),
    /// The message has fewer than this many octets.
    Smaller(u64),
    /// The message has a header field with this name, which is given in lower case.
    HasField(String),
    /// A header field contains a text.
    Field {
        /// Field name in lower case.
        name: String,
        /// Substring to find.
        text: String,
    },
    /// The name or the description of a part contains this text.
    PartName(String),
    /// The name of a file contains this text. Files within a signature or a `winmail.dat` count too.
    FileName(String),
    /// The body contains this text.
    Body(String),
    /// The header or the body contains this text.
    Text(String),
}

/// A condition on a date.
#[derive(Debug, Clone, Copy)]
pub enum Days {
    /// Earlier than this day.
    Before(Day),
    /// On this day.
    On(Day),
    /// On this day or later.
    Since(Day),
}

impl Days {
    pub(super) fn contain(self, day: Day) -> bool {
        match self {
            Self::Before(limit) => day < limit,
            Self::On(limit) => day == limit,
            Self::Since(limit) => day >= limit,
        }
    }
}
