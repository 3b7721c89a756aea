//! Encoding of keys: a subspace octet, then parts. Each part is encoded so that its octets sort in the same
//! order as the values that they encode. Only [tables](crate::table) begin keys.

use bytes::Bytes;
use smallvec::{SmallVec, smallvec};
use sterna_storage_types::{Error, Result};

/// The first octets of keys that the stripes or other code tell apart. The tables declare the others. `FF` is reserved
/// for the engines.
pub mod subspace {
    /// Per account: usage and next mailbox id.
    pub const ACCOUNT: u8 = b'A';
    /// Mailboxes of an account: name, parent, special use, UIDVALIDITY.
    pub const MAILBOX: u8 = b'F';
    /// Per mailbox: UIDNEXT, HIGHESTMODSEQ and other counters.
    pub const COUNTERS: u8 = b'G';
    /// Messages: flags, UID, MODSEQ, body id.
    pub const MESSAGE: u8 = b'M';
    /// Cached ENVELOPE, BODYSTRUCTURE and PREVIEW.
    pub const SUMMARY: u8 = b'E';
    /// Change log of a mailbox, by MODSEQ.
    pub const CHANGE: u8 = b'C';
    /// Locations of bodies.
    pub const BODY: u8 = b'B';
    /// References to bodies.
    pub const REFERENCE: u8 = b'R';
    /// Packed segments.
    pub const SEGMENT: u8 = b'S';
    /// Pending objects in the object store: uploading, unreferenced or abandoned.
    pub const UPLOAD: u8 = b'U';
    /// Queue entries.
    pub const QUEUE: u8 = b'Q';
    /// Due index of the queue, in shards.
    pub const DUE: u8 = b'D';
    /// Results of operations, by operation id.
    pub const OPERATION: u8 = b'I';
    /// Expiry index of the results of operations.
    pub const OPERATION_EXPIRY: u8 = b'i';
    /// Recipients to which each account has sent mail within the last day.
    pub const SENT: u8 = b's';
    /// Message trace: the processing steps of each message.
    pub const TRACE: u8 = b'T';
    /// Records of expunged messages, kept so that they can be restored.
    pub const EXPUNGED: u8 = b'Y';
    /// Domains, accounts and other directory records.
    pub const DIRECTORY: u8 = b'd';
    /// Pieces of staged bodies, and miscellaneous records of the body store.
    pub const BODY_PIECE: u8 = b'b';
    /// Checkpoints of mailboxes, which speed up loading a mailbox view.
    pub const CHECKPOINT: u8 = b'g';
    /// Ids of the messages that an account has imported.
    pub const IMPORTED: u8 = b'J';
    /// Keyword tables of mailboxes, and the flags of ranges of messages.
    pub const KEYWORD: u8 = b'K';
    /// Index of an account's mailboxes, by name.
    pub const MAILBOX_NAME: u8 = b'f';
    /// Storage used by each domain, in shards.
    pub const DOMAIN_USAGE: u8 = b'v';
    /// Deferred tasks of the mail store.
    pub const WORK: u8 = b'Z';
    /// Cluster identity, nodes and join tokens.
    pub const CLUSTER: u8 = b'c';
    /// The store clock.
    pub const CLOCK: u8 = b't';
    /// Markers of a migration from or to another database.
    pub const MIGRATION: u8 = b'w';
    /// Counters that all nodes share, by hour.
    pub const COUNTER: u8 = b'r';
    /// Parts of each mailbox's search index, and the list of mailboxes that are due for indexing.
    pub const SEARCH: u8 = b'x';
    /// Index of each account's Emails and Threads.
    pub const EMAIL_INDEX: u8 = b'j';
    /// Index of the accounts, by which they are sorted, counted and searched.
    pub const ACCOUNT_INDEX: u8 = b'z';
    /// Access control lists of mailboxes.
    pub const ACL: u8 = b'L';
    /// Lease of the node that makes backups, the result of the last backups, and the record of damage.
    pub const BACKUP: u8 = b'k';
    /// Statistics of the server and of each domain, by hour and by day.
    pub const STATISTICS: u8 = b'V';
    /// Examples from which the spam filter learns, and its tasks.
    pub const SPAM: u8 = b'n';
    /// The bodies of each received message, and the messages that are recalled or in quarantine.
    pub const WITHHELD: u8 = b'q';
    /// Per account: the revision of its mail, its identities and its submissions.
    pub const ACCOUNT_OBJECT: u8 = b'm';
    /// Webhooks, and the events that wait for them.
    pub const WEBHOOK: u8 = b'O';
    /// First octet of the keys reserved for an engine.
    pub const ENGINE: u8 = 0xff;
}

/// Builds a key. Numbers are big-endian. In octet strings, a zero octet is escaped as `00 FF`, and `00` ends
/// the string. A string therefore sorts before all longer strings that start with it. The key part that
/// follows a string must not start with `FF`, because the terminating `00` and that `FF` would look like an
/// escaped zero octet.
#[derive(Debug, Clone, Default)]
pub struct KeyWriter(SmallVec<[u8; 48]>);

impl KeyWriter {
    /// Starts a key in a subspace.
    pub fn new(subspace: u8) -> Self {
        Self(smallvec![subspace])
    }

    /// Appends one octet.
    #[must_use]
    pub fn u8(mut self, value: u8) -> Self {
        self.0.push(value);
        self
    }

    /// Appends a number of four octets.
    #[must_use]
    pub fn u32(mut self, value: u32) -> Self {
        self.0.extend_from_slice(&value.to_be_bytes());
        self
    }

    /// Appends a number of eight octets.
    #[must_use]
    pub fn u64(mut self, value: u64) -> Self {
        self.0.extend_from_slice(&value.to_be_bytes());
        self
    }

    /// Appends an id or another part of fixed length.
    #[must_use]
    pub fn fixed<const N: usize>(mut self, value: &[u8; N]) -> Self {
        self.0.extend_from_slice(value);
        self
    }

    /// Appends octets as they are.
    #[must_use]
    pub fn raw(mut self, value: &[u8]) -> Self {
        self.0.extend_from_slice(value);
        self
    }

    /// Appends an octet string of any length.
    #[must_use]
    pub fn octets(mut self, value: &[u8]) -> Self {
        for octet in value {
            self.0.push(*octet);
            if *octet == 0 {
                self.0.push(0xff);
            }
        }
        self.0.push(0);
        self
    }

    /// Appends a text of any length.
    #[must_use]
    pub fn text(self, value: &str) -> Self {
        self.octets(value.as_bytes())
    }

    /// Returns the octets so far.
    pub(crate) fn as_slice(&self) -> &[u8] {
        &self.0
    }

    /// Returns the key.
    pub fn finish(self) -> Bytes {
        Bytes::copy_from_slice(&self.0)
    }
}

/// Reads a key part by part. All methods fail with `Corrupt` if the key is too short or was not written by
/// [`KeyWriter`].
#[derive(Debug)]
pub struct KeyReader<'a>(&'a [u8]);

impl<'a> KeyReader<'a> {
    /// Starts after the subspace octet, which must match.
    pub fn new(key: &'a [u8], subspace: u8) -> Result<Self> {
        match key.split_first() {
            Some((first, rest)) if *first == subspace => Ok(Self(rest)),
            _ => Err(Error::Corrupt("key in the wrong subspace".into())),
        }
    }

    /// Starts at the first octet.
    pub(crate) fn whole(key: &'a [u8]) -> Self {
        Self(key)
    }

    /// Reads octets that must be these.
    pub fn expect(&mut self, octets: &[u8]) -> Result<()> {
        self.0 = self.0.strip_prefix(octets).ok_or_else(of_another_table)?;
        Ok(())
    }

    /// Fails if the key has further octets.
    pub(crate) fn expect_end(&self) -> Result<()> {
        if self.0.is_empty() { Ok(()) } else { Err(of_another_table()) }
    }

    /// Reads one octet.
    pub fn u8(&mut self) -> Result<u8> {
        self.fixed::<1>().map(|octets| octets[0])
    }

    /// Reads a number of four octets.
    pub fn u32(&mut self) -> Result<u32> {
        self.fixed().map(u32::from_be_bytes)
    }

    /// Reads a number of eight octets.
    pub fn u64(&mut self) -> Result<u64> {
        self.fixed().map(u64::from_be_bytes)
    }

    /// Reads `N` octets.
    pub fn fixed<const N: usize>(&mut self) -> Result<[u8; N]> {
        let (head, rest) =
            self.0.split_first_chunk().ok_or_else(|| Error::Corrupt("key is too short".into()))?;
        self.0 = rest;
        Ok(*head)
    }

    /// Reads an octet string.
    pub fn octets(&mut self) -> Result<Vec<u8>> {
        let mut value = Vec::new();
        let mut at = 0;
        loop {
            match (self.0.get(at), self.0.get(at + 1)) {
                (Some(0), Some(0xff)) => {
                    value.push(0);
                    at += 2;
                }
                (Some(0), _) => {
                    self.0 = &self.0[at + 1..];
                    return Ok(value);
                }
                (Some(octet), _) => {
                    value.push(*octet);
                    at += 1;
                }
                (None, _) => return Err(Error::Corrupt("unterminated string in a key".into())),
            }
        }
    }

    /// Reads a text.
    pub fn text(&mut self) -> Result<String> {
        String::from_utf8(self.octets()?).map_err(|_| Error::Corrupt("text in a key is not UTF-8".into()))
    }

    /// Returns the unread rest of the key.
    pub fn rest(&self) -> &'a [u8] {
        self.0
    }

    /// Reads the rest of the key.
    pub fn take_rest(&mut self) -> &'a [u8] {
        std::mem::take(&mut self.0)
    }
}

fn of_another_table() -> Error {
    Error::Corrupt("key of another table".into())
}

/// Returns the first two octets of a key, which most tables have to themselves. A write of the key also completes
/// the watches on them.
pub fn table_prefix(key: &[u8]) -> &[u8] {
    key.get(..2).unwrap_or(key)
}
